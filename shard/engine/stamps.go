package engine

// A key's stamp is a time, by its shard's clock, that is no earlier than the last change to the key, nor than the last
// release of its lock by a transaction that could write. A call that reads the clock must not run at a time before the
// stamps of its keys. A stamp that is too late is safe, and only causes a needless restart.

const (
	// stampRingSize is the number of recent stamps that a shard keeps. It exceeds the number of writes that a busy
	// shard executes while a request is on its way from a coordinator.
	stampRingSize = 256
	// maxStampAge limits how far, in milliseconds, a stamp can lie before the shard's time. A coordinator whose clock
	// is further behind must therefore adopt the shard's time.
	maxStampAge = 2000
)

// stampTable holds the stamps of a shard's keys, in Unix milliseconds. It identifies keys by the hashes of their names.
type stampTable struct {
	ring  *[stampRingSize]stamp // in the order of time, starting at next
	next  uint
	floor int64 // no key has an earlier stamp
}

type stamp struct {
	hash uint64
	time int64
}

func newStampTable() stampTable { return stampTable{ring: new([stampRingSize]stamp)} }

// add stamps a key. now must not be earlier than in previous calls.
func (s *stampTable) add(hash uint64, now int64) {
	s.ring[s.next%stampRingSize] = stamp{hash, now}
	s.next++
}

// addAll stamps every key.
func (s *stampTable) addAll(now int64) { s.floor = now }

// reset stamps every key and forgets the ring, whose hashes and times may come from another keyspace.
func (s *stampTable) reset(now int64) {
	clear(s.ring[:])
	s.floor = now
}

// latest returns the latest stamp of any key.
func (s *stampTable) latest() int64 { return max(s.floor, s.ring[(s.next-1)%stampRingSize].time) }

// find returns a key's stamp if that is no earlier than since, and any earlier time otherwise. Its cost is proportional
// to the number of stamps since that time.
func (s *stampTable) find(hash uint64, since int64) int64 {
	var entry stamp
	for age := range uint(stampRingSize) {
		if entry = s.ring[(s.next-1-age)%stampRingSize]; entry.time < since || entry.hash == hash {
			break
		}
	}
	// If the search has reached the oldest entry, the key's stamp may have been overwritten, but it was no later.
	return max(entry.time, s.floor)
}
