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

// shardClock relates a shard's time, which its keyspace holds, to the node's clock. All times are in Unix milliseconds.
type shardClock struct {
	offset   int64 // the shard's time minus the node's clock
	lastTick int64 // time of the last Tick, by the node's clock
}

// advance updates the shard's time from the node's clock.
func (c *shardClock) advance(ks *keyspace.Keyspace, now int64) {
	if c.offset > clockResetThreshold/2 && now > c.lastTick+maxTickInterval {
		// Either now was read before the clock was set back, or the clock was adjusted again; wait for the next Tick.
		return
	}
	ks.Advance(now + c.offset)
}

// rebase makes the shard's time continue from its current value, whatever the node's clock says. A shard that has
// no time yet starts from the clock.
func (c *shardClock) rebase(ks *keyspace.Keyspace, now int64) {
	if c.offset = 0; ks.Now() > 0 {
		c.offset = ks.Now() - now
	}
	c.lastTick = now // convergence starts now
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
