package peer

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/wire"
)

// inboundConn serves the requests on a connection that a peer has opened. It implements eventloop.Session.
type inboundConn struct {
	net  *Network
	loop *Loop
	conn *eventloop.Conn

	from        topology.MemberNumber // 0 until the hello has been accepted
	helloTimer  *time.Timer           // closes the connection if no hello arrives
	incarnation uint64                // the peer's incarnation
	id          uint64                // see hello.conn
	closed      atomic.Bool           // requests that are waiting on a shard must no longer run
	messages    *messageSequence
	barriers    barriers
	piggyback   piggybackState
	acks        delayedAcks
	calls       delegatedCalls

	request      wire.Request
	prefetched   prefetchBatch
	large        largeFrame
	parts        partBuffer
	bursts       bursts
	run          engine.Request
	scratch      engine.Ctx
	sagaRequests wire.SagaRequestParser
	locked       *shard.Handle   // the shard whose mailbox lock is held, or nil
	now          int64           // start of the current call to Data, in Unix milliseconds
	fenced       bool            // the node was fenced at that time
	leased       bool            // the node had a read lease at that time
	served       uint64          // commands and saga requests served in the current call to Data
	timeSlice    timeslice.Slice // shared by the saga requests of that call
}

// peerRestarted reports whether the peer has a newer incarnation than the one that opened this connection. Any data
// that still arrives was delayed in the network and may be minutes old.
func (c *inboundConn) peerRestarted() bool {
	if c.from == 0 {
		return false
	}
	m := c.net.Shards.Topology.Load().Member(c.from)
	return m != nil && m.Incarnation != c.incarnation
}

// openInbound is the eventloop.Opener for authenticated connections.
func (n *Network) openInbound(c *eventloop.Conn, worker any) eventloop.Session {
	inbound := &inboundConn{net: n, conn: c, loop: n.LoopOf(worker)}
	c.Framed = true
	inbound.helloTimer = time.AfterFunc(handshakeTimeout, func() {
		c.Post(func() {
			if inbound.from == 0 {
				c.Close()
			}
		})
	})
	return inbound
}

// Data implements eventloop.Session.
func (c *inboundConn) Data(in []byte) (consumed int) {
	if c.peerRestarted() {
		c.conn.Close()
		return len(in)
	}
	now := time.Now()
	c.now, c.fenced, c.leased = c.net.Clock.WallAt(now).UnixMilli(), c.net.Fenced(), c.net.Log.LeasedAt(now)
	c.timeSlice = timeslice.Slice{}
	c.piggyback.begin(c.net.hooks.Piggybacker, c.from)
	defer c.finishInput()
	defer func() {
		if p := recover(); p != nil {
			c.net.reportPanic(p)
			c.conn.Close()
		}
	}()
	consumed, err := c.large.resume(c.conn, in, c.handleFrame)
	if !c.okOrClose(err) {
		return 0
	}
	for !c.large.Active() && !c.conn.Closing() && !c.conn.Paused() && len(c.conn.W.Buf) < eventloop.SoftOutputLimit {
		limit := MaxFrame
		if c.from == 0 {
			limit = maxHello
		}
		f, n, err := c.nextFrame(in[consumed:], limit)
		if err == nil && n > 0 {
			err = c.handleFrame(&f)
		}
		if !c.okOrClose(err) {
			return consumed
		}
		if n == 0 {
			return consumed + c.large.start(c.conn, c.net, in[consumed:], limit)
		}
		consumed += n
	}
	return consumed
}

// okOrClose returns true if err is nil. Otherwise it records the error and closes the connection once its output has
// been sent.
func (c *inboundConn) okOrClose(err error) bool {
	if err == nil {
		return true
	}
	c.net.recordRefusal(c.conn.Remote, err)
	c.conn.CloseAfterReply()
	return false
}

func (c *inboundConn) handleFrame(f *frame) error {
	if c.from == 0 {
		return c.handleHello(f)
	}
	switch f.kind {
	case kindRequest:
		c.served++
		return c.handleRequest(f)
	}
	c.unlockShard() // other frames can be slow, so do not hold the mailbox lock
	switch f.kind {
	case kindSagaRequest:
		c.served++
		if c.fenced {
			return nil // drop it; the coordinator retries, or learns that this node is down
		}
		return c.handleSagaRequest(f.content)
	case kindCall:
		c.served++
		return c.handleCall(f)
	case kindPart:
		return c.parts.add(f, c.handleFrame)
	case kindKeyCounts:
		c.handleKeyCounts(f)
		return nil
	case kindInterrupt:
		c.handleInterrupt(f)
		return nil
	case kindSagaResponse, kindOffer:
		return c.net.handleSagaResponse(f.content, c.loop)
	case kindTxnMessage:
		return c.handleTxnMessage(f.content)
	case kindRemoveWaiter, kindUnwatch:
		return c.handleKeyRemoval(f)
	case kindMessage:
		return c.handleMessage(f)
	case kindQuery:
		id, ungated := f.id, c.net.isUngated(f.content)
		return c.net.dispatch(c.from, f.content, func(response []byte) {
			c.conn.Post(func() {
				if ungated {
					c.conn.W.WaitForPosition = 0
				}
				c.writeFrame(kindQueryResponse, id, response)
			})
		})
	}
	return errFrame
}

func (c *inboundConn) handleHello(f *frame) error {
	h, err := parseHello(f)
	if err == nil {
		err = c.net.checkHello(h)
	}
	if err == nil && f.kind == kindReplicationHello {
		return c.detachForReplication(h)
	}
	c.conn.W.Buf = appendWelcome(c.conn.W.Buf, err)
	if err == nil {
		c.from, c.messages, c.barriers = h.number, c.net.sequenceOf(h), newBarriers(c.net.Shards.Len())
		c.incarnation, c.id = h.incarnation, h.conn
		c.net.inbound.Store(c.id, c)
		c.helloTimer.Stop()
	}
	return err
}

// writeFrame appends a complete frame to the output.
func (c *inboundConn) writeFrame(k frameKind, id uint64, content []byte) {
	out, start := beginFrame(c.conn.W.Buf, k, id)
	c.conn.W.Buf = append(out, content...)
	c.endFrame(start)
}

// endFrame completes the frame that begins at start, and calls gateFrames.
func (c *inboundConn) endFrame(start int) {
	c.conn.W.Buf = finishOrSplit(c.conn.W.Buf, start)
	c.gateFrames(start)
}

// gateFrames inserts any piggybacked messages before the complete frames that begin at start, and passes all of them
// through the output gate together.
func (c *inboundConn) gateFrames(start int) {
	if source := c.piggyback.active; source != nil {
		if topic, content := source.Next(c.from); content != nil {
			c.conn.W.Buf, c.piggyback.used = insertPiggyback(c.conn.W.Buf, start, topic, content), true
		}
	}
	c.conn.EndFrame(start)
}

// handleRequest runs a single-key command. If the shard's mailbox lock is available, the command runs inline and the
// lock is kept for the next command. Otherwise the command is posted to the shard.
func (c *inboundConn) handleRequest(f *frame) error {
	generation, r, err := c.currentRequest(f)
	if err != nil {
		return err
	}
	if !c.bursts.admit(r, c.now) {
		c.writeFrame(kindDeferred, f.id, f.content)
		return nil
	}
	c.large.offer(r.Args)
	topo := c.net.Shards.Topology.Load()
	index, otherSlot := topo.Shard(r.Slot), slot.In(topo.Slots, r.Args[r.Cmd.KeyPos]) != r.Slot
	if otherSlot && mustAgree(topo, index, r.Epoch) {
		return errFrame
	}
	barrier := c.barriers.forRequest(index, generation)
	if c.fenced || otherSlot {
		barrier.raise(generation)
		c.refuse(f, r)
		return nil
	}
	w := &c.conn.W
	w.Proto = r.Proto
	outOfMemory := c.net.Evict(c.locked)
	if reason := c.net.checkCommand(r.Cmd.Flags, outOfMemory); reason != "" {
		var start int
		w.Buf, start = beginFrame(w.Buf, kindReply, f.id)
		w.Error(reason)
		c.endFrame(start)
		return nil
	}
	h := c.net.Shards.Get(index)
	if h != c.locked && !c.lockShard(h) {
		c.postToShard(h, barrier, f)
		return nil
	}
	// The shard may have refused or deferred an earlier request on the same key until the lock was taken.
	if c.run = r.ToEngine(w, c.now); !barrier.admit(&c.run, generation) {
		c.refuse(f, r)
		return nil
	}
	if !c.bursts.admit(r, c.now) {
		c.writeFrame(kindDeferred, f.id, f.content)
		return nil
	}
	var start int
	w.Buf, start = beginFrame(w.Buf, kindReply, f.id)
	bodyStart := len(w.Buf)
	c.run.MaxElements, c.run.Scratch = c.net.MaxInlineElements, &c.scratch
	began := c.net.Shards.Timer.Ticks()
	switch ok := h.Execute(&c.run); {
	case !ok:
		c.unlockShard()
		w.EndLimit()
		w.Buf = w.Buf[:bodyStart]
		w.Error(reply.ErrInternal)
	case c.run.Refused:
		w.Buf = w.Buf[:start]
		barrier.raiseFor(&c.run, generation)
		c.refuse(f, r)
		return nil
	case c.run.Waits:
		w.Buf = w.Buf[:start]
		c.postToShard(h, barrier, f)
		return nil
	}
	if !c.leased {
		c.net.Log.HoldUnconfirmed(w)
	}
	c.countTicks(r.Burst, began)
	c.bursts.count(r.Burst, len(w.Buf)-bodyStart, c.now)
	c.endFrame(start)
	if r.Cmd.Flags&command.Write != 0 && c.net.sagas.HasHandoffs() {
		c.unlockShard()
		c.net.sagas.RunHandoffs()
	}
	return nil
}

// countTicks charges a burst with the time since the given tick, for which it has occupied the event loop.
func (c *inboundConn) countTicks(id wire.Burst, began uint64) {
	if ticks := c.net.Shards.Timer.Ticks() - began; ticks > 0 {
		c.bursts.track(id, c.now).countTime(time.Duration(ticks) * timeslice.Tick)
	}
}

// checkCommand returns the error for a single-key command that must not run.
func (n *Network) checkCommand(flags command.Flag, outOfMemory bool) reply.Error {
	if outOfMemory && flags&command.DenyOOM != 0 {
		return reply.ErrOOM
	}
	return n.CheckCommand(flags)
}

// refuse returns a request to its sender without running it. The shard's barrier must have been raised for it.
func (c *inboundConn) refuse(f *frame, r *wire.Request) {
	c.bursts.markReturned(r.Burst, c.now)
	c.writeFrame(kindRefused, f.id, f.content)
}

// lockShard releases the mailbox lock that is currently held, and tries to lock h's mailbox.
func (c *inboundConn) lockShard(h *shard.Handle) bool {
	c.unlockShard()
	if !h.TryLockWait() {
		return false
	}
	c.locked = h
	return true
}

func (c *inboundConn) unlockShard() {
	if c.locked != nil {
		c.locked.Unlock()
		c.locked = nil
	}
}

// finishInput releases the locks and buffers used during a call to Data.
func (c *inboundConn) finishInput() {
	c.unlockShard()
	c.piggyback.end(c.from)
	clearArgs(&c.request)
	c.prefetched.reset()
	c.sagaRequests.Release()
	c.bursts.sweep(c.now)
	if c.served > 0 {
		c.net.served.Add(c.served)
		c.served = 0
	}
}

// Served returns the number of commands and saga requests that this node has run for other nodes.
func (n *Network) Served() uint64 { return n.served.Load() }

// clearArgs drops a request's references to its arguments. It keeps the slices for the next request, unless they are
// large.
func clearArgs(r *wire.Request) {
	r.Args, r.Watches = cleared(r.Args), nil
	if cap(r.Queue) > maxRetainedArgs {
		r.Queue = nil
	}
	for i, queue := 0, r.Queue[:cap(r.Queue)]; i < len(queue); i++ {
		queue[i].Args = cleared(queue[i].Args)
	}
}

func cleared(args [][]byte) [][]byte {
	if cap(args) > maxRetainedArgs {
		return nil
	}
	clear(args[:cap(args)])
	return args
}

// maxRetainedArgs is the largest capacity at which an argument slice is kept for reuse.
const maxRetainedArgs = 64

// postToShard copies a request and sends it to its shard's mailbox.
func (c *inboundConn) postToShard(h *shard.Handle, barrier *barrier, f *frame) {
	c.unlockShard()
	id, content := f.id, append([]byte(nil), f.content...)
	generation, request, _ := readUvarint(content, true)
	var req wire.Request
	if err := wire.ParseRequest(request, c.net.Table, &req); err != nil {
		panic("peer: a request changed while it was copied") // the same bytes were parsed successfully before
	}
	out := &reply.Writer{Proto: req.Proto, WaitForPosition: c.net.Log.ConfirmRead()}
	message := &shard.GuardedRequest{Request: req.ToEngine(out, c.now)}
	run := &message.Request
	b := c.bursts.track(req.Burst, c.now)
	if b != nil {
		b.posted++
	}
	var started time.Time
	run.Admit = func() bool {
		started = time.Now()
		return !c.closed.Load() && b.withinWindow()
	}
	run.Done = func() { // runs with the shard's mailbox lock held
		deferred := run.Refused && !b.withinWindow()
		b.count(len(out.Buf))
		if !run.Refused {
			b.countTime(time.Since(started))
		} else if !deferred {
			barrier.raiseFor(run, generation)
		}
		c.conn.Post(func() {
			if b != nil {
				b.posted--
				b.returned = b.returned || run.Refused
			}
			// Wait for this reply's position only; Post defaults to the end of the log.
			c.conn.W.WaitForPosition = out.WaitForPosition
			switch {
			case deferred:
				c.writeFrame(kindDeferred, id, content)
			case run.Refused:
				c.writeFrame(kindRefused, id, content)
			default:
				c.writeFrame(kindReply, id, out.Buf)
			}
		})
	}
	message.Guard = func() bool {
		return !c.net.Fenced() && barrier.admit(run, generation) && run.Admit()
	}
	h.SendGuarded(message)
}

// handleSagaRequest executes a saga request. If the response is available immediately, it is sent back on this
// connection.
func (c *inboundConn) handleSagaRequest(content []byte) error {
	req, err := c.sagaRequests.Parse(content, c.net.Table)
	if err != nil {
		return err
	}
	var resp *engine.SagaResponse
	switch err := c.net.checkSagaRequest(req); {
	case err == nil:
		c.net.Shards.Timer.Spent(&c.timeSlice) // The first request starts the slice.
		req.Now, req.TimeSlice = c.now, c.timeSlice
		if req.Kind == engine.RequestRun {
			c.net.Evict(nil)
		}
		defer c.net.sagas.FinishRequest(req)
		resp = c.net.sagas.HandleRequest(req)
	case !errors.Is(err, errOtherTopology):
		return err
	case req.Kind == engine.RequestRun:
		resp = &engine.SagaResponse{
			Kind: engine.ResponseRejected, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round,
			From: c.net.Shards.Topology.Load().LocalIncarnation(),
		}
	}
	if resp != nil {
		c.sendAcks()
		out, start := beginFrame(c.conn.W.Buf, kindSagaResponse, 0)
		c.conn.W.Buf = wire.AppendSagaResponse(out, resp)
		c.conn.AwaitCommit()
		c.endFrame(start)
	}
	return nil
}

// handleKeyRemoval removes a waiter or a watch that one of the peer's clients no longer needs.
func (c *inboundConn) handleKeyRemoval(f *frame) error {
	removal, err := parseKeyRemoval(f.content)
	if err != nil {
		return err
	}
	// If the nodes disagree about the key's shard, a split has dropped the waiter or the watch, or is about to.
	if slot.ShardIn(c.net.Shards.Topology.Load().Slots, removal.key) == removal.shard {
		c.net.Shards.Get(removal.shard).Apply(removal.message(f.kind))
	}
	return nil
}

// Closed implements eventloop.Session.
func (c *inboundConn) Closed() {
	c.closed.Store(true)
	c.unlockShard()
	c.abandonCalls()
	c.large.close()
	c.helloTimer.Stop()
	c.acks.discard()
	if c.piggyback.used {
		// Piggybacked messages travel with replies, so an inbound connection carries the outbound ones.
		c.net.hooks.Piggybacker.OutboundLost(c.from)
	}
}
