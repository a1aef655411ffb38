package data

import "unsafe"

// Hasher hashes a key. A Table must always be used with the same Hasher, and all 64 bits must be well distributed,
// because the high bits select the segment and the scan order while the low bits select the slot.
type Hasher func(key []byte) uint64

// Table is a set of records indexed by key. It uses extendible hashing over segments of at most 768 slots. A full
// segment splits in two on the next high bit of the hash, so the cost of an insert is bounded regardless of the table's
// size. The zero value is an empty table. A Table stores only Refs; the caller is responsible for freeing the records.
//
// A table charges its memory to the arena that is passed to its methods, so a non-empty table must be discarded with
// Clear.
type Table struct {
	seg   segment     // the only segment while dir is nil
	dir   *segmentDir // maps hash prefixes to segments after the first split
	count int
}

type segmentDir struct {
	depth uint8 // len(segs) == 1<<depth
	segs  []*segment
}

// Heap sizes in bytes.
const (
	directoryBytes      = int64(unsafe.Sizeof(segmentDir{}))
	directoryEntryBytes = int64(unsafe.Sizeof(&segment{}))
	segmentHeaderBytes  = int64(unsafe.Sizeof(segment{}))
)

// Clear empties the table without freeing its records.
func (t *Table) Clear(a *Arena) {
	a.heap -= t.heapBytes()
	*t = Table{}
}

// Len returns the number of records.
func (t *Table) Len() int { return t.count }

func (t *Table) segment(h uint64) *segment {
	if t.dir == nil {
		return &t.seg
	}
	return t.dir.segs[h>>(64-t.dir.depth)]
}

// Find returns the record with the given key, whose hash is h, or 0 if there is none.
func (t *Table) Find(a *Arena, h uint64, key []byte) Ref {
	s := t.segment(h)
	if p := s.find(a, h, key); p.i >= 0 {
		return *p.ref()
	}
	return 0
}

// Insert adds r, whose key hashes to h and must not already be in the table.
func (t *Table) Insert(a *Arena, hash Hasher, h uint64, r Ref) {
	s := t.segment(h)
	for s.mem == nil || int(s.used) >= maxLoad(s.log2) {
		t.grow(a, hash, h, s)
		s = t.segment(h)
	}
	s.put(h, r)
	t.count++
}

// Reserve prepares an empty table for n records, so that inserting them moves few records or none. The caller must then
// insert them, because only Remove and Clear release the memory.
func (t *Table) Reserve(a *Arena, n int) {
	depth, log2 := uint8(0), uint8(0)
	for n>>depth > maxLoad(maxLog2) {
		depth++
	}
	for n>>depth > maxLoad(log2) {
		log2++
	}
	if depth == 0 {
		t.seg.allocate(a, log2)
		return
	}
	t.dir = &segmentDir{depth: depth, segs: make([]*segment, 1<<depth)}
	a.heap += directoryBytes + (directoryEntryBytes+segmentHeaderBytes)<<depth
	for i := range t.dir.segs {
		t.dir.segs[i] = &segment{depth: depth}
		t.dir.segs[i].allocate(a, log2)
	}
}

func (t *Table) grow(a *Arena, hash Hasher, h uint64, s *segment) {
	switch {
	case s.mem == nil:
		s.allocate(a, 0)
	case s.log2 < maxLog2:
		s.resize(a, hash, s.log2+1)
	default:
		t.split(a, hash, h, s)
	}
}

// split divides the segment for hash h in two, using the next bit of the hash.
func (t *Table) split(a *Arena, hash Hasher, h uint64, s *segment) {
	if t.dir == nil {
		root := t.seg
		t.seg = segment{}
		s = &root
		t.dir = &segmentDir{segs: []*segment{s}}
		a.heap += directoryBytes + directoryEntryBytes + segmentHeaderBytes
	}
	if s.depth == t.dir.depth {
		a.heap += int64(len(t.dir.segs)) * directoryEntryBytes
		t.dir.double()
	}
	a.heap += segmentHeaderBytes - s.bytes() // Two segments replace s.
	low, high := &segment{depth: s.depth + 1}, &segment{depth: s.depth + 1}
	low.allocate(a, maxLog2)
	high.allocate(a, maxLog2)
	s.rehash(a, hash, func(h uint64, r Ref) {
		if h>>(63-s.depth)&1 == 0 {
			low.put(h, r)
		} else {
			high.put(h, r)
		}
	})
	first, n := t.dir.span(h, s.depth)
	for i := range n {
		if i < n/2 {
			t.dir.segs[first+i] = low
		} else {
			t.dir.segs[first+i] = high
		}
	}
}

// maxDepth limits the size of the segment directory. 2^24 segments hold more than 10^10 records.
const maxDepth = 24

func (d *segmentDir) double() {
	if d.depth == maxDepth {
		panic("data: hash table directory is full")
	}
	segs := make([]*segment, 2*len(d.segs))
	for i, s := range d.segs {
		segs[2*i], segs[2*i+1] = s, s
	}
	d.segs = segs
	d.depth++
}

// span returns the range of directory entries that point to the segment containing hash h. depth is that segment's
// depth.
func (d *segmentDir) span(h uint64, depth uint8) (first, n int) {
	n = 1 << (d.depth - depth)
	return int(h>>(64-d.depth)) &^ (n - 1), n
}

// Replace updates the table after record r, whose key hashes to h, has been reallocated as moved.
func (t *Table) Replace(h uint64, r, moved Ref) {
	s := t.segment(h)
	*s.findRef(h, r).ref() = moved
}

// Has reports whether r, whose key hashes to h, is in the table.
func (t *Table) Has(h uint64, r Ref) bool { return t.segment(h).findRef(h, r).i >= 0 }

// Remove removes r, whose key hashes to h. r must be in the table, and its key must still be readable.
func (t *Table) Remove(a *Arena, hash Hasher, h uint64, r Ref) {
	s := t.segment(h)
	s.remove(h, s.findRef(h, r))
	t.count--
	if t.count == 0 {
		t.Clear(a)
		return
	}
	if s.log2 > 0 && int(s.used) < maxLoad(s.log2)/7 {
		s.resize(a, hash, s.log2-1)
		t.merge(a, hash, h, s)
	}
}

// mergeThreshold is the combined size at or below which two buddy segments are merged. It is well below maxLoad, so
// that the result does not split again immediately.
const mergeThreshold = 256

// merge merges the segment for hash h with its buddy if both are small.
func (t *Table) merge(a *Arena, hash Hasher, h uint64, s *segment) {
	if t.dir == nil || s.depth == 0 {
		return
	}
	buddy := t.segment(h ^ 1<<(64-s.depth))
	if buddy.depth != s.depth || int(s.used)+int(buddy.used) > mergeThreshold {
		return
	}
	merged := &segment{depth: s.depth - 1}
	for int(s.used)+int(buddy.used) >= maxLoad(merged.log2) {
		merged.log2++
	}
	merged.allocate(a, merged.log2)
	a.heap -= segmentHeaderBytes + s.bytes() + buddy.bytes() // One segment replaces two.
	for _, src := range []*segment{s, buddy} {
		src.rehash(a, hash, merged.put)
	}
	first, n := t.dir.span(h, merged.depth)
	for i := range n {
		t.dir.segs[first+i] = merged
	}
	if merged.depth == 0 {
		a.heap -= directoryBytes + int64(len(t.dir.segs))*directoryEntryBytes + segmentHeaderBytes
		t.seg, t.dir = *merged, nil
	}
}

// Each calls f for every record until f returns false. f must not modify the table.
func (t *Table) Each(f func(Ref) bool) {
	t.eachSegment(func(s *segment) bool { return s.each(f) })
}

// Walk calls f for every record, and prefetches the records, because f is expected to read them. f must not modify the
// table.
func (t *Table) Walk(a *Arena, f func(Ref)) {
	t.eachSegment(func(s *segment) bool {
		s.walk(a, f)
		return true
	})
}

func (t *Table) eachSegment(f func(*segment) bool) {
	if t.dir == nil {
		f(&t.seg)
		return
	}
	for i := 0; i < len(t.dir.segs); {
		s := t.dir.segs[i]
		if !f(s) {
			return
		}
		i += 1 << (t.dir.depth - s.depth)
	}
}

// Random returns an approximately uniformly chosen record, or 0 if the table is empty. It picks a segment weighted by
// its share of the hash space, which approximates its share of the records, and then a record in that segment. next
// supplies random numbers.
func (t *Table) Random(next func() uint64) Ref {
	for t.count > 0 {
		s := t.segment(next())
		for s.used != 0 {
			draw := next()
			l := s.line(int(draw) & (s.groups() - 1))
			if i := int(draw >> 32 % groupSize); *l.ctrl(i) != 0 {
				return *l.ref(i)
			}
		}
	}
	return 0
}

// Sample appends up to n adjacent records to list, starting at a random slot. It may return fewer, because it reads
// only one segment. next supplies random numbers.
func (t *Table) Sample(list []Ref, n int, next func() uint64) []Ref {
	s := t.segment(next())
	if s.used == 0 {
		return list
	}
	n = min(n, int(s.used))
	for at := int(next() >> 1); n > 0; at++ {
		l, i := s.line(at/groupSize&(s.groups()-1)), at%groupSize
		if *l.ctrl(i) != 0 {
			list = append(list, *l.ref(i))
			n--
		}
	}
	return list
}

// MemBytes returns the memory that the table itself uses, excluding the records.
func (t *Table) MemBytes() int64 { return int64(unsafe.Sizeof(*t)) + t.heapBytes() }

// heapBytes returns the memory that the table has charged to its arena.
func (t *Table) heapBytes() int64 {
	if t.dir == nil {
		return t.seg.bytes()
	}
	n := directoryBytes + int64(len(t.dir.segs))*directoryEntryBytes
	t.eachSegment(func(s *segment) bool {
		n += segmentHeaderBytes + s.bytes()
		return true
	})
	return n
}
