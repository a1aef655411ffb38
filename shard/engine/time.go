package engine

import "github.com/troupedb/troupe/shard/keyspace"

// A shard's time follows the clock of its primary, and is never set by a message from another node. When the shard
// moves, its time continues without a jump, whatever the new primary's clock says, so that clock skew cannot make keys
// expire early or late. It then converges gradually to the new clock.

const (
	// While it converges, a shard's time runs up to 1/slewDivisor slower or faster than the node's clock.
	slewDivisor = 100
	// maxTickInterval is the longest expected time between two Ticks, in milliseconds. A larger difference means that
	// the clock was adjusted.
	maxTickInterval = 1000
	// clockResetThreshold is how far, in milliseconds, the clock must go backward to count as having been set back.
	// Smaller steps are normal, because requests that had to wait carry an earlier time.
	clockResetThreshold = 60_000
)

// advance updates the shard's time from the node's clock, given in Unix milliseconds.
func (e *Engine) advance(now int64) {
	if e.clockOffset > clockResetThreshold/2 && now > e.branches.lastTick+maxTickInterval {
		return // now predates the clock being set back, or the clock was set again; the next Tick decides
	}
	e.KS.Advance(now + e.clockOffset)
}

// newEmptyKeyspace returns an empty keyspace whose time continues from the shard's. It must not be used for the data of
// a move, which takes the source's time instead.
func (e *Engine) newEmptyKeyspace(seed uint64) *keyspace.Keyspace {
	ks := e.KS.NewReplacement(seed)
	ks.Advance(e.KS.Now())
	return ks
}

// rebaseClock makes the shard's time continue from its current value, whatever the node's clock says. A shard that has
// no time yet starts from the clock.
func (e *Engine) rebaseClock(now int64) {
	if e.clockOffset = 0; e.KS.Now() > 0 {
		e.clockOffset = e.KS.Now() - now
	}
	e.branches.lastTick = now // convergence starts now
}

// slewClock moves the shard's time closer to the node's clock. It is called by Tick.
func (e *Engine) slewClock(now int64) {
	if now+e.clockOffset < e.KS.Now()-clockResetThreshold {
		e.rebaseClock(now)
	}
	elapsed := max(now-e.branches.lastTick, 0)
	if elapsed > clockResetThreshold/2 && e.clockOffset > 0 { // the clock was adjusted toward the shard's time
		e.clockOffset -= min(e.clockOffset, elapsed)
	}
	maxSlew := min(elapsed, maxTickInterval) / slewDivisor
	e.clockOffset -= max(-maxSlew, min(maxSlew, e.clockOffset))
	e.branches.lastTick = now
}
