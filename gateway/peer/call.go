package peer

import (
	"slices"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// If all keys of a multi-key command, script, transaction or blocking command are on the same remote node, it is
// delegated: it is sent there whole, and that node completes it. See docs/internals/delegation.md.

// Owner completes the calls that arrive on the connections of one event loop.
type Owner interface {
	// Complete must either respond to the call or retain it before it returns.
	Complete(d *DelegatedCall)
}

const (
	// maxRetainedCalls and maxRetainedBytes limit the number and the size of the calls that one connection has waiting.
	maxRetainedCalls = 1 << 14
	maxRetainedBytes = 64 << 20
	// maxReusedCallBytes limits the buffers of a DelegatedCall that is kept for the connection's next call.
	maxReusedCallBytes = 256 << 10
)

// DelegatedCall is a call that another node has sent. It gets exactly one response, because Reply, Refuse, Defer
// and ReportBlocked do nothing once one of them has been called. Its methods must be called on its event loop.
type DelegatedCall struct {
	saga.Call
	Waiter engine.SagaID // see wire.Request.Waiter

	conn        *inboundConn
	id          uint64
	content     []byte // the content of its frame
	burstID     wire.Burst
	outOfMemory bool        // eviction could not make room when the call arrived
	writeError  reply.Error // why the node rejected writes when the call arrived, or ""

	retained    bool
	burst       *burst // the burst whose ordered requests wait for the retained call, or nil
	onInterrupt func()

	delegation  saga.Delegation
	response    frameKind // 0 until it has been chosen
	out         reply.Writer
	scriptTopic Topic
	scriptCalls []byte // the piggybacked message that lists the commands which the call's scripts have called
}

// delegatedCalls is the state of an inbound connection's calls.
type delegatedCalls struct {
	spare         *DelegatedCall // reused until it is retained
	retained      map[*DelegatedCall]struct{}
	retainedBytes int
	waiters       map[engine.SagaID]*DelegatedCall // the retained calls that may block
	finished      []*DelegatedCall                 // their responses are written at the end of the iteration
}

// handleCall passes a call to the loop's Owner, unless this node must not run it.
func (c *inboundConn) handleCall(f *frame) error {
	r := &c.request
	if err := c.parseCall(f.content, r); err != nil {
		return err
	}
	d := c.newCall(f, r)
	if !c.bursts.admit(r, c.now) {
		d.Defer()
		return nil
	}
	d.outOfMemory, d.writeError = c.net.Evict(nil), c.net.CheckCommand(command.Write)
	switch reason := d.Admit(r.Cmd.Flags); {
	case reason != "" && r.Grant == 0: // A call that has been woken was admitted before it blocked.
		d.Out.Error(reason)
		d.Reply()
	case c.fenced, !c.hasScripts(r), r.User != nil && d.User == nil:
		d.Refuse()
	default:
		began := c.net.Shards.Timer.Ticks()
		c.loop.Owner.Complete(d)
		c.countTicks(r.Burst, began)
	}
	return nil
}

// checkCommand returns an error if the call must not run a command with these flags. It uses the state of the node when
// the call arrived, so that the answer cannot change in the middle of a transaction.
func (d *DelegatedCall) checkCommand(flags command.Flag) reply.Error {
	switch {
	case d.outOfMemory && flags&command.DenyOOM != 0:
		return reply.ErrOOM
	case flags&command.Write != 0:
		return d.writeError
	}
	return ""
}

// parseCall decodes the content of a call's frame. It skips the barrier generation at the start, which applies only to
// single-key commands.
func (c *inboundConn) parseCall(content []byte, r *wire.Request) error {
	_, content, ok := readUvarint(content, true)
	if !ok {
		return errFrame
	}
	return wire.ParseCall(content, c.net.Table, r)
}

// newCall returns the call for a request. It refers to the connection's input until it is retained.
func (c *inboundConn) newCall(f *frame, r *wire.Request) *DelegatedCall {
	if c.calls.spare == nil {
		d := &DelegatedCall{conn: c}
		d.Post = c.conn.PostLoop
		d.Admit = d.checkCommand
		d.OnScriptCalls = func(calls []saga.ScriptCall) {
			d.scriptTopic, d.scriptCalls = c.net.hooks.EncodeScriptCalls(d.scriptCalls, calls)
		}
		c.calls.spare = d
	}
	d := c.calls.spare
	d.id, d.content, d.burstID, d.response, d.scriptCalls = f.id, f.content, r.Burst, 0, d.scriptCalls[:0]
	d.out = reply.Writer{Buf: d.out.Buf[:0], Proto: r.Proto}
	d.delegation = saga.Delegation{Slot: r.Slot, Abandoned: &c.closed}
	d.Call = saga.Call{
		Cmd: r.Cmd, Args: r.Args, Queue: r.Queue, DB: r.DB, Client: r.Client, Limits: r.Limits, Seed: r.Seed,
		Watches: r.Watches, Grant: r.Grant, Now: c.now, Out: &d.out, Delegation: &d.delegation,
		Post: d.Post, Policy: saga.Policy{Admit: d.Admit, OnScriptCalls: d.OnScriptCalls},
	}
	d.Waiter = r.Waiter
	if r.User != nil {
		d.User = c.net.User(string(r.User))
	}
	return d
}

// hasScripts reports whether this node has all scripts that a call names by their SHA1.
func (c *inboundConn) hasScripts(r *wire.Request) bool {
	has := c.net.hooks.HasScript
	return has(r.Cmd, r.Args) && !slices.ContainsFunc(r.Queue, func(q saga.Queued) bool { return !has(q.Cmd, q.Args) })
}

// CanRetain reports whether the connection has room for another retained call.
func (d *DelegatedCall) CanRetain() bool {
	calls := &d.conn.calls
	return len(calls.retained) < maxRetainedCalls && calls.retainedBytes+len(d.content) <= maxRetainedBytes
}

// FollowsWaitingRequest reports whether an earlier request of the client is still waiting on this node. The call should
// then be deferred instead of waiting too, because flow control cannot limit the replies of concurrent calls.
func (d *DelegatedCall) FollowsWaitingRequest() bool {
	b := d.conn.bursts.find(d.burstID)
	return b != nil && b.posted > 0
}

// Retain gives the call its own memory, so that it can get its response after Owner.Complete has returned. Until then,
// the client's ordered requests are deferred and the connection cannot be fenced. onInterrupt is called on the event
// loop if the connection closes, or if the call must stop waiting for data. Retain does nothing the second time.
func (d *DelegatedCall) Retain(onInterrupt func()) {
	if d.retained {
		return
	}
	c := d.conn
	d.retained, d.onInterrupt, d.content = true, onInterrupt, slices.Clone(d.content)
	r := d.request()
	d.Args, d.Queue, d.Watches = r.Args, r.Queue, r.Watches
	if d.burst = c.bursts.track(d.burstID, c.now); d.burst != nil {
		d.burst.posted++
	}
	if c.calls.retained == nil {
		c.calls.retained, c.calls.waiters = map[*DelegatedCall]struct{}{}, map[engine.SagaID]*DelegatedCall{}
	}
	if d.Waiter != 0 {
		c.calls.waiters[d.Waiter] = d
	}
	c.calls.spare, c.calls.retained[d] = nil, struct{}{}
	c.calls.retainedBytes += len(d.content)
	c.net.retainedCalls.Add(1)
}

// request decodes the call's frame again.
func (d *DelegatedCall) request() (r wire.Request) {
	if err := d.conn.parseCall(d.content, &r); err != nil {
		panic("peer: a call has changed since it arrived")
	}
	return r
}

// RetainedCalls returns the number of calls from other nodes that this node has yet to complete.
func (n *Network) RetainedCalls() int64 { return n.retainedCalls.Load() }

// Reply responds with the reply in d.Out, once the messages that the call has published have been acknowledged.
func (d *DelegatedCall) Reply() { d.respond(kindReply) }

// Refuse returns a call that has had no effect, so that its client's node coordinates it.
func (d *DelegatedCall) Refuse() { d.respond(kindRefused) }

// Defer returns a call that has had no effect, so that its client's node routes it again.
func (d *DelegatedCall) Defer() { d.respond(kindDeferred) }

func (d *DelegatedCall) respond(k frameKind) {
	if d.response != 0 {
		return
	}
	c := d.conn
	if d.response = k; k == kindReply {
		c.bursts.count(d.burstID, len(d.out.Buf), c.now)
	} else {
		c.bursts.markReturned(d.burstID, c.now)
	}
	awaitsMessages := d.delegation.Messages.Corked()
	if awaitsMessages {
		d.Retain(func() {})
	}
	if d.burst != nil {
		d.burst.posted-- // Later calls need not wait for the messages, because theirs enter the same outboxes.
	}
	switch {
	case awaitsMessages:
		d.delegation.Messages.Await(func() { d.Post(d.release) })
	case d.retained:
		d.release()
	default:
		d.write()
		d.recycle()
	}
}

// recycle drops the references to the connection's input, and the call itself if it is too large to be reused.
func (d *DelegatedCall) recycle() {
	d.content, d.Args, d.Queue, d.Watches = nil, nil, nil, nil
	if cap(d.out.Buf)+cap(d.scriptCalls) > maxReusedCallBytes {
		d.conn.calls.spare, d.out.Buf = nil, nil
	}
}

// release removes a retained call from its connection, and schedules the response.
func (d *DelegatedCall) release() {
	c := d.conn
	delete(c.calls.retained, d)
	delete(c.calls.waiters, d.Waiter)
	c.calls.retainedBytes -= len(d.content)
	c.net.retainedCalls.Add(-1)
	c.allowFenceIfDone()
	if c.calls.finished = append(c.calls.finished, d); len(c.calls.finished) == 1 {
		c.loop.EmitLater(c)
	}
}

// Emit implements Emitter by writing the responses to retained calls. They wait for the end of the log, because a saga
// does not record the position on which its reply depends.
func (c *inboundConn) Emit() {
	finished := c.calls.finished
	if c.calls.finished = nil; c.closed.Load() {
		return
	}
	c.conn.BorrowBuffer()
	for _, d := range finished {
		c.conn.AwaitCommit()
		d.write()
		d.out.Buf = nil // The event loop's saga.Runner may still refer to the call.
	}
	c.conn.Flush()
}

// write appends the response to the connection's output.
func (d *DelegatedCall) write() {
	c, w := d.conn, &d.conn.conn.W
	w.WaitForPosition = max(w.WaitForPosition, d.out.WaitForPosition)
	if d.response == kindRefused || d.response == kindDeferred {
		c.writeFrame(d.response, d.id, d.content)
		return
	}
	out, start := beginFrame(w.Buf, d.response, d.id)
	w.Buf = finishOrSplit(bulk.Append(out, d.out.Buf), start)
	if len(d.scriptCalls) > 0 {
		w.Buf = insertPiggyback(w.Buf, start, d.scriptTopic, d.scriptCalls)
	}
	c.gateFrames(start)
}

// abandonCalls tells the retained calls that their connection has closed.
func (c *inboundConn) abandonCalls() {
	for d := range c.calls.retained {
		d.onInterrupt()
	}
	c.allowFenceIfDone()
}

// allowFenceIfDone lets the fence of a closed connection succeed once none of its calls can commit any more.
func (c *inboundConn) allowFenceIfDone() {
	if c.closed.Load() && len(c.calls.retained) == 0 {
		c.net.inbound.CompareAndDelete(c.id, c)
	}
}
