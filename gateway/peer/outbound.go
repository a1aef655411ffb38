package peer

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	// softStream is how many bytes may wait to be sent to a peer. While there are more, the loop forwards
	// no requests to it.
	softUnsentLimit = 8 << 20
	// maxPosted is how many bytes of frames other goroutines may have posted to a stream.
	maxPosted = 64 << 20
)

// stream is a connection to a peer that this node has dialled. It is a
// netloop.Session.
type outboundConn struct {
	net  *Network
	loop *Loop
	to   topology.MemberNumber
	conn *eventloop.Conn

	out         []byte // frames that the connection has not been given, from sent on
	sent        int
	gated       changelog.OutputQueue
	watchingLog bool // the log will call when more is safe
	midFrame    bool // out begins within a frame
	history     sentFrames

	dirty      bool // is in loop.dirty
	pending    requestRing
	generation atomic.Uint64 // of requests, see barrier
	closed     bool
	large      largeFrame
	parts      partBuffer
	since      int64 // Unix milliseconds
	draining   bool  // it ends when no request is in flight

	// For other goroutines: asked.len() and the unsent bytes of out as of the loop's last announce, and
	// what it has collected since.
	inFlight, unsentBytes atomic.Int64

	mu             sync.Mutex
	posted         []postedFrame // by other goroutines
	postedBytes    int           // of posted
	flushScheduled bool          // the loop will run takePosted
	postsClosed    bool
}

// message is a frame that another goroutine has posted to the stream's loop.
type postedFrame struct {
	kind       frameKind
	id         uint64
	content    []byte
	handler    ReplyHandler // of a request, which gets its identity on the loop
	ticket     uint64
	generation uint64
}

// full tells whether the peer is too slow to get more requests.
func (c *outboundConn) full() bool {
	return c.unsent() > softUnsentLimit || c.pending.len() >= maxInFlight
}

// unsent returns how many bytes wait for the socket.
func (c *outboundConn) unsent() int {
	return len(c.out) - c.sent + c.gated.Len() + int(c.conn.Unsent())
}

// behind is full for other goroutines.
func (c *outboundConn) congested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.postedBytes+int(c.unsentBytes.Load()+c.conn.Unsent()) > softUnsentLimit || len(c.posted)+int(c.inFlight.Load()) >= maxInFlight
}

// announce updates what other goroutines know of the stream.
func (c *outboundConn) publishLoad() {
	c.inFlight.Store(int64(c.pending.len()))
	c.unsentBytes.Store(int64(len(c.out) - c.sent + c.gated.Len()))
}

// ask begins the frame of a request or a call.
func (c *outboundConn) beginRequest(k frameKind, handler ReplyHandler, ticket, generation uint64) (out []byte, start int) {
	out, start = beginFrame(c.out, k, c.pending.add(handler, ticket))
	return binary.AppendUvarint(out, generation), start
}

// markDirty makes the loop send s.out at the end of the turn.
func (c *outboundConn) markDirty() {
	if !c.dirty {
		c.dirty = true
		c.loop.dirty = append(c.loop.dirty, c)
	}
}

// send hands frames to the socket, as far as it takes them. It tells whether there
// are more, which are not copied to the connection before it is rid of what it has: that
// is less than netloop.SoftOutput always, else it would not read. Two nodes that do not read what the other answers because that does
// not read what they ask would wait for ever.
func (c *outboundConn) flush() (more bool) {
	defer c.publishLoad()
	c.releaseGated()
	for !c.closed && c.sent < len(c.out) {
		if c.conn.Unsent() > 0 {
			return true
		}
		chunk := c.out[c.sent:min(len(c.out), c.sent+eventloop.SoftOutputLimit-1)]
		c.sent += len(chunk)
		c.conn.BorrowBuffer()
		c.conn.W.Raw(chunk)
		c.conn.Flush()
	}
	c.resetOutput()
	return false
}

// compact releases the memory of sent frames, in case the stream always has more to send.
func (c *outboundConn) compact() {
	if c.sent > maxRetainedOutput && c.sent > len(c.out)/2 {
		c.out = bulk.Append(nil, c.out[c.sent:])
		c.sent, c.midFrame = 0, true
	}
}

// keptOut is the largest buffer of frames that is kept between turns.
const maxRetainedOutput = 4 << 20

// frame adds a frame, on the loop.
func (c *outboundConn) writeFrame(k frameKind, id uint64, content []byte) {
	out, start := beginFrame(c.out, k, id)
	c.out = append(out, content...)
	c.endFrame(start)
}

// post posts a frame to the stream's loop, which owns content from then on. It may be called from any
// goroutine. It is false if the stream has ended, or is crammed.
func (c *outboundConn) post(k frameKind, id uint64, content []byte) bool {
	return c.enqueue(postedFrame{kind: k, id: id, content: content})
}

// crammed tells whether too much waits for a frame of this kind to be posted. What the loop has taken counts too, or it would pile up there. Only
// messages give way to one large frame, as a saga would fail for it. The caller holds s.mu.
func (c *outboundConn) postQueueFull(k frameKind) bool {
	limit := int64(maxPosted)
	if k != kindMessage {
		limit += MaxFrame
	}
	return c.postedBytes > maxPosted || int64(c.postedBytes)+c.unsentBytes.Load() > limit
}

func (c *outboundConn) enqueue(l postedFrame) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.postsClosed || c.postQueueFull(l.kind) {
		return false
	}
	c.posted = append(c.posted, l)
	c.postedBytes += len(l.content) + maxHeader
	if !c.flushScheduled {
		c.flushScheduled = true
		c.conn.PostLoop(c.writePosted)
	}
	return true
}

// collect removes and returns what was posted.
func (c *outboundConn) dequeueAll() []postedFrame {
	c.mu.Lock()
	defer c.mu.Unlock()
	posted := c.posted
	c.inFlight.Add(int64(len(posted)))
	c.unsentBytes.Add(int64(c.postedBytes))
	c.posted, c.postedBytes, c.flushScheduled = nil, 0, false
	return posted
}

func (c *outboundConn) writePosted() {
	if c.closed {
		return // Closed has handled what was posted
	}
	for _, l := range c.dequeueAll() {
		if l.handler == nil {
			c.writeFrame(l.kind, l.id, l.content)
			continue
		}
		out, start := c.beginRequest(l.kind, l.handler, l.ticket, l.generation)
		c.out = finishOrSplit(append(out, l.content...), start)
		c.markDirty()
	}
}

// Data implements netloop.Session: it handles the peer's replies and answers.
func (c *outboundConn) Data(in []byte) (consumed int) {
	defer func() {
		c.publishLoad()
		if p := recover(); p != nil {
			c.net.reportPanic(p)
			c.conn.Close()
		}
	}()
	if c.large.Active() && !c.checkError(c.large.deliver(c.conn, c.handleFrame)) {
		return 0
	}
	for !c.large.Active() && !c.conn.Closing() && !c.closeIfDrained() {
		f, n, err := parseFrame(in[consumed:], MaxFrame)
		if err == nil && n > 0 {
			err = c.handleFrame(&f)
		}
		if !c.checkError(err) {
			return consumed
		}
		if n == 0 {
			return consumed + c.large.start(c.conn, in[consumed:], MaxFrame)
		}
		consumed += n
	}
	return consumed
}

// passed closes the connection if there is an error.
func (c *outboundConn) checkError(err error) bool {
	if err == nil {
		return true
	}
	c.net.refuse(c.conn.Remote, err)
	c.conn.Close()
	return false
}

// goodbye is how long a peer that has left may take for its last answers.
const drainTimeout = time.Second

// retire makes the stream end when no request is in flight.
func (c *outboundConn) drain() {
	c.draining = true
	if !c.closeIfDrained() {
		time.AfterFunc(drainTimeout, func() { c.conn.Post(c.conn.Close) })
	}
}

// retired ends a stream that is retiring, if its time has come.
func (c *outboundConn) closeIfDrained() bool {
	if !c.draining || c.pending.len() > 0 {
		return false
	}
	c.mu.Lock()
	posted := len(c.posted) > 0
	c.mu.Unlock()
	if posted {
		return false
	}
	c.conn.Close()
	return true
}

func (c *outboundConn) handleFrame(f *frame) error {
	switch f.kind {
	case kindReply:
		q, ok := c.pending.remove(f.id)
		if !ok {
			return errFrame
		}
		q.handler.Replied(q.ticket, f.content)
	case kindRefused, kindDeferred:
		generation, request, ok := readUvarint(f.content, true)
		if !ok {
			return errFrame
		}
		q, ok := c.pending.remove(f.id)
		if !ok {
			return errFrame
		}
		if f.kind == kindDeferred {
			q.handler.Deferred(q.ticket, request)
			break
		}
		c.generation.CompareAndSwap(generation, generation+1)
		q.handler.Refused(q.ticket, request)
	case kindSagaResponse:
		return c.net.handleSagaResponse(f.content, c.loop)
	case kindPart:
		return c.parts.add(f, c.handleFrame)
	case kindPiggyback:
		return c.net.dispatch(c.to, f.content, nil)
	case kindQueryResponse:
		c.net.handleQueryResponse(c, f.id, f.content)
	default:
		return errFrame
	}
	return nil
}

// answered takes an answer of a participant, on a loop.
func (n *Network) handleSagaResponse(content []byte, on *Loop) error {
	a := &on.response
	err := wire.ParseSagaResponseInto(a, content, n.env.Slots.Shards())
	if err == nil {
		n.sagas.HandleResponseOn(on, a)
	}
	a.Out, a.Key = nil, nil
	return err
}

// Closed implements netloop.Session.
func (c *outboundConn) Closed() {
	c.closed = true
	c.large.Release()
	c.mu.Lock()
	c.postsClosed = true
	c.mu.Unlock()
	posted := c.dequeueAll()
	if c.loop.conns[c.to] == c {
		delete(c.loop.conns, c.to)
	}
	c.net.removeConn(c)
	if c.net.Piggybacker != nil && !c.draining {
		c.net.Piggybacker.InboundLost(c.to)
	}
	list := c.pending.drain()
	requests := c.retryableRequests(list)
	for _, q := range list {
		q.handler.Unknown(q.ticket, requests[q.id])
	}
	// What was not even sent is not taken back either: its client's later commands may
	// have gone over the next stream.
	for _, l := range posted {
		if l.handler != nil {
			l.handler.Unknown(l.ticket, nil)
		}
	}
}
