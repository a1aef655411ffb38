package peer

import (
	"encoding/binary"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// RequestKeyCounts asks another node for its key counts. The request is never refused, and the handler should decode
// the reply with ParseKeyCounts. RequestKeyCounts returns false, and sends nothing, if the loop has no connection of
// its own to that node or the connection's send buffer is full.
func (l *Loop) RequestKeyCounts(to topology.MemberNumber, handler ReplyHandler, ticket uint64) bool {
	c := l.conns[to]
	if c == nil || c.loop != l || c.full() {
		return false
	}
	out, start := c.beginRequest(kindKeyCounts, handler, ticket, c.generation.Load())
	c.out = out
	finishFrame(c.out, start)
	c.markDirty()
	return true
}

// handleKeyCounts replies with the topology epoch and the node's key counts. The reply is empty if the counts cannot be
// read right now.
func (c *inboundConn) handleKeyCounts(f *frame) {
	out, start := beginFrame(c.conn.W.Buf, kindReply, f.id)
	epoch := c.net.Shards.Topology.Load().Epoch
	if v, ok := c.net.Shards.Keys.Snapshot(); ok && !c.fenced {
		c.net.Log.ConfirmRead()
		out = binary.AppendUvarint(out, epoch)
		out = binary.AppendUvarint(out, uint64(v.Open))
		out = binary.AppendUvarint(out, v.Changes)
		for _, n := range v.Keys {
			out = binary.AppendUvarint(out, uint64(n))
		}
	}
	c.conn.W.Buf = out
	c.conn.AwaitCommit()
	c.endFrame(start)
}

// ParseKeyCounts decodes a reply to RequestKeyCounts. ok is false if the node could not provide its counts.
func ParseKeyCounts(b []byte) (v engine.KeyCounts, epoch uint64, ok bool) {
	next := func() (n uint64) {
		size := 0
		if n, size = binary.Uvarint(b); size <= 0 {
			ok = false
			return 0
		}
		b = b[size:]
		return n
	}
	ok = true
	epoch, v.Open, v.Changes = next(), int64(next()), next()
	for db := range v.Keys {
		v.Keys[db] = int64(next())
	}
	return v, epoch, ok && len(b) == 0
}
