package peer

import (
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
)

// messageState keeps one-way messages in order. A node numbers its messages to a peer and sends them over one
// connection until it breaks. Messages can arrive out of order after a reconnect, so the peer drops any message that is
// older than the last one received.
type messageState struct {
	mu       sync.Mutex
	routes   map[topology.MemberNumber]messageRoute
	received map[topology.MemberNumber]*messageSequence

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

// messageRoute is the connection that carries the messages to one peer.
type messageRoute struct {
	conn *outboundConn
	last uint64 // sequence number of the last message
}

// Send sends a one-way message from any goroutine, and returns false if it could not be queued. Delivery is not
// guaranteed, but messages arrive in order.
func (n *Network) Send(to topology.MemberNumber, t Topic, content []byte) bool {
	return n.SendParts(to, t, content, nil)
}

// SendParts sends the concatenation of head and rest as one message; see Send.
func (n *Network) SendParts(to topology.MemberNumber, t Topic, head, rest []byte) bool {
	n.messages.mu.Lock()
	defer n.messages.mu.Unlock()
	route := n.messages.routes[to]
	if route.conn == nil || route.conn.isClosed() {
		route.conn = n.pickConn(to, 0)
	}
	route.last++
	n.messages.routes[to] = route
	return route.conn != nil && route.conn.post(kindMessage, route.last, slices.Concat([]byte{byte(t)}, head, rest))
}

// isClosed reports whether the connection has closed. It may be called from any goroutine.
func (c *outboundConn) isClosed() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.postsClosed
}

// messageSequence holds the sequence number of the last message received from one incarnation of a peer.
type messageSequence struct {
	incarnation uint64
	mu          sync.Mutex // held while a message is handled
	last        uint64
}

// sequenceOf returns the message sequence of the incarnation that sent h.
func (n *Network) sequenceOf(h *hello) *messageSequence {
	n.messages.mu.Lock()
	defer n.messages.mu.Unlock()
	s := n.messages.received[h.number]
	if s == nil || s.incarnation != h.incarnation {
		s = &messageSequence{incarnation: h.incarnation}
		n.messages.received[h.number] = s
	}
	return s
}

// handleMessage dispatches a message, unless a later one has already arrived.
func (c *inboundConn) handleMessage(f *frame) error {
	c.messages.mu.Lock()
	defer c.messages.mu.Unlock()
	if f.id <= c.messages.last {
		return nil
	}
	c.messages.last = f.id
	return c.net.dispatch(c.from, f.content, nil)
}
