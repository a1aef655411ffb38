package stamps

import (
	"math/rand/v2"
	"testing"
)

// TestStampsAreNeverTooEarly compares the ring with a map. A stamp may be too late only once the ring has dropped it.
func TestStampsAreNeverTooEarly(t *testing.T) {
	random, table, exact := rand.New(rand.NewPCG(1, 1)), New(), map[uint64]int64{}
	var times []int64
	for now := int64(1); len(times) < 20*ringSize; now += random.Int64N(2) {
		key := random.Uint64N(1000)
		table.Add(key, now)
		exact[key], times = now, append(times, now)

		key, since := random.Uint64N(1000), max(1, now-random.Int64N(ringSize))
		got, want := table.Find(key, since), exact[key]
		inRing := len(times) < ringSize || since > times[len(times)-ringSize]
		if want >= since && got < want || inRing && got >= since && got != want {
			t.Fatalf("at time %d, the stamp since %d is %d, want %d", now, since, got, want)
		}
	}
}
