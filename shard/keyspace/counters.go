package keyspace

import "github.com/troupedb/troupe/shard/data"

// counters holds the counts since the last ResetCounters.
type counters struct {
	hits, misses, evicted, collected     uint64
	expired, activelyExpired             uint64
	expiredFields, activelyExpiredFields uint64
}

func (ks *Keyspace) countLookup(r data.Ref) {
	if r != 0 {
		ks.counters.hits++
	} else {
		ks.counters.misses++
	}
}

// UncountHit removes the last hit from the counters. It is used when a command is restarted and would count its lookup
// twice.
func (ks *Keyspace) UncountHit() { ks.counters.hits-- }

// Lookups returns the number of hits and misses that Find has counted.
func (ks *Keyspace) Lookups() (hits, misses uint64) { return ks.counters.hits, ks.counters.misses }

// RepeatLookups counts n more times the lookups that Find has counted since Lookups returned hits and misses.
func (ks *Keyspace) RepeatLookups(hits, misses, n uint64) {
	ks.counters.hits += n * (ks.counters.hits - hits)
	ks.counters.misses += n * (ks.counters.misses - misses)
}

// CountExpiredWrite counts a value that was not stored because its expiry had already passed.
func (ks *Keyspace) CountExpiredWrite() { ks.counters.expired++ }

// EvictedTotal returns the number of keys that have been evicted.
func (ks *Keyspace) EvictedTotal() uint64 { return ks.counters.evicted }

// Counters holds the cumulative counters of one or more keyspaces, indexed by the constants below.
type Counters [8]uint64

// The indexes of Counters.
const (
	CountHits = iota
	CountMisses
	CountExpired
	CountEvicted
	CountCollected // large values, and keys of flushed databases, that Collect has freed
	CountExpiredFields
	CountActivelyExpiredFields // the part of CountExpiredFields that ExpireSome has removed
	CountActivelyExpired       // the part of CountExpired that ExpireSome has removed
)

// Plus returns the element-wise sum of c and other.
func (c Counters) Plus(other Counters) Counters {
	for i := range c {
		c[i] += other[i]
	}
	return c
}

// Min returns the element-wise minimum of c and other.
func (c Counters) Min(other Counters) Counters {
	for i := range c {
		c[i] = min(c[i], other[i])
	}
	return c
}

// Max returns the element-wise maximum of c and other.
func (c Counters) Max(other Counters) Counters {
	for i := range c {
		c[i] = max(c[i], other[i])
	}
	return c
}

// Counters returns all counters.
func (ks *Keyspace) Counters() Counters {
	c := &ks.counters
	return Counters{
		CountHits: c.hits, CountMisses: c.misses, CountExpired: c.expired, CountEvicted: c.evicted,
		CountCollected: c.collected, CountExpiredFields: c.expiredFields,
		CountActivelyExpiredFields: c.activelyExpiredFields, CountActivelyExpired: c.activelyExpired,
	}
}

// InheritCounters makes ks continue the counters of the keyspace that it replaces.
func (ks *Keyspace) InheritCounters(replaced *Keyspace) { ks.counters = replaced.counters }

// ResetCounters sets all counters to zero.
func (ks *Keyspace) ResetCounters() { ks.counters = counters{} }
