package peer

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
)

// messageState keeps one-way messages in order. Each loop numbers its messages to a peer and sends them over one
// connection until it breaks. Messages can arrive out of order after a reconnect, so the peer drops any message that is
// older than the last one received.
type messageState struct {
	loops    atomic.Uint64 // number of loops created
	mu       sync.Mutex
	fallback *Loop // used by goroutines without a Loop, and by the portable driver's loops; guarded by mu

	receivedMu sync.Mutex
	received   map[topology.MemberNumber]*lanes

	onOpen func(to topology.MemberNumber)
}

// OnOpen registers f to be called whenever a peer goes from having no connection to having one. f runs on that
// connection's loop. OnOpen must be called before any connections are opened.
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

// laneBits is the number of bits in a message ID that hold the lane. A lane is the message sequence of one loop; lane 0
// belongs to messageState.fallback.
const laneBits = 10

// messageRoute is the connection that a loop uses for its messages to one peer.
type messageRoute struct {
	conn *outboundConn
	last uint64 // sequence number of the last message
}

// Send sends a one-way message, and returns false if it could not be queued. Delivery is not guaranteed. Messages from
// one loop arrive in order. If the loop has its own connection to the peer, they also arrive after any requests that it
// forwarded earlier.
func (l *Loop) Send(to topology.MemberNumber, t Topic, content []byte) bool {
	if l.net.shared || l.lane == 0 {
		return l.net.Send(to, t, content)
	}
	return l.sendMessage(to, t, content, nil)
}

// Send sends a one-way message from any goroutine, and returns false if it could not be queued. Delivery is not
// guaranteed, but messages sent this way arrive in order.
func (n *Network) Send(to topology.MemberNumber, t Topic, content []byte) bool {
	return n.SendParts(to, t, content, nil)
}

// SendParts sends the concatenation of head and rest as one message; see Send.
func (n *Network) SendParts(to topology.MemberNumber, t Topic, head, rest []byte) bool {
	n.messages.mu.Lock()
	defer n.messages.mu.Unlock()
	return n.messages.fallback.sendMessage(to, t, head, rest)
}

func (l *Loop) sendMessage(to topology.MemberNumber, t Topic, head, rest []byte) bool {
	route := l.routes[to]
	if route == nil {
		route = &messageRoute{}
		l.routes[to] = route
	}
	if route.conn == nil || route.conn.isClosed() {
		if route.conn = l.conns[to]; route.conn == nil {
			route.conn = l.net.pickConn(to, 0)
		}
	}
	c, id := route.conn, (route.last+1)<<laneBits|l.lane
	switch {
	case c == nil:
		return false
	case c.loop != l:
		if !c.post(kindMessage, id, slices.Concat([]byte{byte(t)}, head, rest)) {
			return false
		}
	case c.unsent() > maxPosted:
		return false // the peer is too slow
	default:
		out, start := beginFrame(c.out, kindMessage, id)
		c.out = append(append(append(out, byte(t)), head...), rest...)
		c.endFrame(start)
	}
	route.last++
	return true
}

// isClosed reports whether the connection has closed. It may be called from any goroutine.
func (c *outboundConn) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.postsClosed
}

// lanes holds, for one incarnation of a peer, the sequence number of the last message received in each lane.
type lanes struct {
	incarnation uint64
	lane        [1 << laneBits]struct {
		mu   sync.Mutex // held while a message is handled
		last uint64
	}
}

// lanesOf returns the lanes of the incarnation that sent h.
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

// handleMessage dispatches a message, unless a later message in the same lane has already arrived.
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
