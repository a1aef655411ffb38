package session

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/admission"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	errNodeDown          reply.Error = "CLUSTERDOWN The primary for this key is down"
	errNodeDownPersisted reply.Error = "CLUSTERDOWN The primary for this key is down; the key is on its disk and " +
		"will be available when that node restarts"
	errNodeUnreachable reply.Error = "CLUSTERDOWN The primary for this key is unreachable or failover is taking " +
		"too long; the command had no effect"
	errOutcomeUnknown reply.Error = "UNKNOWN Lost the connection to the primary for this key; the command may or " +
		"may not have been executed"
)

// A command that cannot be sent, or that is refused because its shard has moved, is retried for routeTimeout. That is
// long enough to finish the last step of a move, to dial a peer, or to promote a replica after a node fails.
const (
	routeTimeout  = 5 * time.Second
	minRetryDelay = time.Millisecond
	maxRetryDelay = 50 * time.Millisecond
)

// keyCommand is a single-key command.
type keyCommand struct {
	cmd  *command.Info
	db   int
	slot uint16
	args [][]byte
	// client identifies the sender. It is set only if the shard needs it.
	client engine.Client
}

// retry is a command that is waiting to be resent. It owns its memory.
type retry struct {
	keyCommand
	ticket uint64
}

// retryQueue holds the commands of a session that are waiting to be resent. A nil queue is empty.
type retryQueue struct {
	list      []retry       // in ticket order
	due       time.Time     // earliest time of the next attempt
	delay     time.Duration // current backoff between attempts
	scheduled bool          // a call to retryAll is pending
}

func (r *retryQueue) pending() bool { return r != nil && len(r.list) > 0 }

// forward sends a command to the primary of its shard, unless a local replica can serve it.
func (f *inflight) forward(primary topology.MemberNumber, c keyCommand) {
	if f.s.ReadOnly && c.cmd.Flags&command.ReadOnly != 0 && f.s.readFromReplica(c) {
		return
	}
	ticket := f.begin(f.s.last)
	f.keys.add(c.args[c.cmd.KeyPos])
	assigned := &f.topo.Assignments[f.s.Server.Env.Slots.Shard(c.slot)]
	if assigned.Primary == primary && !f.retries.pending() && !f.topo.LacksCommand(primary, c.cmd.Number) &&
		f.send(assigned, &c, ticket) {
		return
	}
	c.args = argbuf.Clone(c.args)
	f.retry(ticket, c)
}

// reroute retries a command whose shard has just moved away from this node.
func (f *inflight) reroute(c keyCommand) {
	c.args = argbuf.Clone(c.args)
	f.retry(f.begin(f.s.last), c)
}

// send sends a command to a shard on another node. It returns false if there is no connection to that node or the node
// is too slow.
func (f *inflight) send(assigned *topology.Assignment, c *keyCommand, ticket uint64) bool {
	w, conn := f.s.w, f.s.Conn
	w.remote = wire.Request{
		Cmd: c.cmd, DB: c.db, Proto: conn.W.Proto, Slot: c.slot, Args: c.args, Epoch: assigned.Epoch, Client: c.client,
	}
	pending := f.s.Replies.find(ticket)
	f.setFlowControl(&w.remote, pending)
	ok := w.loop.Forward(assigned.Primary, &w.remote, conn, f, ticket)
	w.remote.Args = nil // the arguments belong to the connection's input buffer
	if ok {
		f.markSent(pending)
	}
	return ok
}

// markSent records that a command has been sent to its shard. markReturned records that it has been answered or
// refused.
func (f *inflight) markSent(pending *pendingReply) {
	pending.sent = true
	f.sent++
}

func (f *inflight) markReturned(pending *pendingReply) {
	if pending.sent {
		pending.sent = false
		f.sent--
		f.scheduleRetry()
	}
}

// Replied implements peer.ReplyHandler.
func (f *inflight) Replied(ticket uint64, out []byte) {
	f.s.poster.runGuarded(func() { f.complete(ticket, out) })
}

// Refused implements peer.ReplyHandler.
func (f *inflight) Refused(ticket uint64, request []byte) {
	f.s.poster.runGuarded(func() {
		var r wire.Request
		if err := wire.ParseRequest(append([]byte(nil), request...), f.s.Server.Table, &r); err != nil {
			f.fail(ticket, errNodeUnreachable) // the peer did not echo the request intact
			return
		}
		f.retry(ticket, keyCommand{r.Cmd, r.DB, r.Slot, r.Args, r.Client})
	})
}

// Unknown implements peer.ReplyHandler. A read-only command cannot have changed anything, so it may be resent.
func (f *inflight) Unknown(ticket uint64, request []byte) {
	pending := f.s.Replies.find(ticket)
	if readOnly := pending != nil && pending.info.CannotWrite(); readOnly && len(request) > 0 &&
		pending.startProbation() {
		f.Refused(ticket, request)
		return
	} else if readOnly {
		f.s.poster.runGuarded(func() { f.fail(ticket, errNodeDown) })
		return
	}
	f.s.poster.runGuarded(func() { f.fail(ticket, errOutcomeUnknown) })
}

// startProbation reports whether a read may be resent after the connection to its node broke, and restricts the read if
// so. The read itself may have crashed the node, and must not do the same to the promoted replica. It is therefore
// resent only once, under the limits of engine.Probation. A script is never resent, because those limits do not bound
// its cost.
func (p *pendingReply) startProbation() bool {
	if p.allowance == engine.Probation || p.info.Flags&command.NoScript != 0 {
		return false
	}
	p.allowance = engine.Probation
	return true
}

// retry queues a command to be resent. The command must own its memory.
func (f *inflight) retry(ticket uint64, c keyCommand) {
	pending := f.s.Replies.find(ticket)
	if pending == nil || f.s.poster.closed.Load() {
		return
	}
	now := time.Now()
	if pending.deadline.IsZero() {
		pending.deadline = now.Add(routeTimeout)
	} else if now.After(pending.deadline) {
		f.fail(ticket, errNodeUnreachable)
		return
	}
	if f.retries == nil {
		f.retries = &retryQueue{}
	}
	list := f.retries.list
	index := len(list)
	for index > 0 && list[index-1].ticket > ticket {
		index--
	}
	f.retries.list = slices.Insert(list, index, retry{c, ticket})
	f.markReturned(pending)
	f.scheduleRetry()
}

// scheduleRetry schedules the next attempt if there are commands to resend. It waits until no sent command is
// outstanding, because one of those may also be refused and would have to be resent before the later ones.
func (f *inflight) scheduleRetry() {
	r := f.retries
	if !r.pending() || f.sent > 0 || r.scheduled {
		return
	}
	r.scheduled = true
	if wait := time.Until(r.due); wait > 0 {
		time.AfterFunc(wait, func() { f.s.poster.postIfOpen(f.retryAll) })
	} else {
		f.s.poster.postIfOpen(f.retryAll)
	}
}

// retryAll resends the queued commands in order, using a single topology snapshot, and stops at the first one that
// cannot be sent yet.
func (f *inflight) retryAll() {
	r := f.retries
	r.scheduled = false
	if f.sent > 0 {
		return
	}
	f.topo = f.s.Server.Env.Topology.Load()
	r.delay = min(max(2*r.delay, minRetryDelay), maxRetryDelay)
	r.due = time.Now().Add(r.delay)
	f.burst++
	for next := f.s.Replies.first; len(r.list) > 0; {
		first := r.list[0]
		if pending := f.s.Replies.find(first.ticket); pending.deferred {
			if f.s.Replies.backlogged(first.ticket == next) {
				break
			}
			pending.deferred, pending.deadline = false, time.Now().Add(routeTimeout)
		}
		if first.ticket == next {
			next++
		}
		reason, sent := f.resend(&first)
		if !sent && reason == "" {
			if time.Now().Before(f.s.Replies.find(first.ticket).deadline) {
				break
			}
			reason = errNodeUnreachable
		}
		r.list[0], r.list = retry{}, r.list[1:]
		if !sent {
			f.fail(first.ticket, reason)
		}
	}
	f.scheduleRetry()
}

// resend sends a command to its shard. If the command is not sent, reason is the error for the client, or "" if the
// command can be retried.
func (f *inflight) resend(r *retry) (reason reply.Error, sent bool) {
	if r.cmd.Route != command.RouteSingle {
		f.resendCall(r)
		return "", true
	}
	srv, w := f.s.Server, f.s.w
	index := srv.Env.Slots.Shard(r.slot)
	assigned, h := &f.topo.Assignments[index], srv.Env.Shards[index]
	now, remote := w.clock(), assigned.Primary != f.topo.Self
	switch {
	case remote && srv.isDown(f.topo, assigned.Primary):
		if f.topo.CanFailOver(assigned.Primary) { // a replica will be promoted
			return "", false
		}
		if m := f.topo.Member(assigned.Primary); m != nil && m.DiskID != 0 {
			return errNodeDownPersisted, false
		}
		return errNodeDown, false
	case f.topo.LacksCommand(assigned.Primary, r.cmd.Number):
		return saga.ErrUnsupported, false
	case srv.Env.ScriptTracker.Busy() && r.cmd.Flags&command.AllowBusy == 0:
		return srv.Env.ScriptTracker.BusyWith().BusyError(), false
	case remote && srv.PeerNet.UnreachableMillis(assigned.Primary) >= routeTimeout.Milliseconds():
		// The node is up, but partitioned from this one.
		return errNodeUnreachable, false
	case remote:
		return "", f.send(assigned, &r.keyCommand, r.ticket)
	case w.fenced:
		return admission.ErrFenced, false
	case h.RemotePrimary() != 0: // the shard has not arrived here yet
		return "", false
	}
	pending := f.s.Replies.find(r.ticket)
	f.postOwned(h, &engine.Request{
		Cmd: r.cmd, DB: r.db, Slot: r.slot, Key: r.cmd.KeyPos, Args: r.args, Now: now, Epoch: assigned.Epoch,
		Client: r.client, Limits: pending.allowance,
	}, r.ticket)
	f.markSent(pending)
	return "", true
}

// isDown reports whether a member of topo is down or suspected. It also returns true for a node that has left the
// cluster, whose shards have moved.
func (srv *Server) isDown(topo *topology.Topology, number topology.MemberNumber) bool {
	m := topo.Member(number)
	return m == nil || m.State == topology.Down || srv.PeerNet.Suspected(number)
}
