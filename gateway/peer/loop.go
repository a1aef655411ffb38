package peer

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/wire"
)

// Asker gets the outcome of a request. Its methods are called on the loop that has forwarded the request,
// with the ticket that it gave. Bytes are valid during the call.
type ReplyHandler interface {
	// Replied: the command has run.
	Replied(ticket uint64, reply []byte)
	// Refused: the command has not run, as its shard is not on that node. request is what was sent, for
	// wire.ParseRequest. After a refusal, the loop's later requests of the same turn to that shard are
	// refused too.
	Refused(ticket uint64, request []byte)
	// Deferred means that the command has not run, because earlier requests of its wire.Burst had large replies. No
	// later request of the burst runs on that node either. request is as in Refused.
	Deferred(ticket uint64, request []byte)
	// Unknown: the stream has broken, and the command may have run or not. request is what was sent, as in Refused, or nil.
	Unknown(ticket uint64, request []byte)
}

// Loop is the streams of one event loop. It belongs to the loop's goroutine.
type Loop struct {
	net   *Network
	conns map[topology.MemberNumber]*outboundConn
	dirty []*outboundConn // those with frames to be sent
	// dirtyOld is dirty's memory of the last turn, for the next one.
	dirtySpare []*outboundConn
	emitters   []Emitter
	pins       map[*outboundConn]*generationPin // of requests over streams of other loops

	lane   uint64 // of its messages, 0: it has none of its own
	routes map[topology.MemberNumber]*messageRoute

	response engine.SagaResponse // memory for the answers that arrive
	runner   *saga.Runner        // runs calls of other nodes, nil: there was none yet
}

// Emitter has output to send at the end of a turn.
type Emitter interface{ Emit() }

// NewLoop returns the streams of a new event loop, or of a connection that has a goroutine of its own.
func (n *Network) NewLoop() *Loop {
	l := newLoop(n)
	if lane := n.messages.loops.Add(1); lane < 1<<laneBits {
		l.lane = lane
	}
	return l
}

// stream returns the loop's stream to a peer, nil if there is none. Loops of single connections share all
// streams.
func (l *Loop) connTo(to topology.MemberNumber) *outboundConn {
	if s := l.conns[to]; s != nil {
		return s
	}
	if l.net.shared {
		return l.net.pickConn(to, 0)
	}
	return nil
}

// Forward sends a request to the node that has its shard. conn is the connection that waits for the reply.
// It is false if nothing was sent, as there is no stream or the peer is too slow.
func (l *Loop) Forward(to topology.MemberNumber, r *wire.Request, conn *eventloop.Conn, handler ReplyHandler, ticket uint64) bool {
	return l.sendRequest(kindRequest, to, r, conn, handler, ticket)
}

// Call is Forward for a command on several keys that are all on that node. The node also refuses it if it
// cannot run it at once.
func (l *Loop) Call(to topology.MemberNumber, r *wire.Request, conn *eventloop.Conn, handler ReplyHandler, ticket uint64) bool {
	return l.sendRequest(kindCall, to, r, conn, handler, ticket)
}

func (l *Loop) sendRequest(k frameKind, to topology.MemberNumber, r *wire.Request, conn *eventloop.Conn, handler ReplyHandler, ticket uint64) bool {
	s := l.connTo(to)
	switch {
	case s == nil:
		return false
	case s.loop != l:
		return l.postRequest(s, postedFrame{kind: k, content: wire.AppendRequest(nil, r), ticket: ticket}, crossLoopHandler{conn: conn, handler: handler})
	case s.full():
		return false
	}
	out, start := s.beginRequest(k, handler, ticket, s.generation.Load())
	s.out = finishOrSplit(wire.AppendRequest(out, r), start)
	s.markDirty()
	return true
}

// leave posts a request to the loop of its stream.
func (l *Loop) postRequest(s *outboundConn, request postedFrame, handler crossLoopHandler) bool {
	if s.congested() {
		return false
	}
	request.generation = s.generation.Load()
	if l.net.shared {
		p := l.pins[s]
		if p == nil {
			p = &generationPin{loop: l, conn: s, generation: request.generation}
			l.pins[s] = p
		}
		request.generation, handler.pin = p.generation, p
		p.inFlight++
	}
	request.handler = handler
	if !s.enqueue(request) {
		handler.unpin()
		return false
	}
	return true
}

// pin is the generation of the requests that a loop of a single connection has in flight on a stream of
// another loop. The stream learns of a refusal before the connection does. Requests that the connection
// sends in between must have the old generation, or they would overtake the refused one.
type generationPin struct {
	loop       *Loop
	conn       *outboundConn
	generation uint64
	inFlight   int
}

// foreign is an asker on another loop than its stream's.
type crossLoopHandler struct {
	conn    *eventloop.Conn
	handler ReplyHandler
	pin     *generationPin // nil: none
}

// landed notes, on the asker's loop, that a request is not in flight any more.
func (h crossLoopHandler) unpin() {
	if p := h.pin; p != nil {
		if p.inFlight--; p.inFlight == 0 {
			delete(p.loop.pins, p.conn)
		}
	}
}

// tell calls the asker on its own loop.
func (h crossLoopHandler) post(callback func()) {
	h.conn.Post(func() {
		h.unpin()
		callback()
	})
}

func (h crossLoopHandler) Replied(ticket uint64, reply []byte) {
	own := append([]byte(nil), reply...)
	h.post(func() { h.handler.Replied(ticket, own) })
}

func (h crossLoopHandler) Refused(ticket uint64, request []byte) {
	own := append([]byte(nil), request...)
	h.post(func() { h.handler.Refused(ticket, own) })
}

func (h crossLoopHandler) Deferred(ticket uint64, request []byte) {
	own := append([]byte(nil), request...)
	h.post(func() { h.handler.Deferred(ticket, own) })
}

func (h crossLoopHandler) Unknown(ticket uint64, request []byte) {
	own := append([]byte(nil), request...)
	h.post(func() { h.handler.Unknown(ticket, own) })
}

func newLoop(n *Network) *Loop {
	return &Loop{net: n, conns: map[topology.MemberNumber]*outboundConn{}, routes: map[topology.MemberNumber]*messageRoute{}, pins: map[*outboundConn]*generationPin{}}
}

// EmitLater makes the loop call e at the end of this turn.
func (l *Loop) EmitLater(e Emitter) { l.emitters = append(l.emitters, e) }

// Emit calls those who have asked for it by EmitLater, and tells whether Turn has something to send.
func (l *Loop) Emit() (sends bool) {
	for i := 0; i < len(l.emitters); i++ { // which may add to it
		l.emitters[i].Emit()
	}
	clear(l.emitters)
	l.emitters = l.emitters[:0]
	return len(l.dirty) > 0
}

// Turn sends what was written to the loop's streams. It must be called at the end of each turn.
func (l *Loop) EndIteration() {
	for {
		l.Emit()
		l.flushDirty()
		if len(l.emitters) == 0 { // else a stream has broken, and its askers have output
			return
		}
	}
}

func (l *Loop) flushDirty() {
	list := l.dirty
	l.dirty = l.dirtySpare[:0]
	for _, s := range list {
		s.dirty = false
		if s.flush() {
			s.compact()
			s.markDirty() // there will be a turn when its socket takes more
		}
	}
	clear(list)
	l.dirtySpare = list[:0]
}
