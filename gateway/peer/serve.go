package peer

import (
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/netloop"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// serving is a stream that a peer has opened, with its requests. It is a netloop.Session.
type serving struct {
	net  *Net
	loop *Loop
	conn *netloop.Conn

	from        directory.MemberNumber // 0 before its hello
	patient     *time.Timer            // until then
	incarnation uint64                 // its incarnation
	lanes       *lanes
	barrier     barrier
	rides       rides

	request      wire.Request
	prefetched   prefetched
	large        largeFrame
	parts        parts
	bursts       bursts
	run          engine.Request
	sagaRequests wire.SagaRequestParser
	locked       *shard.Handle
	now          int64
	fenced       bool
	served       uint64 // requests and orders in this turn
	called       called
}

// outlived tells whether the peer has another process by now. What the former one has sent was held up on its way, and may be minutes old.
func (s *serving) peerRestarted() bool {
	if s.from == 0 {
		return false
	}
	m := s.net.env.Topology.Load().Member(s.from)
	return m != nil && m.Incarnation != s.incarnation
}

// openServing is the netloop.Opener for connections that have authenticated.
func (n *Net) openServing(c *netloop.Conn, worker any) netloop.Session {
	s := &serving{net: n, conn: c, loop: n.LoopOf(worker)}
	c.Apart = true
	s.patient = time.AfterFunc(handshakeTimeout, func() {
		c.Post(func() {
			if s.from == 0 {
				c.Close()
			}
		})
	})
	return s
}

// Data implements netloop.Session.
func (s *serving) Data(in []byte) (consumed int) {
	if s.peerRestarted() {
		s.conn.Close()
		return len(in)
	}
	s.now, s.fenced = time.Now().UnixMilli(), s.net.Fenced()
	s.rides.board(s.net.Riders, s.from)
	defer s.rest()
	defer func() {
		if p := recover(); p != nil {
			s.net.recovered(p)
			s.conn.Close()
		}
	}()
	if s.large.Active() && !s.passed(s.large.take(s.conn, s.take)) {
		return 0
	}
	for !s.large.Active() && !s.conn.Closing() && !s.conn.Paused() && len(s.conn.W.Buf) < netloop.SoftOutput {
		most := MaxFrame
		if s.from == 0 {
			most = maxHello
		}
		f, n, err := s.next(in[consumed:], most)
		if err == nil && n > 0 {
			err = s.take(&f)
		}
		if !s.passed(err) {
			return consumed
		}
		if n == 0 {
			return consumed + s.large.lift(s.conn, in[consumed:], most)
		}
		consumed += n
	}
	return consumed
}

// passed closes the connection if there is an error.
func (s *serving) passed(err error) bool {
	if err == nil {
		return true
	}
	s.net.refuse(s.conn.Remote, err)
	s.conn.CloseAfterReply()
	return false
}

func (s *serving) take(f *frame) error {
	if s.from == 0 {
		return s.hello(f)
	}
	switch f.kind {
	case kindRequest:
		s.served++
		return s.command(f)
	}
	s.unlockShard() // others may take long
	switch f.kind {
	case kindSagaRequest:
		s.served++
		if s.fenced {
			return nil // as if it were lost: the coordinator asks again, or learns that this node is down
		}
		return s.handleSagaRequest(f.content)
	case kindCall:
		s.served++
		return s.call(f)
	case kindPart:
		return s.parts.add(f, s.take)
	case kindTally:
		s.tally(f)
		return nil
	case kindSagaResponse:
		return s.net.handleSagaResponse(f.content, s.loop)
	case kindRemoveWaiter, kindUnwatch:
		return s.leave(f)
	case kindTell:
		return s.told(f)
	case kindAsk:
		id := f.id
		return s.net.hear(s.from, f.content, func(response []byte) {
			s.conn.Post(func() { s.frame(kindTold, id, response) })
		})
	}
	return errFrame
}

func (s *serving) hello(f *frame) error {
	h, err := parseHello(f)
	if err == nil {
		err = s.net.admit(h)
	}
	if err == nil && f.kind == kindLog {
		return s.giveAway(h)
	}
	s.conn.W.Buf = welcome(s.conn.W.Buf, err)
	if err == nil {
		s.from, s.lanes, s.barrier = h.number, s.net.lanesOf(h), newBarrier(len(s.net.env.Shards))
		s.incarnation = h.incarnation
		s.patient.Stop()
	}
	return err
}

// frame answers with a frame.
func (s *serving) frame(k kind, id uint64, content []byte) {
	out, start := begin(s.conn.W.Buf, k, id)
	s.conn.W.Buf = append(out, content...)
	s.finish(start)
}

// finish ends a frame in the connection's output.
func (s *serving) finish(start int) {
	s.conn.W.Buf = seal(s.conn.W.Buf, start)
	if c := &s.called; len(c.list) > 0 {
		s.conn.W.Buf = insertRider(s.conn.W.Buf, start, c.topic, c.list)
		c.clear()
	}
	if by := s.rides.boarded; by != nil {
		if topic, content := by.Take(s.from); content != nil {
			s.conn.W.Buf, s.rides.carried = insertRider(s.conn.W.Buf, start, topic, content), true
		}
	}
	s.conn.Hold(start)
}

// command runs a command on one key: at once if it can take the ownership of the shard, which it keeps for the next
// command; otherwise by a message.
func (s *serving) command(f *frame) error {
	generation, r, err := s.read(f)
	if err != nil {
		return err
	}
	if !s.bursts.find(r.Burst).open() {
		s.frame(kindDeferred, f.id, f.content)
		return nil
	}
	s.large.offer(r.Args)
	index := s.net.env.Slots.Shard(r.Slot)
	if s.fenced {
		s.refuse(f, index, generation)
		return nil
	}
	w := &s.conn.W
	w.Proto = r.Proto
	if why := s.net.gate(r.Cmd.Flags); why != "" {
		var start int
		w.Buf, start = begin(w.Buf, kindReply, f.id)
		w.Error(why)
		s.finish(start)
		return nil
	}
	h := s.net.env.Shards[index]
	if h != s.locked && !s.acquire(h) {
		s.post(h, f)
		return nil
	}
	if s.barrier.holds(index, generation) {
		s.refuse(f, index, generation)
		return nil
	}
	var start int
	w.Buf, start = begin(w.Buf, kindReply, f.id)
	body := len(w.Buf)
	s.run = r.ToEngine(w, s.now)
	s.run.MaxElements = s.net.env.Slices.MaxInline
	switch ok := h.Mailbox.Invoke(&s.run); {
	case !ok:
		s.unlockShard()
		w.EndLimit()
		w.Buf = w.Buf[:body]
		w.Error(reply.ErrInternal)
	case s.run.Refused:
		w.Buf = w.Buf[:start]
		s.refuse(f, index, generation)
		return nil
	case s.run.Waits:
		w.Buf = w.Buf[:start]
		s.post(h, f)
		return nil
	}
	s.bursts.count(r.Burst, len(w.Buf)-body, s.now)
	s.finish(start)
	return nil
}

// refuse returns a request to its sender.
func (s *serving) refuse(f *frame, index int, generation uint64) {
	s.barrier.raise(index, generation)
	s.frame(kindRefused, f.id, f.content)
}

// acquire releases the mailbox that is owned and acquires h's.
func (s *serving) acquire(h *shard.Handle) bool {
	s.unlockShard()
	if !h.Mailbox.TryLockSpin() {
		return false
	}
	s.locked = h
	return true
}

func (s *serving) unlockShard() {
	if s.locked != nil {
		s.locked.Mailbox.Unlock()
		s.locked = nil
	}
}

// rest ends a turn.
func (s *serving) rest() {
	s.unlockShard()
	s.rides.alight(s.from)
	forget(&s.request)
	s.prefetched.end()
	s.sagaRequests.Release()
	s.bursts.sweep(s.now)
	if s.served > 0 {
		s.net.served.Add(s.served)
		s.served = 0
	}
}

// Served returns how many commands, and parts of commands, this node has run for clients of other nodes.
func (n *Net) Served() uint64 { return n.served.Load() }

// forget drops a request's words. It keeps their list for the next request, unless that is large.
func forget(r *wire.Request) {
	if cap(r.Args) > maxRetainedArgs {
		r.Args = nil
	}
	clear(r.Args[:cap(r.Args)])
}

// keptWords is the longest list of words that is kept.
const maxRetainedArgs = 64

// post sends a request to its shard as a message that owns its memory.
func (s *serving) post(h *shard.Handle, f *frame) {
	s.unlockShard()
	id, content := f.id, append([]byte(nil), f.content...)
	generation, request, _ := takeUint(content, true)
	var own wire.Request
	if err := wire.ParseRequest(request, s.net.env.Table, &own); err != nil {
		panic("peer: a request changed while it was copied") // it was parsed before
	}
	out := &reply.Writer{Proto: own.Proto}
	run := own.ToEngine(out, s.now)
	b := s.bursts.track(own.Burst, s.now)
	if b != nil {
		b.posted++
		run.Admit = b.open
	}
	run.Done = func() { // while the shard runs
		deferred := run.Refused && !b.open()
		if b.count(len(out.Buf)); run.Refused && !deferred {
			s.barrier.raise(h.Index, generation)
		}
		s.conn.Post(func() {
			if b != nil {
				b.posted--
			}
			s.conn.W.After = out.After // and not all that the node has done, as else for what is posted
			switch {
			case deferred:
				s.frame(kindDeferred, id, content)
			case run.Refused:
				s.frame(kindRefused, id, content)
			default:
				s.frame(kindReply, id, out.Buf)
			}
		})
	}
	h.Send(shard.Func(func(e *engine.Engine) { s.handle(e, &run, generation, h.Index) }))
}

// handle runs a posted request. It is called by its shard.
func (s *serving) handle(e *engine.Engine, run *engine.Request, generation uint64, index int) {
	if s.barrier.holds(index, generation) || s.net.Fenced() || run.Admit != nil && !run.Admit() {
		run.Refused = true
		run.Done()
		return
	}
	e.HandleMessage(run)
}

// order carries out an order of a saga. An answer that is known at once goes back on this
// connection.
func (s *serving) handleSagaRequest(content []byte) error {
	o, err := s.sagaRequests.Parse(content, s.net.env.Table)
	if err != nil {
		return err
	}
	if !s.net.suits(o) {
		return errFrame
	}
	if o.Now = s.now; o.Kind == engine.RequestRun {
		s.net.gate(0) // makes room
	}
	if a := s.net.sagas.HandleRequest(o); a != nil {
		out, start := begin(s.conn.W.Buf, kindSagaResponse, 0)
		s.conn.W.Buf = wire.AppendSagaResponse(out, a)
		s.conn.Await()
		s.finish(start)
	}
	return nil
}

// leave is for waiters and watches of the peer's clients that are over.
func (s *serving) leave(f *frame) error {
	l, err := parseLeaving(f.content, s.net.env.Slots)
	if err != nil {
		return err
	}
	s.net.env.Shards[l.shard].Send(l.apply(f.kind))
	return nil
}

// Closed implements netloop.Session.
func (s *serving) Closed() {
	s.unlockShard()
	s.large.Drop()
	s.patient.Stop()
	if s.rides.carried {
		s.net.Riders.Dropped(s.from)
	}
}
