package keyspace

import (
	"math"
	"slices"
	"sort"

	"github.com/troupedb/troupe/shard/data"
)

// Policy is a maxmemory-policy, which determines the keys that are evicted first.
type Policy uint8

// The policies.
const (
	NoEviction Policy = iota
	AllKeysLRU
	AllKeysLFU
	AllKeysRandom
	AllKeysLRM
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL
	VolatileLRM
)

// policyNames holds the names that CONFIG uses for the policies.
var policyNames = [...]string{"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "allkeys-lrm",
	"volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl", "volatile-lrm"}

func (p Policy) String() string { return policyNames[p] }

// ParsePolicy returns the policy with the given name, which must be valid.
func ParsePolicy(name string) Policy { return Policy(slices.Index(policyNames[:], name)) }

// LFU reports whether access clocks hold access frequencies under p.
func (p Policy) LFU() bool { return p == AllKeysLFU || p == VolatileLFU }

// LRM reports whether access clocks hold modification times under p, which evicts the least recently modified keys.
func (p Policy) LRM() bool { return p == AllKeysLRM || p == VolatileLRM }

// Random reports whether p evicts keys at random.
func (p Policy) Random() bool { return p == AllKeysRandom || p == VolatileRandom }

// volatile reports whether p evicts only keys that have an expiry.
func (p Policy) volatile() bool { return p >= VolatileLRU }

// Evictable returns the number of keys that p may evict.
func (ks *Keyspace) Evictable(p Policy) (n int) {
	for i := range ks.dbs {
		n += ks.dbs[i].evictable(p)
	}
	return n
}

func (d *db) evictable(p Policy) int {
	switch {
	case p == NoEviction:
		return 0
	case p.volatile():
		return d.volatile.Len()
	}
	return d.keys
}

// maxSampled is the maximum number of keys that one call of Sample examines.
const maxSampled = 64

// Sample calls f for about n keys, chosen roughly uniformly from the keys that p may evict in all databases. Keys with
// higher scores should be evicted first. If p evicts at random, Sample chooses only one key. random supplies random
// numbers.
func (ks *Keyspace) Sample(p Policy, n int, random func() uint64, f func(db int, r data.Ref, score uint64)) {
	total := ks.Evictable(p)
	if total == 0 {
		return
	}
	// Adjacent keys in a table share cache lines, so they are cheap to sample together. They are still a fair sample,
	// because the hash function is seeded.
	var found [maxSampled]data.Ref
	if n = min(n, maxSampled); p.Random() {
		n = 1
	}
	for tries := 0; n > 0 && tries < maxSampled; tries++ {
		i, d := ks.pickDB(p, int(random()%uint64(total)))
		t := &d.volatile.table
		if !p.volatile() {
			t = d.pickTable(random())
		}
		list := t.Sample(found[:0], n, random)
		for _, r := range list {
			ks.Arena.Prefetch(r)
		}
		for _, r := range list {
			if !d.volatile.isDropped(ks, r) {
				f(i, r, ks.evictionScore(p, r))
				n--
			}
		}
	}
}

// pickDB numbers the evictable keys of all databases consecutively, and returns the database that contains the key with
// the given number.
func (ks *Keyspace) pickDB(p Policy, at int) (int, *db) {
	for i := range ks.dbs {
		d := &ks.dbs[i]
		if n := d.evictable(p); at < n {
			return i, d
		} else {
			at -= n
		}
	}
	panic("keyspace: fewer keys than counted")
}

// evictionScore ranks a key for eviction. Keys with higher scores are evicted first.
func (ks *Keyspace) evictionScore(p Policy, r data.Ref) uint64 {
	switch {
	case p.LFU():
		return uint64(lfuCounterMax - ks.Frequency(r))
	case p == VolatileTTL:
		return math.MaxUint64 - uint64(ks.Arena.Expiry(r))
	case p.Random():
		return 0
	}
	return uint64(ks.IdleSeconds(r))
}

// slotWeights caches the key counts of a database's slots, for choosing a slot at random.
type slotWeights struct {
	cumulative []uint32 // running total of keys, by slot
	drawsLeft  int      // pickTable calls left before cumulative is rebuilt
}

// pickTable returns the table of a random slot, weighted by its approximate number of keys. x is a random number. The
// database must not be empty.
func (d *db) pickTable(x uint64) *data.Table {
	s := &d.slotWeights
	if s.drawsLeft == 0 || s.cumulative[len(s.cumulative)-1] == 0 {
		s.drawsLeft = len(d.tables)
		s.cumulative = slices.Grow(s.cumulative[:0], len(d.tables))
		n := uint32(0)
		for i := range d.tables {
			n += uint32(d.tables[i].Len())
			s.cumulative = append(s.cumulative, n)
		}
	}
	s.drawsLeft--
	at := uint32(x % uint64(s.cumulative[len(s.cumulative)-1]))
	return &d.tables[sort.Search(len(s.cumulative), func(i int) bool { return s.cumulative[i] > at })]
}

// Evict removes a key if its score is still at least minScore, and reports whether it did.
func (ks *Keyspace) Evict(p Policy, k *Key, minScore uint64) bool {
	if !ks.Covers(k.Slot) { // The key was sampled before a split.
		return false
	}
	r := ks.Peek(k)
	if r == 0 || p.volatile() && ks.Arena.Expiry(r) == 0 || ks.evictionScore(p, r) < minScore {
		return false
	}
	ks.Remove(k, r)
	ks.counters.evicted++
	return true
}
