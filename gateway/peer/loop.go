package peer

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
	"github.com/troupedb/troupe/shard/wire"
)

// ReplyHandler receives the outcome of a forwarded request. Its methods are called on the loop that forwarded the
// request. ticket is the value that the caller passed when forwarding it. Byte slices are only valid during the call.
type ReplyHandler interface {
	// Replied delivers the reply of a command that has run.
	Replied(ticket uint64, reply []byte)
	// Refused means that the command has not run, because its shard is not on the target node or its key is in doubt.
	// request is the encoded request; see wire.ParseRequest. Later requests that the loop has already sent for that key
	// are refused too.
	Refused(ticket uint64, request []byte)
	// Deferred means that the command has not run, because earlier requests of its wire.Burst had large replies, or
	// because it is ordered and one of them has not run. request is the encoded request.
	Deferred(ticket uint64, request []byte)
	// Unknown means that the connection broke, and the command may or may not have run. request is the encoded request
	// if the command is safe to retry, and nil otherwise. The command may still run until fence has completed.
	Unknown(ticket uint64, request []byte, fence *Fence)
}

// Loop holds the peer connections of one event loop. It must only be used on that loop.
type Loop struct {
	// Owner must be set before the loop receives a call.
	Owner Owner

	net   *Network
	conns map[topology.MemberNumber]*outboundConn
	dirty []*outboundConn // connections with frames to send
	// dirtySpare is the previous iteration's dirty slice, kept for reuse.
	dirtySpare []*outboundConn
	emitters   []Emitter
	pins       map[*outboundConn]*generationPin // for requests in flight on other loops' connections

	txnMessage txn.Message         // reused to decode incoming messages of the commit protocol
	response   engine.SagaResponse // reused to decode incoming saga responses
}

// Emitter is an object with output to send at the end of an iteration.
type Emitter interface{ Emit() }

// NewLoop returns the Loop for a new event loop. With the portable driver, each connection has its own Loop.
func (n *Network) NewLoop() *Loop {
	return &Loop{net: n, conns: map[topology.MemberNumber]*outboundConn{}, pins: map[*outboundConn]*generationPin{}}
}

// connTo returns the loop's connection to a peer, or nil if there is none. With the portable driver, all loops share
// the node's connections.
func (l *Loop) connTo(to topology.MemberNumber) *outboundConn {
	if c := l.conns[to]; c != nil {
		return c
	}
	if l.net.shared {
		return l.net.pickConn(to, 0)
	}
	return nil
}

// Forward sends a request to the primary of its shard. conn is the client connection that is waiting for the reply.
// Forward returns false, and sends nothing, if the peer is not connected or is too slow.
func (l *Loop) Forward(
	to topology.MemberNumber, r *wire.Request, conn *eventloop.Conn, handler ReplyHandler, ticket uint64,
) bool {
	return l.sendRequest(kindRequest, to, r, conn, handler, ticket)
}

// Call forwards a multi-key command or a transaction whose keys are all on the given node. The arguments and result are
// as for Forward. The remote node refuses a call that only this node can run, and defers one whose keys have moved.
func (l *Loop) Call(
	to topology.MemberNumber, r *wire.Request, conn *eventloop.Conn, handler ReplyHandler, ticket uint64,
) bool {
	return l.sendRequest(kindCall, to, r, conn, handler, ticket)
}

func (l *Loop) sendRequest(
	k frameKind, to topology.MemberNumber, r *wire.Request, conn *eventloop.Conn, handler ReplyHandler, ticket uint64,
) bool {
	c := l.connTo(to)
	switch {
	case c == nil:
		return false
	case c.loop != l:
		return l.postRequest(c, postedFrame{kind: k, content: wire.AppendRequest(nil, r), ticket: ticket},
			crossLoopHandler{conn: conn, handler: handler})
	case c.full():
		return false
	}
	c.reserve(r.Args)
	out, start := c.beginRequest(k, handler, ticket, c.generation.Load())
	c.out = finishOrSplit(wire.AppendRequest(out, r), start)
	c.markDirty()
	return true
}

// postRequest posts a request to the loop that owns the connection.
func (l *Loop) postRequest(c *outboundConn, request postedFrame, handler crossLoopHandler) bool {
	if c.congested() {
		return false
	}
	request.generation = c.generation.Load()
	if l.net.shared {
		p := l.pins[c]
		if p == nil {
			p = &generationPin{loop: l, conn: c, generation: request.generation}
			l.pins[c] = p
		}
		request.generation, handler.pin = p.generation, p
		p.inFlight++
	}
	request.handler = handler
	if !c.enqueue(request) {
		handler.unpin()
		return false
	}
	return true
}

// generationPin fixes the barrier generation that a loop uses while it has requests in flight on another loop's
// connection. The connection learns of a refusal before the sending loop does. Requests sent in between must carry the
// old generation, or they would overtake the refused request.
type generationPin struct {
	loop       *Loop
	conn       *outboundConn
	generation uint64
	inFlight   int
}

// crossLoopHandler wraps a ReplyHandler that runs on a different loop than the peer connection. It copies each outcome
// and posts it to the handler's loop.
type crossLoopHandler struct {
	conn    *eventloop.Conn
	handler ReplyHandler
	pin     *generationPin // may be nil
}

// unpin records that a request is no longer in flight. It runs on the handler's loop.
func (h crossLoopHandler) unpin() {
	if p := h.pin; p != nil {
		if p.inFlight--; p.inFlight == 0 {
			delete(p.loop.pins, p.conn)
		}
	}
}

// post runs callback on the handler's loop, even if its client has disconnected.
func (h crossLoopHandler) post(callback func()) {
	h.conn.PostLoop(func() {
		h.unpin()
		callback()
	})
}

func (h crossLoopHandler) Replied(ticket uint64, reply []byte) {
	clone := append([]byte(nil), reply...)
	h.post(func() { h.handler.Replied(ticket, clone) })
}

func (h crossLoopHandler) Refused(ticket uint64, request []byte) {
	clone := append([]byte(nil), request...)
	h.post(func() { h.handler.Refused(ticket, clone) })
}

func (h crossLoopHandler) Deferred(ticket uint64, request []byte) {
	clone := append([]byte(nil), request...)
	h.post(func() { h.handler.Deferred(ticket, clone) })
}

func (h crossLoopHandler) Unknown(ticket uint64, request []byte, fence *Fence) {
	clone := append([]byte(nil), request...)
	h.post(func() { h.handler.Unknown(ticket, clone, fence) })
}

// EmitLater schedules a call to e.Emit at the end of this iteration.
func (l *Loop) EmitLater(e Emitter) { l.emitters = append(l.emitters, e) }

// Emit calls the emitters scheduled by EmitLater, and reports whether EndIteration has frames to send.
func (l *Loop) Emit() (sends bool) {
	for i := 0; i < len(l.emitters); i++ { // Emit may append to the list
		l.emitters[i].Emit()
	}
	clear(l.emitters)
	l.emitters = l.emitters[:0]
	return len(l.dirty) > 0
}

// EndIteration sends the frames queued on the loop's connections. It must be called at the end of each iteration.
func (l *Loop) EndIteration() {
	for {
		l.Emit()
		l.flushDirty()
		if len(l.emitters) == 0 { // otherwise a connection broke and its handlers have produced output
			return
		}
	}
}

func (l *Loop) flushDirty() {
	list := l.dirty
	l.dirty = l.dirtySpare[:0]
	for _, c := range list {
		c.dirty = false
		if c.flush() {
			c.compact()
			c.markDirty() // another iteration runs when the socket becomes writable
		}
	}
	clear(list)
	l.dirtySpare = list[:0]
}
