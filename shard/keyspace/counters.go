package keyspace

import "github.com/troupedb/troupe/shard/data"

// counters count since the last ResetCounters.
type counters struct{ hits, misses, expired, evicted, collected uint64 }

func (ks *Keyspace) countLookup(r data.Ref) {
	if r != 0 {
		ks.hits++
	} else {
		ks.misses++
	}
}

// Uncount takes back the last lookup, which has found its key, as the command begins again.
func (ks *Keyspace) UncountHit() { ks.hits-- }

// Lookups returns how many keys Find has counted as found and as not found.
func (ks *Keyspace) Lookups() (hits, misses uint64) { return ks.hits, ks.misses }

// EvictedTotal returns how many keys were evicted.
func (c *counters) EvictedTotal() uint64 { return c.evicted }

// Counters are the cumulative counters of one or more keyspaces. They are indexed by the constants below.
type Counters [5]uint64

// The indexes of Counters.
const (
	CountHits = iota
	CountMisses
	CountExpired
	CountEvicted
	CountCollected // large values, and keys of flushed databases, that Collect has freed
)

// Plus returns the sum of each counter.
func (c Counters) Plus(other Counters) Counters {
	for i := range c {
		c[i] += other[i]
	}
	return c
}

// Min returns the smaller value of each counter.
func (c Counters) Min(other Counters) Counters {
	for i := range c {
		c[i] = min(c[i], other[i])
	}
	return c
}

// Max returns the larger value of each counter.
func (c Counters) Max(other Counters) Counters {
	for i := range c {
		c[i] = max(c[i], other[i])
	}
	return c
}

// Counters returns all counters.
func (c *counters) Counters() Counters {
	return Counters{
		CountHits: c.hits, CountMisses: c.misses, CountExpired: c.expired, CountEvicted: c.evicted, CountCollected: c.collected,
	}
}

// InheritCounters makes ks continue the counters of the keyspace that it replaces.
func (ks *Keyspace) InheritCounters(replaced *Keyspace) { ks.counters = replaced.counters }

// ResetCounters sets ExpiredTotal, EvictedTotal and Lookups to zero.
func (ks *Keyspace) ResetCounters() { ks.counters = counters{} }
