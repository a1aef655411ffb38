package locks

import (
	"iter"

	"github.com/zeebo/xxh3"
)

// index finds the entries of single keys. It is a hash table with chains through the entries, and uses their memory again, so
// that to lock and unlock a key allocates nothing.
type index struct {
	buckets         []*entry // a power of two, at least as many as entries
	len             int
	spare           *entry // a chain
	spares          int
	ignoredHashBits uint8 // how many bits of hashes tests ignore, so that keys collide
}

const (
	minBuckets = 8
	// keptName is how many bytes for a name a spare entry keeps.
	maxReusedNameBytes = 256
)

// hash ignores the database, as a saga rarely has one name in two databases.
func (x *index) hash(key Key, seed uint64) uint64 {
	return xxh3.HashStringSeed(key.Name, seed) >> x.ignoredHashBits
}

func (x *index) bucket(hash uint64) **entry { return &x.buckets[hash&uint64(len(x.buckets)-1)] }

// find returns the entry of a key, nil if there is none.
func (x *index) find(key Key, hash uint64) *entry {
	if x.len == 0 {
		return nil
	}
	e := *x.bucket(hash)
	for e != nil && (e.hash != hash || e.db != key.DB || string(e.name) != key.Name) {
		e = e.next
	}
	return e
}

// insert adds an entry for a key that has none.
func (x *index) insert(key Key, hash uint64) *entry {
	if x.len == len(x.buckets) {
		x.grow()
	}
	if x.spare == nil {
		x.makeSpares(min(len(key.Name), maxReusedNameBytes))
	}
	e := x.spare
	x.spare = e.next
	x.spares--
	e.name, e.db, e.hash = append(e.name[:0], key.Name...), key.DB, hash
	x.link(e)
	x.len++
	return e
}

func (x *index) link(e *entry) {
	first := x.bucket(e.hash)
	e.next, *first = *first, e
}

func (x *index) grow() {
	old := *x
	x.buckets = make([]*entry, max(2*len(x.buckets), minBuckets))
	for e := range old.all() {
		x.link(e)
	}
}

// makeSpares makes as many entries as are in use. Each has room for one sharer, and for a name of so many bytes.
func (x *index) makeSpares(name int) {
	entries := make([]entry, min(max(x.len, 1), maxSpare))
	sharers, names := make([]uint64, len(entries)), make([]byte, len(entries)*name)
	for i := range entries {
		entries[i] = entry{sharers: sharers[i : i : i+1], name: names[i*name : i*name : (i+1)*name], next: x.spare}
		x.spare = &entries[i]
	}
	x.spares = len(entries)
}

// remove removes an entry that nobody holds or waits for.
func (x *index) remove(e *entry) {
	at := x.bucket(e.hash)
	for *at != e {
		at = &(*at).next
	}
	*at, e.next, e.queue = e.next, nil, nil
	if x.len--; x.len == 0 && len(x.buckets) > maxSpare {
		x.buckets = nil
	}
	if cap(e.name) > maxReusedNameBytes {
		e.name = nil
	}
	if x.spares < maxSpare {
		e.next, x.spare = x.spare, e
		x.spares++
	}
}

// all iterates over the entries, in no particular order.
func (x *index) all() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, e := range x.buckets {
			for e != nil {
				next := e.next // grow changes it
				if !yield(e) {
					return
				}
				e = next
			}
		}
	}
}
