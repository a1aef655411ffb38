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
// Bursts also let a request follow others on which it depends, without waiting for their replies. Such a request is
// marked as ordered, and is deferred too if an earlier one has been returned or is still waiting at its shard.
//
// These invariants keep a client's commands in order:
//  1. After a burst has reached burstWindow, none of its requests is executed.
//  2. An ordered request is executed only if all earlier requests of its burst on the connection have been executed.

const (
	// burstWindow is how many bytes of replies one node sends for one burst, not counting the reply that crosses the
	// limit.
	burstWindow = 8 << 20
	// burstTime is the execution time that counts as much as burstWindow bytes. It keeps a pipeline of slow requests
	// from occupying a shard or the connection without interruption.
	burstTime = 20 * time.Millisecond
	// minCountedReply is the size below which replies are not counted, so that a typical request needs no bookkeeping.
	// The forwarding node's limit on in-flight requests bounds the total size of such replies.
	minCountedReply = 8 << 10
	// An idle burst is forgotten after burstIdleTimeout. A burst with returned requests is kept for
	// deferredBurstTimeout, which is far longer than its remaining requests can be in flight on a live connection.
	burstIdleTimeout     = 10 * time.Second
	deferredBurstTimeout = 10 * time.Minute
	// maxBursts limits how many bursts a connection remembers only because a request was returned.
	maxBursts = 1 << 16
)

// burst tracks the latest burst of one client. Its methods accept a nil receiver, which means that the request belongs
// to no burst or that nothing has been counted for its burst yet.
type burst struct {
	number     uint64
	lastUsed   int64        // Unix milliseconds
	posted     int          // requests that are waiting at their shards, and retained calls
	returned   bool         // a request has been returned to the sender unexecuted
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
	// forgetfulUntil is the time, in Unix milliseconds, until which a burst that is not in byClient may nevertheless
	// have had a request returned.
	forgetfulUntil int64
}

// find returns the burst, or nil if nothing has been counted for it.
func (bs *bursts) find(id wire.Burst) *burst {
	if id.Number == 0 || len(bs.byClient) == 0 {
		return nil
	}
	b := bs.byClient[id.Client]
	if b != nil && b.number != id.Number { // A client starts a burst only after the previous one has been answered.
		delete(bs.byClient, id.Client)
		return nil
	}
	return b
}

// admit reports whether a request that has just arrived may be executed. Otherwise the caller must defer it.
func (bs *bursts) admit(r *wire.Request, now int64) bool {
	b := bs.find(r.Burst)
	earlierRan := (b == nil || !b.returned && b.posted == 0) && now >= bs.forgetfulUntil
	if b.withinWindow() && (!r.Ordered || earlierRan) {
		return true
	}
	bs.markReturned(r.Burst, now)
	return false
}

// markReturned records that a request of the burst has been returned unexecuted.
func (bs *bursts) markReturned(id wire.Burst, now int64) {
	if b := bs.track(id, now); b != nil {
		b.returned = true
	}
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
		} else if len(bs.byClient)%maxBursts == 0 {
			bs.forgetReturned(now)
		}
		b = &burst{number: id.Number}
		bs.byClient[id.Client] = b
	}
	b.lastUsed = now
	return b
}

// forgetReturned makes room in a full table by forgetting which bursts have had requests returned. The connection then
// defers all ordered requests for as long as it would have remembered those bursts, which costs round trips but keeps
// invariant 2.
func (bs *bursts) forgetReturned(now int64) {
	for client, b := range bs.byClient {
		if b.returned && b.posted == 0 && b.withinWindow() {
			delete(bs.byClient, client)
			bs.forgetfulUntil = now + deferredBurstTimeout.Milliseconds()
		}
	}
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
		allRan := b.withinWindow() && !b.returned
		if b.posted == 0 && (idle > deferredBurstTimeout || idle > burstIdleTimeout && allRan) {
			delete(bs.byClient, client)
		}
	}
}
