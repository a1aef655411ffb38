package locks

import (
	"iter"

	"github.com/zeebo/xxh3"
)

// index maps keys to their entries. It is a chained hash table that reuses entries, so that locking and unlocking a key
// does not allocate.
type index struct {
	buckets         []*entry // the length is a power of two, and at least the number of entries
	len             int
	spare           *entry // free list
	spareCount      int
	ignoredHashBits uint8 // set by tests to force collisions
}

const (
	minBuckets = 8
	// maxReusedNameBytes is the largest name buffer that a spare entry keeps.
	maxReusedNameBytes = 256
)

// hash returns the hash of a key's name. It ignores the database, because sagas rarely lock the same name in two
// databases.
func (x *index) hash(key Key, seed uint64) uint64 {
	return xxh3.HashStringSeed(key.Name, seed) >> x.ignoredHashBits
}

func (x *index) bucket(hash uint64) **entry { return &x.buckets[hash&uint64(len(x.buckets)-1)] }

// find returns the entry for a key, or nil.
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
	x.spareCount--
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

// makeSpares allocates as many spare entries as there are entries in use. Each has capacity for one sharer and for a
// name of nameLen bytes.
func (x *index) makeSpares(nameLen int) {
	entries := make([]entry, min(max(x.len, 1), maxSpare))
	sharers, names := make([]uint64, len(entries)), make([]byte, len(entries)*nameLen)
	for i := range entries {
		entries[i] = entry{
			sharers: sharers[i : i : i+1], name: names[i*nameLen : i*nameLen : (i+1)*nameLen], next: x.spare,
		}
		x.spare = &entries[i]
	}
	x.spareCount = len(entries)
}

// remove removes an entry that has no holders or waiters.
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
	if x.spareCount < maxSpare {
		e.next, x.spare = x.spare, e
		x.spareCount++
	}
}

// all iterates over the entries, in no particular order.
func (x *index) all() iter.Seq[*entry] {
	return func(yield func(*entry) bool) {
		for _, e := range x.buckets {
			for e != nil {
				next := e.next // read first, because grow relinks e
				if !yield(e) {
					return
				}
				e = next
			}
		}
	}
}
