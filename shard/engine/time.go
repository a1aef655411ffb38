package engine

import "github.com/troupedb/troupe/shard/keyspace"

// A shard's time follows the clock of the node that owns it. No message of another node sets it.
// When the shard moves, its time goes on without a jump, whatever the new owner's clock says, so
// that no key expires early or late because two clocks differ. Then it approaches that clock.

const (
	// approach: a shard's time runs slower or faster by up to 1/approach while it approaches its
	// owner's clock.
	slewDivisor = 100
	// longestTick bounds the time between two Ticks, in milliseconds. If the clock shows more, it
	// was set.
	maxTickInterval = 1000
	// setBack is by how many milliseconds a clock must have gone back to count as set back. Less is
	// normal, as requests that have waited bring an earlier time.
	clockResetThreshold = 60_000
)

// advance sets the time by the node's clock, Unix milliseconds.
func (e *Engine) advance(now int64) {
	if e.clockOffset > clockResetThreshold/2 && now > e.branches.lastTick+maxTickInterval {
		return // it is from before the clock was set back, or that was set again: the next Tick tells
	}
	e.KS.Advance(now + e.clockOffset)
}

// empty returns an empty keyspace whose time goes on from this one's. One for a move's data has
// the source's time instead, and must not get this node's.
func (e *Engine) newEmptyKeyspace(seed uint64) *keyspace.Keyspace {
	ks := e.KS.NewReplacement(seed)
	ks.Advance(e.KS.Now())
	return ks
}

// resume makes the shard's time go on from its present value, whatever the node's clock says. If it
// has none yet it begins with the clock.
func (e *Engine) rebaseClock(now int64) {
	if e.clockOffset = 0; e.KS.Now() > 0 {
		e.clockOffset = e.KS.Now() - now
	}
	e.branches.lastTick = now // it approaches the clock from now on
}

// approachClock brings the shard's time nearer to the node's clock. Tick calls it.
func (e *Engine) slewClock(now int64) {
	if now+e.clockOffset < e.KS.Now()-clockResetThreshold {
		e.rebaseClock(now)
	}
	elapsed := max(now-e.branches.lastTick, 0)
	if elapsed > clockResetThreshold/2 && e.clockOffset > 0 { // the clock was set towards the shard's time
		e.clockOffset -= min(e.clockOffset, elapsed)
	}
	maxSlew := min(elapsed, maxTickInterval) / slewDivisor
	e.clockOffset -= max(-maxSlew, min(maxSlew, e.clockOffset))
	e.branches.lastTick = now
}
