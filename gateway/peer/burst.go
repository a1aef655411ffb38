package peer

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/wire"
)

// This file implements flow control for pipelines. A forwarding node cannot stop reading a shared peer connection just
// because one of its clients is slow, and it cannot know how large replies will be. The executing node therefore counts
// the reply bytes of each burst, which is a run of pipelined requests from one client (see wire.Burst). When the count
// reaches burstWindow, it defers the burst's remaining requests by returning them unexecuted. The forwarding node
// resends them as a new burst once its client has read the earlier replies.
//
// Invariant: after one request of a burst has been deferred, no other request of that burst is executed. This keeps a
// client's commands in order.

const (
	// burstWindow is how many bytes of replies one node sends for one burst, not counting the reply that crosses the
	// limit.
	burstWindow = 8 << 20
	// burstTime is the execution time that counts as much as burstWindow bytes. It applies to the requests that are too
	// slow to run inline, and keeps a pipeline of them from occupying a shard without interruption.
	burstTime = 50 * time.Millisecond
	// minCountedReply is the size below which replies are not counted, so that a typical request needs no bookkeeping.
	// The forwarding node's limit on in-flight requests bounds the total size of such replies.
	minCountedReply = 8 << 10
	// An idle burst is forgotten after burstIdleTimeout. A burst with deferred requests is kept for
	// deferredBurstTimeout, which is far longer than its remaining requests can be in flight on a live connection.
	burstIdleTimeout     = 10 * time.Second
	deferredBurstTimeout = 10 * time.Minute
)

// burst tracks the latest burst of one client. Its methods accept a nil receiver, which means that the request belongs
// to no burst or that nothing has been counted for its burst yet.
type burst struct {
	number     uint64
	lastUsed   int64        // Unix milliseconds
	posted     int          // requests that are waiting at their shards
	replyBytes atomic.Int64 // in bytes; updated by shards as well as by the event loop
}

// withinWindow reports whether the burst's requests may still be executed. Any goroutine may call it.
func (b *burst) withinWindow() bool { return b == nil || b.replyBytes.Load() < burstWindow }

// count adds a reply of n bytes. Any goroutine may call it.
func (b *burst) count(n int) {
	if b != nil {
		b.replyBytes.Add(int64(n))
	}
}

// countTime adds the execution time of a request. Any goroutine may call it.
func (b *burst) countTime(d time.Duration) { b.count(int(min(d, burstTime) * burstWindow / burstTime)) }

// bursts holds the bursts of one connection by client. It belongs to the connection's event loop.
type bursts struct {
	byClient  map[uint64]*burst
	lastSweep int64 // Unix milliseconds
}

// find returns the burst, or nil if nothing has been counted for it.
func (bs *bursts) find(id wire.Burst) *burst {
	if id.Number == 0 || len(bs.byClient) == 0 {
		return nil
	}
	if b := bs.byClient[id.Client]; b != nil && b.number == id.Number {
		return b
	}
	return nil
}

// track returns the burst with the given ID, and starts tracking it if necessary. It returns nil for a request that
// belongs to no burst. now is in Unix milliseconds.
func (bs *bursts) track(id wire.Burst, now int64) *burst {
	if id.Number == 0 {
		return nil
	}
	b := bs.find(id)
	if b == nil {
		if bs.byClient == nil {
			bs.byClient = map[uint64]*burst{}
		}
		b = &burst{number: id.Number} // A client starts a burst only after receiving all replies to the previous burst.
		bs.byClient[id.Client] = b
	}
	b.lastUsed = now
	return b
}

// count adds a reply of n bytes to its burst.
func (bs *bursts) count(id wire.Burst, n int, now int64) {
	if n >= minCountedReply {
		bs.track(id, now).count(n)
	}
}

// sweep forgets idle bursts.
func (bs *bursts) sweep(now int64) {
	if len(bs.byClient) == 0 || now-bs.lastSweep < burstIdleTimeout.Milliseconds() {
		return
	}
	bs.lastSweep = now
	for client, b := range bs.byClient {
		idle := time.Duration(now-b.lastUsed) * time.Millisecond
		if b.posted == 0 && (idle > deferredBurstTimeout || idle > burstIdleTimeout && b.withinWindow()) {
			delete(bs.byClient, client)
		}
	}
}
