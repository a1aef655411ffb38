package peer

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/wire"
)

// CombinedRead refers to a forwarded read that more clients can join until it is sent. The zero value cannot be joined.
type CombinedRead struct {
	conn       *outboundConn
	flushes    uint64 // conn.flushes when the request was queued
	generation uint64 // the request's generation; see barrier
	end        int    // the end of the request in conn.out
}

// CanCombine reports whether the loop queues its requests to a peer until the end of the iteration. Otherwise another
// goroutine may send a request at any moment.
func (l *Loop) CanCombine(to topology.MemberNumber) bool { return l.conns[to] != nil }

// ForwardCombined is like Forward for a short read whose Readers is 1. CanCombine must be true. The handler's ticket
// is 0.
func (l *Loop) ForwardCombined(to topology.MemberNumber, r *wire.Request, handler ReplyHandler) (CombinedRead, bool) {
	if !l.sendRequest(kindRequest, to, r, nil, handler, 0) {
		return CombinedRead{}, false
	}
	c := l.conns[to]
	return CombinedRead{c, c.flushes, c.generation.Load(), len(c.out)}, true
}

// Joinable reports whether the request is still waiting for the end of the iteration, and belongs to the connection's
// current generation. A request of an older generation could be refused while a new reader's later commands are not.
func (r CombinedRead) Joinable() bool {
	return r.conn != nil && r.conn.flushes == r.flushes && r.conn.generation.Load() == r.generation && !r.conn.closed
}

// SetReaders changes the request's wire.Request.Readers. Joinable must be true.
func (r CombinedRead) SetReaders(n uint16) { wire.SetReaders(r.conn.out[:r.end], n) }
