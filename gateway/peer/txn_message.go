package peer

import (
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/txn"
)

// SendMessage implements coordinator.Peers.
func (n *Network) SendMessage(to topology.MemberNumber, m *txn.Message) bool {
	return n.send(to, uint64(m.Home.Shard), kindTxnMessage, m.Append(nil))
}

// SendTxnMessage is like SendSagaRequest, for a message of the commit protocol.
func (l *Loop) SendTxnMessage(to topology.MemberNumber, m *txn.Message) bool {
	c := l.connTo(to)
	switch {
	case c == nil:
		return false
	case c.loop != l:
		return c.post(kindTxnMessage, 0, m.Append(nil))
	case c.full():
		return false
	}
	out, start := beginFrame(c.out, kindTxnMessage, 0)
	c.out = m.Append(out)
	c.endFrame(start)
	return true
}

// handleTxnMessage decodes and processes a message of the commit protocol on an event loop. It returns the immediate
// response, if there is one, which is valid until the loop's next message.
func (n *Network) handleTxnMessage(content []byte, loop *Loop, now int64) (response *txn.Message, err error) {
	m := &loop.txnMessage
	if err := m.Parse(content, topology.MaxShards); err != nil || !n.sagas.HandleMessage(m, now) {
		return nil, err
	}
	return m, nil
}

// handleTxnMessage processes a message of the commit protocol. An immediate response, which is always an Ack, goes back
// on this connection.
func (c *inboundConn) handleTxnMessage(content []byte) error {
	ack, err := c.net.handleTxnMessage(content, c.loop, c.now)
	if ack != nil {
		c.delayAck(ack)
	}
	return err
}

const (
	// maxAckDelay is how long an Ack waits for a saga response with which it can share a packet and a flush of the log.
	// It is shorter than TCP's delayed acknowledgment, which takes 40 ms on Linux, so that an Ack that is sent alone
	// still carries TCP's acknowledgment of the Commit. It is also well below the time after which a home repeats a
	// Commit.
	maxAckDelay = 30 * time.Millisecond
	// maxDelayedAckBytes is the size at which the delayed Acks are sent without waiting any longer.
	maxDelayedAckBytes = 4 << 10
)

// delayedAcks holds the Acks that a connection has yet to send. No lock and no client waits for an Ack, because it only
// lets the home forget a decision. If it is lost, the home repeats its Commit.
type delayedAcks struct {
	frames []byte
	timer  *time.Timer // runs while frames is not empty; nil before the first Ack
}

// discard forgets the Acks.
func (a *delayedAcks) discard() {
	if len(a.frames) > 0 {
		a.frames = a.frames[:0]
		a.timer.Stop()
	}
}

// delayAck sends an Ack with the connection's next saga response, or after maxAckDelay.
func (c *inboundConn) delayAck(ack *txn.Message) {
	a := &c.acks
	switch {
	case a.timer == nil:
		a.timer = time.AfterFunc(maxAckDelay, func() { c.conn.Post(c.sendAcks) })
	case len(a.frames) == 0:
		a.timer.Reset(maxAckDelay)
	}
	out, start := beginFrame(a.frames, kindTxnMessage, 0)
	if a.frames = finishOrSplit(ack.Append(out), start); len(a.frames) >= maxDelayedAckBytes {
		c.sendAcks()
	}
}

// sendAcks passes the delayed Acks to the output gate, which holds them until the changes that they acknowledge have
// reached the commit position (I7).
func (c *inboundConn) sendAcks() {
	if len(c.acks.frames) == 0 {
		return
	}
	start := len(c.conn.W.Buf)
	c.conn.W.Buf = append(c.conn.W.Buf, c.acks.frames...)
	c.conn.AwaitCommit()
	c.conn.EndFrame(start)
	c.acks.discard()
}
