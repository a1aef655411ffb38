package peer

import (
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

// handleTxnMessage processes a message of the commit protocol, and sends an immediate response back on this connection.
func (c *inboundConn) handleTxnMessage(content []byte) error {
	response, err := c.net.handleTxnMessage(content, c.loop, c.now)
	if response != nil {
		out, start := beginFrame(c.conn.W.Buf, kindTxnMessage, 0)
		c.conn.W.Buf = response.Append(out)
		c.conn.AwaitCommit()
		c.endFrame(start)
	}
	return err
}
