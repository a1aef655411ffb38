package data

import (
	"math/bits"
	"unsafe"
)

// PrefetchGroup lets the processor fetch the group where a lookup of hash h begins,
// while the caller goes on. It tells whether there is one.
func (t *Table) PrefetchGroup(h uint64) bool {
	s := t.segment(h)
	if s.used == 0 {
		return false
	}
	prefetch(s.home(h).p)
	return true
}

// PrefetchPage lets the processor fetch what the arena knows of the page of the record that PrefetchRecord will fetch.
// The record's group should be there by then.
func (t *Table) PrefetchPage(a *Arena, h uint64) {
	if r := t.likelyBlock(a, h); r != 0 {
		prefetch(unsafe.Pointer(&a.base[r>>pageShift]))
		prefetch(unsafe.Pointer(&a.pages[r>>pageShift]))
	}
}

// PrefetchRecord lets the processor fetch the record that a lookup of hash h will most likely compare with, unless it is
// a large one. If there is none it fetches where a new one will most likely be. The group should be there by then.
func (t *Table) PrefetchRecord(a *Arena, h uint64) {
	if r := t.likelyBlock(a, h); r != 0 && a.base[r>>pageShift] != nil {
		p := a.ptr(r)
		prefetchLines(p, unsafe.Add(p, prefetchRecordBytes-1))
	}
}

// shortRecord is how many bytes of a record are prefetched.
const prefetchRecordBytes = 96

// likelyBlock returns the block of the likely record, or else the one behind the newest; 0: there is neither.
func (t *Table) likelyBlock(a *Arena, h uint64) Ref {
	switch r := t.likelyRecord(h); {
	case r == 0:
		return a.next
	case r&largeBit == 0:
		return r
	}
	return 0
}

// PrefetchArena lets the processor fetch what each lookup and allocation reads of an arena.
func (a *Arena) PrefetchMetadata() { PrefetchFields(&a.arenaCounters, &a.partial[len(a.partial)/4]) }

// Prefetch lets the processor fetch a record, unless it is a large one.
func (a *Arena) Prefetch(r Ref) {
	if r&largeBit == 0 {
		prefetch(a.ptr(r))
	}
}

// PrefetchLine lets the processor fetch the cache line at p, which it does not read: others may be changing it.
func PrefetchLine[T any](p *T) { prefetch(unsafe.Pointer(p)) }

// PrefetchAll is PrefetchLine for all of a value. It does nothing with nil.
func PrefetchAll[T any](p *T) {
	if p != nil {
		prefetchLines(unsafe.Pointer(p), unsafe.Add(unsafe.Pointer(p), unsafe.Sizeof(*p)-1))
	}
}

// PrefetchFields is PrefetchLine for the fields of one struct, from first to the beginning of last.
func PrefetchFields[A, B any](first *A, last *B) {
	prefetchLines(unsafe.Pointer(first), unsafe.Pointer(last))
}

// PrefetchSlice is PrefetchLine for the beginning of a slice's memory, also of an empty one's.
func PrefetchSlice[T any](s []T) {
	if cap(s) > 0 {
		prefetch(unsafe.Pointer(unsafe.SliceData(s)))
	}
}

// likely returns the first record in the home group of hash h that may have it, or 0.
func (t *Table) likelyRecord(h uint64) Ref {
	s := t.segment(h)
	if s.used == 0 {
		return 0
	}
	l, tag := s.home(h), tagOf(h)
	head, tail := l.words()
	i := bits.TrailingZeros64(matches(head, tag)) / 8
	if i == 8 { // not among the first eight
		i += bits.TrailingZeros64(matches(tail, tag)) / 8
	}
	if i >= groupSize {
		return 0
	}
	return *l.ref(i)
}

// fetch lets the processor fetch the records of group g, if there is one: walk waits for
// memory once a group rather than once a record.
func (s *segment) prefetchRecords(a *Arena, g int) {
	if g == s.groups() {
		return
	}
	l := s.line(g)
	for i := range groupSize {
		if r := *l.ref(i); *l.ctrl(i) != 0 && r&largeBit == 0 {
			prefetch(a.ptr(r))
		}
	}
}

// home is the group where hash h belongs.
func (s *segment) home(h uint64) line { return s.line(int(h) & (s.groups() - 1)) }
