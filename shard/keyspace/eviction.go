package keyspace

import (
	"math"
	"slices"
	"sort"

	"github.com/troupedb/troupe/shard/data"
)

// Policy is a maxmemory-policy: which keys are evicted first.
type Policy uint8

// The policies.
const (
	NoEviction Policy = iota
	AllKeysLRU
	AllKeysLFU
	AllKeysRandom
	VolatileLRU
	VolatileLFU
	VolatileRandom
	VolatileTTL
)

// policyNames are those of CONFIG.
var policyNames = [...]string{"noeviction", "allkeys-lru", "allkeys-lfu", "allkeys-random", "volatile-lru", "volatile-lfu", "volatile-random", "volatile-ttl"}

func (p Policy) String() string { return policyNames[p] }

// ParsePolicy returns the policy of this name, which must be one.
func ParsePolicy(name string) Policy { return Policy(slices.Index(policyNames[:], name)) }

// LFU tells whether access clocks hold frequencies of use.
func (p Policy) LFU() bool { return p == AllKeysLFU || p == VolatileLFU }

// Clocked tells whether access clocks say which keys are evicted first.
func (p Policy) UsesAccessClock() bool { return p.LFU() || p == AllKeysLRU || p == VolatileLRU }

// Random tells whether no key is better to evict than another.
func (p Policy) Random() bool { return p == AllKeysRandom || p == VolatileRandom }

// volatile tells whether only keys with an expiry are evicted.
func (p Policy) volatile() bool { return p >= VolatileLRU }

// Evictable returns how many keys the policy may evict.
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

// maxSampled is how many keys one Sample looks at, at most.
const maxSampled = 64

// Sample calls f with about n keys of all databases that the policy may evict, each about as likely as another, and
// with how good each is to evict: the greater score, the better. next returns random numbers.
func (ks *Keyspace) Sample(p Policy, n int, next func() uint64, f func(db int, r data.Ref, score uint64)) {
	all := ks.Evictable(p)
	if all == 0 {
		return
	}
	// Keys that stand side by side in a table share cache lines there. Nobody has put them together, as the hash
	// function has a seed.
	var found [maxSampled]data.Ref
	if n = min(n, maxSampled); p.Random() {
		n = 1
	}
	for tries := 0; n > 0 && tries < maxSampled; tries++ {
		i, d := ks.pickDB(p, int(next()%uint64(all)))
		t := &d.volatile
		if !p.volatile() {
			t = d.pickTable(next())
		}
		list := t.Sample(found[:0], n, next)
		for _, r := range list {
			ks.Arena.Prefetch(r)
		}
		for _, r := range list {
			f(i, r, ks.evictionScore(p, r))
		}
		n -= len(list)
	}
}

// drawDB returns the database of the key with this number.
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

// score is how good a key is to evict.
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

// shares are how many keys the slots of a database have, so that one can be drawn.
type slotWeights struct {
	cumulative []uint32 // in the slot and all before it
	drawsLeft  int      // how often to draw until they are counted again
}

// draw returns the table of a slot, each as often as it has keys, about. x is random. There must be a key.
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

// Evict removes a key to make room, if its score is still as it was, or greater. It tells whether it did.
func (ks *Keyspace) Evict(p Policy, k *Key, minScore uint64) bool {
	r := ks.Peek(k)
	if r == 0 || p.volatile() && ks.Arena.Expiry(r) == 0 || ks.evictionScore(p, r) < minScore {
		return false
	}
	ks.Remove(k, r)
	ks.evicted++
	return true
}
