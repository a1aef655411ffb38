package saga

import "github.com/troupedb/troupe/shard/engine"

// callTime is the one time at which an attempt of a call runs on all of its shards. The attempt chooses it as late as
// possible, because no check is needed for the keys that are locked by then. A key that is locked afterward may already
// reflect a later time, in which case the call must restart. See docs/internals/time.md.
type callTime struct {
	micros int64 // in Unix microseconds, or 0 until the time has been chosen
	floor  int64 // the latest time of the shards that were locked before the choice, in Unix milliseconds
	// timing is merged from all rounds, except that LockedAt and Stamp cover only the locks after the choice.
	timing engine.Timing
	// precise is set once the program has read the time in microseconds. Stamps have only milliseconds.
	precise bool
	final   bool // see Tx.Dial
}

// choose fixes the time. clock is the node's clock in Unix microseconds.
func (c *callTime) choose(clock int64) { c.micros = max(clock, c.floor*1000) }

// millis returns the time in Unix milliseconds, or 0 if it has not been chosen.
func (c *callTime) millis() int64 { return c.micros / 1000 }

// observe records the Timing of a round.
func (c *callTime) observe(timing engine.Timing) {
	if c.micros == 0 {
		c.floor, timing.LockedAt = max(c.floor, timing.LockedAt), 0
	}
	c.timing.Merge(timing)
}

// isOutdated reports whether the call may have seen a state that did not exist at its time.
func (c *callTime) isOutdated() bool {
	switch t := &c.timing; {
	case t.LockedAt == 0, c.final:
		return false
	case t.NextExpiry != 0 && t.NextExpiry <= t.LockedAt:
		// The call has seen a key alive, but a shard may already have removed another key with the same expiry.
		return true
	case c.precise:
		return t.Stamp >= c.millis()
	default:
		return t.ReadClock && t.Stamp > c.millis()
	}
}

// chooseTime returns the call's time in Unix milliseconds, and chooses it if that has not happened yet.
func (t *Tx) chooseTime() int64 {
	if t.time.micros == 0 {
		t.time.choose(t.env.Liveness.wallMicros(t.Call))
	}
	return t.time.millis()
}

// Now returns the time at which the call runs, in Unix milliseconds. It is the same for all of the call's steps. A call
// that reads it may have to restart, so a program that needs only an approximate time should use Call.Now.
func (t *Tx) Now() int64 {
	t.time.timing.ReadClock = true
	return t.chooseTime()
}

// NowMicros is like Now, in Unix microseconds.
func (t *Tx) NowMicros() int64 {
	t.chooseTime()
	t.time.precise = true
	return t.time.micros
}
