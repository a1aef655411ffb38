package sim

import (
	"cmp"

	"github.com/troupedb/troupe/coordinator/catalog"
)

// In addition to skew and drift, a machine's clocks may jump or freeze.

const (
	// maxClockJump is the largest jump of a wall clock in either direction, in milliseconds. It exceeds every retention
	// period.
	maxClockJump = 3600e3
	// maxDrift is the largest drift of a monotonic clock, in parts per thousand. It applies to worlds with the real
	// catalog and clock skew.
	maxDrift = 100
)

// clocks holds the injected errors of a node's wall and monotonic clocks.
type clocks struct {
	skew      int64 // offset of the wall clock, in milliseconds
	drift     int64 // how fast the monotonic clock runs ahead, in parts per thousand
	frozenFor int64 // total milliseconds for which the monotonic clock was frozen
}

// monotonic returns the node's monotonic time in milliseconds.
func (n *node) monotonic() int64 { return n.w.now + (n.w.now-startTime)*n.drift/1000 - n.frozenFor }

// clock returns the node's wall-clock time in Unix milliseconds.
func (p *process) clock() int64 { return p.w.now + p.node.skew }

// jumpClock sets the node's wall clock forward or back. Key expiry on its shards follows the jump, as it does in Redis.
func (n *node) jumpClock() {
	w := n.w
	offset := w.between(-maxClockJump, maxClockJump) >> w.rng.IntN(12)
	w.Stats.Jumps++
	w.trace("the clock of node %d jumps by %d ms", n.number, offset)
	n.skew += offset
}

// freeze stops the node along with all of its clocks, like a suspended virtual machine. When the node wakes, it
// believes that the rest of its lease is still valid, even if it has been failed over in the meantime. Until that lease
// expires it may serve stale reads (see backdate and mayBeStale), but no other anomaly is allowed.
func (n *node) freeze() {
	ms, p := n.w.between(50, maxPause), n.p
	n.w.Stats.Freezes++
	p.thawedAt = n.w.now + ms
	// The node must not learn of a failover immediately.
	n.isolatedUntil = p.thawedAt + n.w.rng.Int64N(catalog.LeaseDuration)
	// Schedule the clock adjustment first, so that it runs before the events that the pause has deferred.
	n.w.after(ms, func() {
		n.skew, n.frozenFor = n.skew-ms, n.frozenFor+ms
	})
	n.pause(ms)
}

// mayBeStale reports whether o is a read-only saga that completed shortly after its node woke from a freeze, possibly
// under a stale lease. Such a saga's reads from different nodes need not form a consistent snapshot.
func (o *op) mayBeStale() bool {
	p, m := o.proc, cmp.Or(o.batch, o).point
	return p.w.now < p.thawedAt+2*catalog.LeaseDuration && m != nil && !m.wrote && !o.waiting
}
