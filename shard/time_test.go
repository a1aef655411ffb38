package shard_test

import (
	"fmt"
	"testing"
	"time"
)

// TestTTLSurvivesClockSkew verifies that a key keeps its time to live when its shard moves to a node with a different
// clock.
func TestTTLSurvivesClockSkew(t *testing.T) {
	const hour = int64(time.Hour / time.Millisecond)
	for _, skew := range []int64{0, 24 * hour, -24 * hour} {
		t.Run(fmt.Sprint(skew/hour, " hours"), func(t *testing.T) {
			m := newShardFixture(t, 1)
			m.source.DoArgs("SET", "k", "v", "PX", fmt.Sprint(hour))
			m.begin()
			m.skew = skew
			m.finish()
			m.target.Expect("PTTL k", fmt.Sprint(":", hour))
			ttl := hour
			const second = 1000
			for range 100 {
				m.target.Now += second
				m.target.Engine.Tick(m.target.Now)
				ttl -= second
				switch { // the shard's time converges on the node's clock at a rate of 1%
				case skew > 0:
					ttl -= second / 100
				case skew < 0:
					ttl += second / 100
				}
			}
			m.target.Expect("PTTL k", fmt.Sprint(":", ttl))
		})
	}
}

// TestCutoverCountsTowardTTL verifies that a moved shard's time includes the wait between its last chunk and its
// opening. Otherwise keys outlive their deadlines, and the next failover shortens the TTLs that were set meanwhile.
func TestCutoverCountsTowardTTL(t *testing.T) {
	const stall = 1500
	m := newShardFixture(t, 1)
	m.source.DoArgs("SET", "due", "v", "PXAT", fmt.Sprint(m.source.Now+stall))
	m.begin()
	m.skew = stall
	m.finish()
	m.target.Expect("GET due", "$-1")
	m.target.Do("SET lock a NX PX 5000")
	m.target.Expect("PEXPIRETIME lock", fmt.Sprint(":", m.target.Now+5000))
}

// TestMoveToSlowClock verifies that a shard's time does not overtake the correct time when the slow clock of its new
// primary is corrected.
func TestMoveToSlowClock(t *testing.T) {
	m := newShardFixture(t, 1)
	m.source.Do("SET k v PX 500")
	m.begin()
	m.skew = -900
	m.finish()
	m.target.Now = m.source.Now
	m.target.Expect("PTTL k", ":500")
}

// TestClockSetBack verifies that a shard's time keeps advancing after the node's clock is set back.
func TestClockSetBack(t *testing.T) {
	m := newShardFixture(t, 1)
	h := m.source
	h.Engine.Tick(h.Now)
	h.Do("SET k v PX 10000")
	h.Now -= 24 * int64(time.Hour/time.Millisecond)
	h.Engine.Tick(h.Now)
	h.Now += 9000
	h.Engine.Tick(h.Now - 1)
	h.Expect("GET k", "$1 v")
	h.Now += 1100
	h.Engine.Tick(h.Now - 1)
	h.Expect("GET k", "$-1")
}

// TestClockSetBackAndForth sets the clock back and then corrects it. No key may expire early, either because of a
// command that was timestamped before the clock was set back or because of the correction.
func TestClockSetBackAndForth(t *testing.T) {
	h := newShardFixture(t, 1).source
	correctTime := h.Now
	h.Engine.Tick(correctTime)
	h.Do("SET k v PX 10000")
	h.Engine.Tick(correctTime - int64(time.Hour/time.Millisecond))
	h.Expect("PTTL k", ":10000")
	h.Now += 100
	h.Engine.Tick(h.Now)
	h.Expect("PTTL k", ":9900")
}

// TestClockSetBackWhileCommandWaits gives a shard the time of a request that has waited since before the shard arrived,
// and before the node's clock was set back. No key may expire early.
func TestClockSetBackWhileCommandWaits(t *testing.T) {
	// Each case has the errors of the clock at the request, at the shard's arrival, and at later ticks.
	for name, skews := range map[string][]int64{
		"during the move":            {0, -20_000},
		"corrected during the move":  {3600_000, 0},
		"corrected after the move":   {3600_000, 3600_000, 0},
		"corrected in several steps": {120_000, 120_000, 80_000, 40_000, 0},
	} {
		t.Run(name, func(t *testing.T) {
			m := newShardFixture(t, 1)
			m.source.Do("SET k v PX 10000")
			requestedAt := m.source.Now + skews[0]
			m.begin()
			m.skew = skews[1]
			m.finish()
			for _, skew := range skews[2:] {
				m.target.Now = m.source.Now + skew
				m.target.Engine.Tick(m.target.Now)
			}
			m.target.Engine.Advance(requestedAt)
			m.target.Engine.Follow(requestedAt, requestedAt)
			m.target.Expect("PTTL k", ":10000")
		})
	}
}
