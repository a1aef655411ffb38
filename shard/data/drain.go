package data

import (
	"unsafe"

	"github.com/troupedb/troupe/actors/invariants"
)

// Deletions leave pages partly filled. The arena does not know who refers to a record, so its owner compacts it: the
// owner calls Drain, passes every Ref that it can update to Relocate, and calls StopDraining. The arena remains usable
// throughout, and a record that the owner omits only keeps its page alive.
//
// A draining page is not full and is linked to itself instead of into its class's list. Nothing is therefore allocated
// from it, and neither alloc nor release has to check for it.

// fillLevels is the number of levels into which Drain sorts pages by the fraction of their blocks that are in use.
const fillLevels = 16

// Unused returns the number of bytes in the arena's pages that hold no record.
func (a *Arena) Unused() int64 { return a.Resident() - a.used }

// blocks returns the number of blocks that fit in the page.
func (p *page) blocks() int32 { return int32(p.bytes()/unit) / int32(classUnits[p.class]) }

func (p *page) fillLevel() int32 { return int32(p.live) * fillLevels / p.blocks() }

// partialPages iterates over the pages that have both records and free blocks.
func (a *Arena) partialPages(yield func(int32, *page) bool) {
	for i := range a.pages {
		if p := &a.pages[i]; p.live > 0 && !p.full(classUnits[p.class]) && !yield(int32(i), p) {
			return
		}
	}
}

// Drain stops allocating from the emptiest pages, and returns their size in bytes. It selects only as many as the free
// blocks of the other pages can replace, so that compaction needs no additional memory. It takes time in proportion to
// the number of pages. The arena must not be draining already.
func (a *Arena) Drain() (bytes int64) {
	var free [numClasses]int32
	var quota [numClasses][fillLevels]int32 // blocks in the pages that may be drained
	for _, p := range a.partialPages {
		free[p.class] += p.blocks() - int32(p.live)
		quota[p.class][p.fillLevel()] += p.blocks()
	}
	for class := range quota {
		for level, blocks := range quota[class] {
			quota[class][level] = min(blocks, free[class])
			free[class] -= quota[class][level]
		}
	}
	for i, p := range a.partialPages {
		if left := &quota[p.class][p.fillLevel()]; *left >= p.blocks() {
			*left -= p.blocks()
			bytes += p.bytes()
			a.drainPage(i)
		}
	}
	return bytes
}

// DrainAll is like Drain, but selects every page that is not full. It lets tests move the records of small arenas.
func (a *Arena) DrainAll() {
	for i := range a.partialPages {
		a.drainPage(i)
	}
}

func (a *Arena) drainPage(i int32) {
	p := &a.pages[i]
	a.unlink(i, uint8(p.class))
	p.next, p.prev, a.draining = i, i, true
}

// StopDraining resumes allocation from the pages that Drain selected and that still hold records.
func (a *Arena) StopDraining() {
	for i, p := range a.partialPages {
		if p.prev == i {
			a.link(i, uint8(p.class))
		}
	}
	a.draining = false
}

func (a *Arena) inDrainingPage(r Ref) bool {
	return r&largeBit == 0 && a.pages[r>>pageShift].prev == int32(r>>pageShift)
}

// Relocate moves the record *r and updates *r if the record is in a draining page. The record keeps its block size.
// If onMove is not nil, it is called while both copies are readable, and must update all other references.
func (a *Arena) Relocate(r *Ref, onMove func(from, to Ref)) {
	from := *r
	if !a.inDrainingPage(from) {
		return
	}
	size := a.Bytes(from)
	*r = a.alloc(int(size))
	copyMemory(a.ptr(*r), a.ptr(from), size)
	if onMove != nil {
		onMove(from, *r)
	}
	poison(a.ptr(from), size)
	a.release(from)
}

func copyMemory(to, from unsafe.Pointer, size int64) {
	copy(unsafe.Slice((*byte)(to), size), unsafe.Slice((*byte)(from), size))
}

// poison erases vacated memory if invariants are enabled, so that a stale reference cannot go unnoticed (memory.md,
// invariant 6).
func poison(p unsafe.Pointer, size int64) {
	if invariants.Enabled {
		clear(unsafe.Slice((*byte)(p), size))
	}
}

// Relocate calls Arena.Relocate for the records of the segment at scan position pos. It returns the position of the
// next segment, or 0 after the last one, and the number of records visited. The order of the records does not change.
func (t *Table) Relocate(a *Arena, pos uint64, onMove func(from, to Ref)) (next uint64, visited int) {
	s := t.segment(pos << (64 - ScanBits))
	s.each(func(r Ref) bool {
		if a.inDrainingPage(r) {
			a.Prefetch(r)
		}
		return true
	})
	for g := 0; s.used > 0 && g < s.groups(); g++ {
		l := s.line(g)
		for i := range groupSize {
			if *l.ctrl(i) != 0 {
				a.Relocate(l.ref(i), onMove)
			}
		}
	}
	return s.positionAfter(pos), int(s.used)
}

// Shrink reduces the segment at scan position pos to the smallest size that leaves it some room to grow. Remove does so
// only for a segment that is almost empty. The order of Each may change. The results are those of Relocate.
func (t *Table) Shrink(a *Arena, hash Hasher, pos uint64) (next uint64, visited int) {
	s := t.segment(pos << (64 - ScanBits))
	log2 := s.log2
	for log2 > 0 && int(s.used) <= maxLoad(log2-1)*15/16 {
		log2--
	}
	if log2 < s.log2 {
		s.resize(a, hash, log2)
	}
	return s.positionAfter(pos), int(s.used)
}

// positionAfter returns the scan position at which the next segment starts, or 0. pos must be within s.
func (s *segment) positionAfter(pos uint64) uint64 {
	return (pos - pos%s.width() + s.width()) % scanEnd
}
