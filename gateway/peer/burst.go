package peer

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/shard/wire"
)

// Flow control for pipelines. A gateway cannot stop reading a shared connection because one of its clients is slow, and
// it cannot know how large replies will be. So the node that executes the requests counts the reply bytes of each burst
// (see wire.Burst). When they reach burstWindow, it defers the burst's remaining requests: it returns them unexecuted,
// and the gateway sends them again as a new burst once its client has read the earlier replies.
//
// Invariant: after one request of a burst has been deferred, no other request of that burst is executed. This keeps a
// client's commands in order.

const (
	// burstWindow is how many bytes of replies one node sends for one burst, not counting the reply that crosses the
	// limit.
	burstWindow = 8 << 20
	// minCountedReply is the size below which replies are not counted, which keeps the usual request free of any
	// bookkeeping. The gateway's limit on requests in flight bounds the sum of such replies.
	minCountedReply = 8 << 10
	// An idle burst is forgotten after burstIdleTimeout. A burst with deferred requests is kept for
	// deferredBurstTimeout, which is far longer than its other requests can be in transit on a live connection.
	burstIdleTimeout     = 10 * time.Second
	deferredBurstTimeout = 10 * time.Minute
)

// burst is the latest burst of one client. Its methods accept a nil receiver, which stands for a request outside of any
// burst, or in one that has not needed counting yet.
type burst struct {
	number  uint64
	touched int64        // Unix milliseconds
	posted  int          // requests that are waiting at their shards
	replied atomic.Int64 // in bytes; updated by shards as well as by the event loop
}

// withinWindow reports whether the burst's requests may still be executed. Any goroutine may call it.
func (b *burst) withinWindow() bool { return b == nil || b.replied.Load() < burstWindow }

// count adds a reply of n bytes. Any goroutine may call it.
func (b *burst) count(n int) {
	if b != nil {
		b.replied.Add(int64(n))
	}
}

// bursts holds the bursts of one connection by client. It belongs to the connection's event loop.
type bursts struct {
	byClient map[uint64]*burst
	swept    int64 // Unix milliseconds
}

// find returns the burst, or nil if nothing has been counted for it.
func (t *bursts) find(id wire.Burst) *burst {
	if id.Number == 0 || len(t.byClient) == 0 {
		return nil
	}
	if b := t.byClient[id.Client]; b != nil && b.number == id.Number {
		return b
	}
	return nil
}

// track is like find, but starts counting if necessary. now is in Unix milliseconds.
func (t *bursts) track(id wire.Burst, now int64) *burst {
	if id.Number == 0 {
		return nil
	}
	b := t.find(id)
	if b == nil {
		if t.byClient == nil {
			t.byClient = map[uint64]*burst{}
		}
		b = &burst{number: id.Number} // a client only starts a burst when its previous one has been fully answered
		t.byClient[id.Client] = b
	}
	b.touched = now
	return b
}

// count adds a reply of n bytes to its burst.
func (t *bursts) count(id wire.Burst, n int, now int64) {
	if n >= minCountedReply {
		t.track(id, now).count(n)
	}
}

// sweep forgets idle bursts.
func (t *bursts) sweep(now int64) {
	if len(t.byClient) == 0 || now-t.swept < burstIdleTimeout.Milliseconds() {
		return
	}
	t.swept = now
	for client, b := range t.byClient {
		idle := time.Duration(now-b.touched) * time.Millisecond
		if b.posted == 0 && (idle > deferredBurstTimeout || idle > burstIdleTimeout && b.withinWindow()) {
			delete(t.byClient, client)
		}
	}
}
