package peer

import (
	"encoding/binary"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/netloop"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	// softStream is how many bytes may wait to be sent to a peer. While there are more, the loop forwards
	// no requests to it.
	softStream = 8 << 20
	// maxPosted is how many bytes of frames other goroutines may have posted to a stream.
	maxPosted = 64 << 20
)

// stream is a connection to a peer that this node has dialled. It is a
// netloop.Session.
type outboundConn struct {
	net  *Net
	loop *Loop
	to   directory.MemberNumber
	conn *netloop.Conn

	out   []byte // frames that the connection has not been given, from sent on
	sent  int
	gated changelog.OutputQueue
	wakes bool // the log will call when more is safe
	torn  bool // out begins within a frame
	flown flown

	dirty      bool // is in loop.dirty
	asked      requestRing
	generation atomic.Uint64 // of requests, see barrier
	closed     bool
	large      largeFrame
	parts      parts
	since      int64 // Unix milliseconds
	retiring   bool  // it ends when no request is in flight

	// For other goroutines: asked.len() and the unsent bytes of out as of the loop's last announce, and
	// what it has collected since.
	open, waiting atomic.Int64

	mu     sync.Mutex
	posted []message // by other goroutines
	bytes  int       // of posted
	called bool      // the loop will run takePosted
	over   bool
}

// message is a frame that another goroutine has posted to the stream's loop.
type message struct {
	kind       kind
	id         uint64
	content    []byte
	asker      Asker // of a request, which gets its identity on the loop
	ticket     uint64
	generation uint64
}

// full tells whether the peer is too slow to get more requests.
func (s *outboundConn) full() bool {
	return s.unsent() > softStream || s.asked.len() >= maxAsked
}

// unsent returns how many bytes wait for the socket.
func (s *outboundConn) unsent() int {
	return len(s.out) - s.sent + s.gated.Len() + int(s.conn.Unsent())
}

// behind is full for other goroutines.
func (s *outboundConn) behind() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.bytes+int(s.waiting.Load()+s.conn.Unsent()) > softStream || len(s.posted)+int(s.open.Load()) >= maxAsked
}

// announce updates what other goroutines know of the stream.
func (s *outboundConn) announce() {
	s.open.Store(int64(s.asked.len()))
	s.waiting.Store(int64(len(s.out) - s.sent + s.gated.Len()))
}

// ask begins the frame of a request or a call.
func (s *outboundConn) beginRequest(k kind, asker Asker, ticket, generation uint64) (out []byte, start int) {
	out, start = begin(s.out, k, s.asked.add(asker, ticket))
	return binary.AppendUvarint(out, generation), start
}

// markDirty makes the loop send s.out at the end of the turn.
func (s *outboundConn) markDirty() {
	if !s.dirty {
		s.dirty = true
		s.loop.dirty = append(s.loop.dirty, s)
	}
}

// send hands frames to the socket, as far as it takes them. It tells whether there
// are more, which are not copied to the connection before it is rid of what it has: that
// is less than netloop.SoftOutput always, else it would not read. Two nodes that do not read what the other answers because that does
// not read what they ask would wait for ever.
func (s *outboundConn) send() (more bool) {
	defer s.announce()
	s.letGo()
	for !s.closed && s.sent < len(s.out) {
		if s.conn.Unsent() > 0 {
			return true
		}
		some := s.out[s.sent:min(len(s.out), s.sent+netloop.SoftOutput-1)]
		s.sent += len(some)
		s.conn.BorrowBuffer()
		s.conn.W.Raw(some)
		s.conn.Flush()
	}
	s.renew()
	return false
}

// compact releases the memory of sent frames, in case the stream always has more to send.
func (s *outboundConn) compact() {
	if s.sent > keptOut && s.sent > len(s.out)/2 {
		s.out = bulk.Append(nil, s.out[s.sent:])
		s.sent, s.torn = 0, true
	}
}

// keptOut is the largest buffer of frames that is kept between turns.
const keptOut = 4 << 20

// frame adds a frame, on the loop.
func (s *outboundConn) frame(k kind, id uint64, content []byte) {
	out, start := begin(s.out, k, id)
	s.out = append(out, content...)
	s.finish(start)
}

// post posts a frame to the stream's loop, which owns content from then on. It may be called from any
// goroutine. It is false if the stream has ended, or is crammed.
func (s *outboundConn) post(k kind, id uint64, content []byte) bool {
	return s.leave(message{kind: k, id: id, content: content})
}

// crammed tells whether too much waits for a frame of this kind to be posted. What the loop has taken counts too, or it would pile up there. Only
// messages give way to one large frame, as a saga would fail for it. The caller holds s.mu.
func (s *outboundConn) crammed(k kind) bool {
	most := int64(maxPosted)
	if k != kindTell {
		most += MaxFrame
	}
	return s.bytes > maxPosted || int64(s.bytes)+s.waiting.Load() > most
}

func (s *outboundConn) leave(l message) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.over || s.crammed(l.kind) {
		return false
	}
	s.posted = append(s.posted, l)
	s.bytes += len(l.content) + maxHead
	if !s.called {
		s.called = true
		s.conn.PostLoop(s.takePosted)
	}
	return true
}

// collect removes and returns what was posted.
func (s *outboundConn) collect() []message {
	s.mu.Lock()
	defer s.mu.Unlock()
	posted := s.posted
	s.open.Add(int64(len(posted)))
	s.waiting.Add(int64(s.bytes))
	s.posted, s.bytes, s.called = nil, 0, false
	return posted
}

func (s *outboundConn) takePosted() {
	if s.closed {
		return // Closed has handled what was posted
	}
	for _, l := range s.collect() {
		if l.asker == nil {
			s.frame(l.kind, l.id, l.content)
			continue
		}
		out, start := s.beginRequest(l.kind, l.asker, l.ticket, l.generation)
		s.out = seal(append(out, l.content...), start)
		s.markDirty()
	}
}

// Data implements netloop.Session: it handles the peer's replies and answers.
func (s *outboundConn) Data(in []byte) (consumed int) {
	defer func() {
		s.announce()
		if p := recover(); p != nil {
			s.net.recovered(p)
			s.conn.Close()
		}
	}()
	if s.large.Active() && !s.passed(s.large.take(s.conn, s.take)) {
		return 0
	}
	for !s.large.Active() && !s.conn.Closing() && !s.retired() {
		f, n, err := next(in[consumed:], MaxFrame)
		if err == nil && n > 0 {
			err = s.take(&f)
		}
		if !s.passed(err) {
			return consumed
		}
		if n == 0 {
			return consumed + s.large.lift(s.conn, in[consumed:], MaxFrame)
		}
		consumed += n
	}
	return consumed
}

// passed closes the connection if there is an error.
func (s *outboundConn) passed(err error) bool {
	if err == nil {
		return true
	}
	s.net.refuse(s.conn.Remote, err)
	s.conn.Close()
	return false
}

// goodbye is how long a peer that has left may take for its last answers.
const goodbye = time.Second

// retire makes the stream end when no request is in flight.
func (s *outboundConn) retire() {
	s.retiring = true
	if !s.retired() {
		time.AfterFunc(goodbye, func() { s.conn.Post(s.conn.Close) })
	}
}

// retired ends a stream that is retiring, if its time has come.
func (s *outboundConn) retired() bool {
	if !s.retiring || s.asked.len() > 0 {
		return false
	}
	s.mu.Lock()
	posted := len(s.posted) > 0
	s.mu.Unlock()
	if posted {
		return false
	}
	s.conn.Close()
	return true
}

func (s *outboundConn) take(f *frame) error {
	switch f.kind {
	case kindReply:
		q, ok := s.asked.take(f.id)
		if !ok {
			return errFrame
		}
		q.asker.Replied(q.ticket, f.content)
	case kindRefused, kindDeferred:
		generation, request, ok := takeUint(f.content, true)
		if !ok {
			return errFrame
		}
		q, ok := s.asked.take(f.id)
		if !ok {
			return errFrame
		}
		if f.kind == kindDeferred {
			q.asker.Deferred(q.ticket, request)
			break
		}
		s.generation.CompareAndSwap(generation, generation+1)
		q.asker.Refused(q.ticket, request)
	case kindSagaResponse:
		return s.net.handleSagaResponse(f.content, s.loop)
	case kindPart:
		return s.parts.add(f, s.take)
	case kindRider:
		return s.net.hear(s.to, f.content, nil)
	case kindTold:
		s.net.told(s, f.id, f.content)
	default:
		return errFrame
	}
	return nil
}

// answered takes an answer of a participant, on a loop.
func (n *Net) handleSagaResponse(content []byte, on *Loop) error {
	a := &on.response
	err := wire.ParseSagaResponseInto(a, content, n.env.Slots.Shards())
	if err == nil {
		n.sagas.TakeOn(on, a)
	}
	a.Out, a.Key = nil, nil
	return err
}

// Closed implements netloop.Session.
func (s *outboundConn) Closed() {
	s.closed = true
	s.large.Drop()
	s.mu.Lock()
	s.over = true
	s.mu.Unlock()
	posted := s.collect()
	if s.loop.conns[s.to] == s {
		delete(s.loop.conns, s.to)
	}
	s.net.broken(s)
	if s.net.Riders != nil && !s.retiring {
		s.net.Riders.Missed(s.to)
	}
	list := s.asked.all()
	requests := s.again(list)
	for _, q := range list {
		q.asker.Unknown(q.ticket, requests[q.id])
	}
	// What was not even sent is not taken back either: its client's later commands may
	// have gone over the next stream.
	for _, l := range posted {
		if l.asker != nil {
			l.asker.Unknown(l.ticket, nil)
		}
	}
}
