package data

import (
	"math/bits"
	"unsafe"
)

// PrefetchGroup prefetches the group at which a lookup of hash h starts. It reports whether there is such a group.
func (t *Table) PrefetchGroup(h uint64) bool {
	s := t.segment(h)
	if s.used == 0 {
		return false
	}
	prefetch(s.home(h).p)
	return true
}

// PrefetchPage prefetches the page metadata that PrefetchRecord needs for hash h. Call PrefetchGroup first, so that the
// group is already in the CPU cache.
func (t *Table) PrefetchPage(a *Arena, h uint64) {
	if r := t.likelyBlock(a, h); r != 0 {
		prefetch(unsafe.Pointer(&a.base[r>>pageShift]))
		prefetch(unsafe.Pointer(&a.pages[r>>pageShift]))
	}
}

// PrefetchRecord prefetches the record that a lookup of hash h is most likely to read, unless it is a large record. If
// there is no such record, it prefetches the block that a new record is most likely to use. Call PrefetchGroup first,
// so that the group is already in the CPU cache.
func (t *Table) PrefetchRecord(a *Arena, h uint64) {
	if r := t.likelyBlock(a, h); r != 0 && a.base[r>>pageShift] != nil {
		p := a.ptr(r)
		prefetchLines(p, unsafe.Add(p, prefetchRecordBytes-1))
	}
}

// PrefetchFirstRecords prefetches the records that Walk visits first. Call PrefetchGroup(0) first, so that their group
// is already in the CPU cache.
func (t *Table) PrefetchFirstRecords(a *Arena) {
	if s := t.segment(0); s.used != 0 {
		s.prefetchRecords(a, 0)
	}
}

// prefetchRecordBytes is the number of bytes of a record that are prefetched.
const prefetchRecordBytes = 96

// likelyBlock returns the block of the record that probably has hash h, or else the block after the most recent
// allocation. It returns 0 if there is nothing to prefetch.
func (t *Table) likelyBlock(a *Arena, h uint64) Ref {
	switch r := t.likelyRecord(h); {
	case r == 0:
		return a.next
	case r&largeBit == 0:
		return r
	}
	return 0
}

// PrefetchMetadata prefetches the arena fields that every lookup and allocation reads, and the entries of Arena.partial
// for the smallest size classes.
func (a *Arena) PrefetchMetadata() { PrefetchFields(&a.arenaCounters, &a.partial[len(a.partial)/4]) }

// Prefetch prefetches a record, unless it is a large record.
func (a *Arena) Prefetch(r Ref) {
	if r&largeBit == 0 {
		prefetch(a.ptr(r))
	}
}

// PrefetchLine prefetches the cache line at p. It does not read *p, so it is safe while other goroutines write to it.
func PrefetchLine[T any](p *T) { prefetch(unsafe.Pointer(p)) }

// PrefetchForWrite is like PrefetchLine for a line that the caller is about to write, and that another core may have
// written last. A line that has been prefetched only for reading would have to be requested from that core again.
func PrefetchForWrite[T any](p *T) { prefetchForWrite(unsafe.Pointer(p)) }

// PrefetchAll prefetches every cache line of *p without reading it. It does nothing if p is nil.
func PrefetchAll[T any](p *T) {
	if p != nil {
		prefetchLines(unsafe.Pointer(p), unsafe.Add(unsafe.Pointer(p), unsafe.Sizeof(*p)-1))
	}
}

// PrefetchFields prefetches the cache lines from *first through the start of *last. Both must be fields of the same
// struct.
func PrefetchFields[A, B any](first *A, last *B) {
	prefetchLines(unsafe.Pointer(first), unsafe.Pointer(last))
}

// PrefetchSlice prefetches the first cache line of a slice's backing array, even if the slice has length 0.
func PrefetchSlice[T any](s []T) {
	if cap(s) > 0 {
		prefetch(unsafe.Pointer(unsafe.SliceData(s)))
	}
}

// PrefetchStart prefetches the first maxPrefetchBytes of b, which must not be empty. The processor fetches the rest by
// itself once b is read sequentially.
func PrefetchStart(b []byte) {
	prefetchLines(unsafe.Pointer(&b[0]), unsafe.Pointer(&b[min(len(b), maxPrefetchBytes)-1]))
}

const maxPrefetchBytes = 256

// likelyRecord returns the first record in the home group of hash h whose tag matches, or 0 if there is none.
func (t *Table) likelyRecord(h uint64) Ref {
	s := t.segment(h)
	if s.used == 0 {
		return 0
	}
	l, tag := s.home(h), s.tagOf(h)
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

// prefetchRecords prefetches the records of group g, if that group exists, so that segment.walk stalls on memory once
// per group instead of once per record.
func (s *segment) prefetchRecords(a *Arena, g int) {
	if g == s.groups() {
		return
	}
	l := s.line(g)
	for m := l.usedSlots(); m != 0; m &= m - 1 {
		a.Prefetch(*l.ref(bits.TrailingZeros64(m)))
	}
}

// home returns the group at which the probe sequence for hash h starts.
func (s *segment) home(h uint64) line { return s.line(int(h) & (s.groups() - 1)) }
