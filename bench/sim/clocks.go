package sim

import (
	"cmp"

	"github.com/troupedb/troupe/coordinator/catalog"
)

// Besides being off, and too fast or too slow, a machine's clocks may jump or stand still.

const (
	// jumpMost is by how many milliseconds a wall clock is set at most, forth or back: more than anything is remembered.
	maxClockJump = 3600e3
	// maxHaste is by how many thousandths monotonic clocks are too fast, or too slow, in whole worlds whose clocks are off.
	maxDrift = 100
)

// clocks are those of a node.
type clocks struct {
	skew      int64 // of its wall clock
	drift     int64 // by how many thousandths its monotonic clock is too fast
	frozenFor int64 // how long that has stood still
}

// monotonic is the clock by which the node measures times, in milliseconds.
func (n *node) monotonic() int64 { return n.w.now + (n.w.now-startTime)*n.drift/1000 - n.frozenFor }

// clock is the time as the node has it, Unix milliseconds.
func (p *process) clock() int64 { return p.w.now + p.node.skew }

// jump sets a node's wall clock. Its shards follow that, as the keys of a Redis do.
func (n *node) jumpClock() {
	w := n.w
	by := w.between(-maxClockJump, maxClockJump) >> w.rng.IntN(12)
	w.Stats.Jumps++
	w.trace("the clock of node %d is set by %d ms", n.number, by)
	n.skew += by
}

// freeze stops a node with all of its clocks, as when a virtual machine is stopped. It wakes with the rest of its lease, also if it was taken over
// meanwhile. Until that is over it may answer reads with what it had: see backdate and stale. Nothing else may go wrong.
func (n *node) freeze() {
	ms, p := n.w.between(50, maxPause), n.p
	n.w.Stats.Freezes++
	p.thawed = n.w.now + ms
	n.isolatedUntil = p.thawed + n.w.rng.Int64N(catalog.LeaseDuration) // so that it does not hear of a takeover at once
	n.w.after(ms, func() {                                             // before all that waits for the end of the pause
		n.skew, n.frozenFor = n.skew-ms, n.frozenFor+ms
	})
	n.pause(ms)
}

// stale tells whether a saga has only read, and is answered by the lease with which its node has woken. What it has seen at several nodes
// need not be of one moment.
func (o *op) mayBeStale() bool {
	p, m := o.at, cmp.Or(o.batch, o).point
	return p.w.now < p.thawed+2*catalog.LeaseDuration && m != nil && !m.wrote && !o.waits
}
