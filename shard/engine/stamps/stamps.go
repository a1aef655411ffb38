// Package stamps records when the keys of a shard were last changed.
//
// A key's stamp is a time, by its shard's clock, that is no earlier than the last change to the key, nor than the last
// release of its lock by a transaction that could write. A call that reads the clock must not run at a time before the
// stamps of its keys. A stamp that is too late is safe, and only causes a needless restart.
package stamps

import "github.com/troupedb/troupe/shard/data"

const (
	// ringSize is the number of recent stamps that a shard keeps. It exceeds the number of writes that a busy
	// shard executes while a request is on its way from a coordinator.
	ringSize = 256
	// MaxAge limits how far, in milliseconds, a stamp can lie before the shard's time. A coordinator whose clock
	// is further behind must therefore adopt the shard's time.
	MaxAge = 2000
)

// Table holds the stamps of a shard's keys, in Unix milliseconds. It identifies keys by the hashes of their names.
type Table struct {
	ring  *[ringSize]stamp // in the order of time, starting at next
	next  uint
	floor int64 // no key has an earlier stamp
}

type stamp struct {
	hash uint64
	time int64
}

// New returns a table in which every stamp is 0. It is not safe for concurrent use.
func New() Table { return Table{ring: new([ringSize]stamp)} }

// Add stamps a key. now must not be earlier than in previous calls.
func (s *Table) Add(hash uint64, now int64) {
	s.ring[s.next%ringSize] = stamp{hash, now}
	s.next++
}

// Prefetch starts loading the memory that the next call of Add writes.
func (s *Table) Prefetch() { data.PrefetchForWrite(&s.ring[s.next%ringSize]) }

// AddAll stamps every key.
func (s *Table) AddAll(now int64) { s.floor = now }

// Reset stamps every key and forgets the ring, whose hashes and times may come from another keyspace.
func (s *Table) Reset(now int64) {
	clear(s.ring[:])
	s.floor = now
}

// Latest returns the latest stamp of any key.
func (s *Table) Latest() int64 { return max(s.floor, s.ring[(s.next-1)%ringSize].time) }

// Find returns a key's stamp if that is no earlier than since, and any earlier time otherwise. Its cost is proportional
// to the number of stamps since that time.
func (s *Table) Find(hash uint64, since int64) int64 {
	var entry stamp
	for age := range uint(ringSize) {
		if entry = s.ring[(s.next-1-age)%ringSize]; entry.time < since || entry.hash == hash {
			break
		}
	}
	// If the search has reached the oldest entry, the key's stamp may have been overwritten, but it was no later.
	return max(entry.time, s.floor)
}
