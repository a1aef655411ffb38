package engine

import "github.com/troupedb/troupe/shard/keyspace"

// A shard's time follows its primary's clock, and never decreases. When the shard moves, its time jumps forward to the
// new primary's clock. If the two differ so much that one must be wrong, the shard's time continues without a jump
// instead, and converges gradually on the clock. A call that spans shards can also move the time forward, by up to
// maxCallLead beyond the clock.

// MaxTime is the latest time that is accepted from another node, in Unix milliseconds: the end of the year 9999. A
// bogus time could never be corrected, because a shard's time does not go backward.
const MaxTime = 253402300800000

const (
	// While converging, a shard's time runs up to 1/slewDivisor slower or faster than the node's clock.
	slewDivisor = 100
	// maxTickInterval is the longest expected time between two Ticks, in milliseconds. A larger difference means that
	// the clock was adjusted.
	maxTickInterval = 1000
	// clockResetThreshold is how far, in milliseconds, the time must go backward before the clock is considered to have
	// been set back. Smaller steps are normal, because a request that had to wait carries an earlier time.
	clockResetThreshold = 60_000
	// maxCutoverMillis is the longest time that a move's cutover is assumed to take. If the target's clock is further
	// ahead of the shard's time, the clock is considered to be wrong.
	maxCutoverMillis = 60_000
	// maxCallLead is how far, in milliseconds, the time of a call may be ahead of a shard's clock. The shard ignores a
	// later time, so that a node whose clock is badly wrong cannot make the keys of other nodes expire.
	maxCallLead = 2000
)

// shardClock tracks the offset between the node's clock and the shard's time, which is stored in the keyspace. All
// times are in Unix milliseconds.
type shardClock struct {
	offset   int64        // the shard's time minus the node's clock
	lastTick int64        // time of the last Tick, by the node's clock
	read     func() int64 // see Options.Clock
}

// current returns now, or the node's clock if that has been set back since now was read. A request keeps its reading
// while it waits, and the shard's time could never return from it.
func (c *shardClock) current(now int64) int64 {
	if c.read == nil {
		return now
	}
	return min(now, c.read())
}

// advance updates the shard's time from the node's clock. Most calls find that the millisecond has not changed.
func (c *shardClock) advance(ks *keyspace.Keyspace, now int64) {
	if now+c.offset <= ks.Now() {
		return
	}
	if c.offset > clockResetThreshold/2 && now > c.lastTick+maxTickInterval {
		// Either now was read before the clock was set back, or the clock was adjusted again; wait for the next Tick.
		return
	}
	ks.Advance(c.current(now) + c.offset)
}

// follow advances the shard's time to that of a call. It returns false, and does nothing, if the call's time is too far
// ahead of the node's clock.
func (c *shardClock) follow(ks *keyspace.Keyspace, callTime, now int64) bool {
	if callTime > ks.Now() && callTime > c.current(now)+c.offset+maxCallLead {
		return false
	}
	ks.Advance(callTime)
	return true
}

// rebase makes the shard's time continue from its current value, regardless of the node's clock. If the shard's time
// has never been set, it starts from the node's clock. If it is only slightly ahead, it waits for the clock, because
// with an offset it would overtake all clocks when this one is corrected.
func (c *shardClock) rebase(ks *keyspace.Keyspace, now int64) {
	if c.offset = ks.Now() - now; ks.Now() == 0 || c.offset > 0 && c.offset <= maxCallLead {
		c.offset = 0
	}
	c.lastTick = now // convergence starts now
}

// resume restarts the time of a shard that has moved, which has stood still since the source sent its last chunk.
func (c *shardClock) resume(ks *keyspace.Keyspace, now int64) {
	if now-ks.Now() <= maxCutoverMillis {
		ks.Advance(now)
	}
	c.rebase(ks, now)
}

// slew moves the shard's time closer to the node's clock. It is called by Tick.
func (c *shardClock) slew(ks *keyspace.Keyspace, now int64) {
	if now+c.offset < ks.Now()-clockResetThreshold {
		c.rebase(ks, now)
	}
	elapsed := max(now-c.lastTick, 0)
	if elapsed > clockResetThreshold/2 && c.offset > 0 { // the clock was adjusted toward the shard's time
		c.offset -= min(c.offset, elapsed)
	}
	maxSlew := min(elapsed, maxTickInterval) / slewDivisor
	c.offset -= max(-maxSlew, min(maxSlew, c.offset))
	c.lastTick = now
}

// resendTime returns the time used to schedule resends, by the node's clock.
func (c *shardClock) resendTime(ks *keyspace.Keyspace) int64 {
	if c.lastTick == 0 {
		return ks.Now()
	}
	return c.lastTick
}
