package peer

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
)

// messages keeps one-way messages in order. Each loop numbers its messages to a peer and sends them on one
// stream until that breaks. The peer drops a message that arrives after a later one, on a new stream.
type messageState struct {
	loops    atomic.Uint64 // how many loops were made
	mu       sync.Mutex
	fallback *Loop // sends for goroutines without a Loop, and for loops of single connections; guarded by mu

	receivedMu sync.Mutex
	received   map[topology.MemberNumber]*lanes

	onOpen func(to topology.MemberNumber)
}

// OnOpen calls f, on the stream's loop, whenever the first stream to a peer is up. It must be called before
// streams are opened.
func (n *Network) OnOpen(f func(to topology.MemberNumber)) {
	if prev := n.messages.onOpen; prev != nil {
		n.messages.onOpen = func(to topology.MemberNumber) {
			prev(to)
			f(to)
		}
		return
	}
	n.messages.onOpen = f
}

// laneBits is the size of the lane in a message's identity. A lane is a loop whose messages are numbered;
// lane 0 is that of messages.others.
const laneBits = 10

// way is the stream for a loop's messages to one peer.
type messageRoute struct {
	conn *outboundConn
	last uint64 // number of the last message
}

// Tell sends a message, which may be lost. The messages of one loop arrive in order and, on the loop's own
// stream, after the requests that it has forwarded before.
func (l *Loop) Send(to topology.MemberNumber, t Topic, content []byte) bool {
	if l.net.shared || l.lane == 0 {
		return l.net.Send(to, t, content)
	}
	return l.sendMessage(to, t, content, nil)
}

// Tell is Loop.Tell for goroutines without a Loop. Their messages arrive in order.
func (n *Network) Send(to topology.MemberNumber, t Topic, content []byte) bool {
	return n.SendParts(to, t, content, nil)
}

// TellOf is Tell for a message in two parts.
func (n *Network) SendParts(to topology.MemberNumber, t Topic, head, rest []byte) bool {
	n.messages.mu.Lock()
	defer n.messages.mu.Unlock()
	return n.messages.fallback.sendMessage(to, t, head, rest)
}

func (l *Loop) sendMessage(to topology.MemberNumber, t Topic, head, rest []byte) bool {
	w := l.routes[to]
	if w == nil {
		w = &messageRoute{}
		l.routes[to] = w
	}
	if w.conn == nil || w.conn.isClosed() {
		if w.conn = l.conns[to]; w.conn == nil {
			w.conn = l.net.pickConn(to, 0)
		}
	}
	s, id := w.conn, (w.last+1)<<laneBits|l.lane
	switch {
	case s == nil:
		return false
	case s.loop != l:
		if !s.post(kindMessage, id, slices.Concat([]byte{byte(t)}, head, rest)) {
			return false
		}
	case s.unsent() > maxPosted:
		return false // the peer is too slow
	default:
		out, start := beginFrame(s.out, kindMessage, id)
		s.out = append(append(append(out, byte(t)), head...), rest...)
		s.endFrame(start)
	}
	w.last++
	return true
}

// ended tells whether the stream has broken. It may be called from any goroutine.
func (c *outboundConn) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.postsClosed
}

// lanes are the numbers of the last messages from one process of a peer.
type lanes struct {
	incarnation uint64
	lane        [1 << laneBits]struct {
		mu   sync.Mutex // held while a message is handled
		last uint64
	}
}

// lanesOf returns the lanes of a peer's process for a stream that it has opened.
func (n *Network) lanesOf(h *hello) *lanes {
	n.messages.receivedMu.Lock()
	defer n.messages.receivedMu.Unlock()
	prev := n.messages.received[h.number]
	if prev == nil || prev.incarnation != h.incarnation {
		prev = &lanes{incarnation: h.incarnation}
		n.messages.received[h.number] = prev
	}
	return prev
}

// told handles a message, unless a later one of its lane has arrived before.
func (c *inboundConn) handleMessage(f *frame) error {
	l := &c.lanes.lane[f.id&(1<<laneBits-1)]
	l.mu.Lock()
	defer l.mu.Unlock()
	number := f.id >> laneBits
	if number <= l.last {
		return nil
	}
	l.last = number
	return c.net.dispatch(c.from, f.content, nil)
}
