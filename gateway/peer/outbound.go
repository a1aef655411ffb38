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
	// softUnsentLimit is the amount of unsent output, in bytes, above which a loop stops forwarding requests to a peer.
	softUnsentLimit = 8 << 20
	// maxPosted is how many bytes of frames other goroutines may have queued on a connection.
	maxPosted = 64 << 20
)

// outboundConn is a connection that this node has dialed to a peer. It implements eventloop.Session.
type outboundConn struct {
	net   *Network
	loop  *Loop
	to    topology.MemberNumber
	conn  *eventloop.Conn
	fence *Fence

	out         []byte // encoded frames, in memory that nothing else refers to; out[sent:] is still to be sent
	sent        int
	gated       changelog.OutputQueue // frames waiting for a commit; see endFrame
	watchingLog bool                  // the log will call back when the commit position advances
	midFrame    bool                  // out starts in the middle of a frame
	history     sentFrames
	flushes     uint64 // the number of calls to flush; see CombinedRead

	dirty      bool // the connection is in loop.dirty
	pending    requestTable
	generation atomic.Uint64 // stamped on requests; see barrier
	closed     bool
	large      largeFrame
	parts      partBuffer
	since      int64 // Unix milliseconds
	draining   bool  // close once no requests are in flight

	// inFlight and unsentBytes are load estimates for other goroutines to read. They hold the values from the last
	// publishLoad, plus the frames dequeued since.
	inFlight, unsentBytes atomic.Int64
	checkPosted           atomic.Bool // see postReachabilityCheck

	mu             sync.Mutex
	posted         []postedFrame // frames queued by other goroutines
	postedBytes    int           // total size of posted
	flushScheduled bool          // a call to writePosted is scheduled
	postsClosed    bool
}

// postedFrame is a frame that another goroutine has queued for the connection's loop.
type postedFrame struct {
	kind       frameKind
	id         uint64
	content    []byte
	handler    ReplyHandler // set for a request, whose ID is assigned on the loop
	ticket     uint64
	generation uint64
}

// full reports whether the peer is too far behind to accept more requests.
func (c *outboundConn) full() bool {
	return c.unsent() > softUnsentLimit || c.pending.len() >= maxInFlight
}

// unsent returns the number of bytes waiting to be written to the socket.
func (c *outboundConn) unsent() int {
	return len(c.out) - c.sent + c.gated.Len() + int(c.conn.Unsent())
}

// congested reports whether the peer is too far behind to accept more requests. Unlike full, it uses estimates and may
// be called from any goroutine.
func (c *outboundConn) congested() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.postedBytes+int(c.unsentBytes.Load()+c.conn.Unsent()) > softUnsentLimit ||
		len(c.posted)+int(c.inFlight.Load()) >= maxInFlight
}

// publishLoad updates the estimates that other goroutines read.
func (c *outboundConn) publishLoad() {
	c.inFlight.Store(int64(c.pending.len()))
	c.unsentBytes.Store(int64(len(c.out) - c.sent + c.gated.Len()))
}

// beginRequest registers a request or call and appends the start of its frame.
func (c *outboundConn) beginRequest(
	k frameKind, handler ReplyHandler, ticket, generation uint64,
) (out []byte, start int) {
	out, start = beginFrame(c.out, k, c.pending.add(handler, ticket))
	return binary.AppendUvarint(out, generation), start
}

// markDirty schedules the connection to be flushed at the end of the iteration.
func (c *outboundConn) markDirty() {
	if !c.dirty {
		c.dirty = true
		c.loop.dirty = append(c.loop.dirty, c)
	}
}

// flush writes as many frames as the socket accepts, and reports whether more remain.
//
// It passes output to the event loop only when the previous output has been sent, and always less than
// eventloop.SoftOutputLimit at a time. At that limit the loop would stop reading replies, and two nodes could deadlock,
// each waiting for the other to read.
func (c *outboundConn) flush() (hasMore bool) {
	defer c.publishLoad()
	c.flushes++
	c.releaseGated()
	for !c.closed && c.sent < len(c.out) {
		if c.conn.Unsent() > 0 {
			return true
		}
		chunk := c.out[c.sent:min(len(c.out), c.sent+eventloop.SoftOutputLimit-1)]
		c.sent += len(chunk)
		c.conn.Send(chunk)
	}
	c.resetOutput()
	return false
}

// compact frees the memory of sent frames, for connections whose output buffer never drains completely.
func (c *outboundConn) compact() {
	if c.sent > maxRetainedOutput && c.sent > len(c.out)/2 {
		rest := bulk.AppendPooled(nil, c.out[c.sent:])
		bulk.Put(c.out)
		c.out, c.sent, c.midFrame = rest, 0, true
	}
}

// maxRetainedOutput is the largest output buffer that is kept between iterations.
const maxRetainedOutput = 4 << 20

// writeFrame appends a complete frame to the output. It must be called on the connection's loop.
func (c *outboundConn) writeFrame(k frameKind, id uint64, content []byte) {
	out, start := beginFrame(c.out, k, id)
	c.out = bulk.Append(out, content)
	if k == kindOffer || k == kindInterrupt || k == kindQuery && c.net.isUngated(content) {
		c.endUngatedFrame(start)
		return
	}
	c.endFrame(start)
}

// post queues a frame for the connection's loop, which takes ownership of content. It may be called from any goroutine,
// and returns false if the connection is closed or its queue is full.
func (c *outboundConn) post(k frameKind, id uint64, content []byte) bool {
	return c.enqueue(postedFrame{kind: k, id: id, content: content})
}

// postQueueFull reports whether a frame of kind k must be rejected because too much output is waiting. The total
// includes output that the loop has already dequeued, which could otherwise grow without bound. Frames other than
// one-way messages get an extra MaxFrame of allowance, so that a single large frame does not make a saga fail. The
// caller must hold c.mu.
func (c *outboundConn) postQueueFull(k frameKind) bool {
	limit := int64(maxPosted)
	if k != kindMessage {
		limit += MaxFrame
	}
	return c.postedBytes > maxPosted || int64(c.postedBytes)+c.unsentBytes.Load() > limit
}

func (c *outboundConn) enqueue(f postedFrame) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.postsClosed || c.postQueueFull(f.kind) {
		return false
	}
	c.posted = append(c.posted, f)
	c.postedBytes += len(f.content) + maxHeader
	if !c.flushScheduled {
		c.flushScheduled = true
		c.conn.PostLoop(c.writePosted)
	}
	return true
}

// dequeueAll removes and returns the posted frames.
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
		return // Closed has already handled the posted frames
	}
	for _, f := range c.dequeueAll() {
		if f.handler == nil {
			c.writeFrame(f.kind, f.id, f.content)
			continue
		}
		out, start := c.beginRequest(f.kind, f.handler, f.ticket, f.generation)
		c.out = finishOrSplit(bulk.Append(out, f.content), start)
		c.markDirty()
	}
}

// Data implements eventloop.Session. It handles the peer's replies and responses.
func (c *outboundConn) Data(in []byte) (consumed int) {
	defer func() {
		c.publishLoad()
		if p := recover(); p != nil {
			c.net.reportPanic(p)
			c.conn.Close()
		}
	}()
	consumed, err := c.large.resume(c.conn, in, c.handleFrame)
	if !c.okOrClose(err) {
		return 0
	}
	for !c.large.Active() && !c.conn.Closing() && !c.closeIfDrained() {
		f, n, err := parseFrame(in[consumed:], MaxFrame)
		if err == nil && n > 0 {
			err = c.handleFrame(&f)
		}
		if !c.okOrClose(err) {
			return consumed
		}
		if n == 0 {
			return consumed + c.large.start(c.conn, c.net, in[consumed:], MaxFrame)
		}
		consumed += n
	}
	return consumed
}

// okOrClose returns true if err is nil. Otherwise it records the error and closes the connection.
func (c *outboundConn) okOrClose(err error) bool {
	if err == nil {
		return true
	}
	c.net.recordRefusal(c.conn.Remote, err)
	c.conn.Close()
	return false
}

// drainTimeout is how long to wait for in-flight replies from a peer that has left the cluster.
const drainTimeout = time.Second

// drain closes the connection once no requests are in flight, or after drainTimeout.
func (c *outboundConn) drain() {
	c.draining = true
	if !c.closeIfDrained() {
		time.AfterFunc(drainTimeout, func() { c.conn.Post(c.conn.Close) })
	}
}

// closeIfDrained closes a draining connection that has no requests in flight, and reports whether it did.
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
		// Only the first refusal of a generation starts a new one; see barrier.
		c.generation.CompareAndSwap(generation, generation+1)
		q.handler.Refused(q.ticket, request)
	case kindBlocked:
		return c.handleBlocked(f)
	case kindSagaResponse:
		return c.net.handleSagaResponse(f.content, c.loop)
	case kindTxnMessage:
		_, err := c.net.handleTxnMessage(f.content, c.loop, c.net.Clock.Now().UnixMilli())
		return err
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

// handleSagaResponse decodes and delivers a node's response to a saga request. It runs on an event loop.
func (n *Network) handleSagaResponse(content []byte, loop *Loop) error {
	resp := &loop.response
	err := wire.ParseSagaResponseInto(resp, content, n.Shards.Len())
	if err == nil {
		if bulk.IsHuge(resp.Out) { // The saga keeps such replies instead of copying them.
			resp.Out = bulk.Append(nil, resp.Out)
		}
		n.sagas.HandleResponseOn(loop, resp)
	}
	resp.Out, resp.Key = nil, nil
	return err
}

// Closed implements eventloop.Session.
func (c *outboundConn) Closed() {
	c.closed = true
	c.large.close()
	c.mu.Lock()
	c.postsClosed = true
	c.mu.Unlock()
	posted := c.dequeueAll()
	if c.loop.conns[c.to] == c {
		delete(c.loop.conns, c.to)
	}
	c.net.removeConn(c)
	if c.net.hooks.Piggybacker != nil && !c.draining {
		// Piggybacked messages travel with replies, so an outbound connection carries the inbound ones.
		c.net.hooks.Piggybacker.InboundLost(c.to)
	}
	unanswered := c.pending.drain()
	requests := c.retryableRequests(unanswered)
	for _, q := range unanswered {
		q.handler.Unknown(q.ticket, requests[q.id], c.fence)
	}
	// Even requests that were never sent cannot be retried, because their client's later commands may already have been
	// sent over a new connection.
	for _, f := range posted {
		if f.handler != nil {
			f.handler.Unknown(f.ticket, nil, c.fence)
		}
	}
}
