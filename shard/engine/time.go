package engine

import "github.com/troupedb/troupe/shard/keyspace"

// A shard's time follows the clock of the node that owns it. No message of another node sets it.
// When the shard moves, its time goes on without a jump, whatever the new owner's clock says, so
// that no key expires early or late because two clocks differ. Then it approaches that clock.

const (
	// approach: a shard's time runs slower or faster by up to 1/approach while it approaches its
	// owner's clock.
	approach = 100
	// longestTick bounds the time between two Ticks, in milliseconds. If the clock shows more, it
	// was set.
	longestTick = 1000
	// setBack is by how many milliseconds a clock must have gone back to count as set back. Less is
	// normal, as requests that have waited bring an earlier time.
	setBack = 60_000
)

// advance sets the time by the node's clock, Unix milliseconds.
func (e *Engine) advance(now int64) {
	if e.ahead > setBack/2 && now > e.branches.ticked+longestTick {
		return // it is from before the clock was set back, or that was set again: the next Tick tells
	}
	e.KS.Advance(now + e.ahead)
}

// empty returns an empty keyspace whose time goes on from this one's. One for a move's data has
// the source's time instead, and must not get this node's.
func (e *Engine) empty(seed uint64) *keyspace.Keyspace {
	ks := e.KS.Successor(seed)
	ks.Advance(e.KS.Now())
	return ks
}

// resume makes the shard's time go on from its present value, whatever the node's clock says. If it
// has none yet it begins with the clock.
func (e *Engine) resume(now int64) {
	if e.ahead = 0; e.KS.Now() > 0 {
		e.ahead = e.KS.Now() - now
	}
	e.branches.ticked = now // it approaches the clock from now on
}

// approachClock brings the shard's time nearer to the node's clock. Tick calls it.
func (e *Engine) approachClock(now int64) {
	if now+e.ahead < e.KS.Now()-setBack {
		e.resume(now)
	}
	passed := max(now-e.branches.ticked, 0)
	if passed > setBack/2 && e.ahead > 0 { // the clock was set towards the shard's time
		e.ahead -= min(e.ahead, passed)
	}
	most := min(passed, longestTick) / approach
	e.ahead -= max(-most, min(most, e.ahead))
	e.branches.ticked = now
}
