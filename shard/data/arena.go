package data

import (
	"runtime"
	"unsafe"
)

// Ref names a record of an Arena; 0 names none.
type Ref uint32

const (
	// unit is the grain of the arena: refs count in units, so that 31 bits
	// reach 16 GiB a shard.
	unit = 8
	// pageBytes is what a size class takes at most at once: large enough that page
	// bookkeeping is rare. A class that has little takes a part of a page.
	pageBytes = 64 << 10
	pageUnits = pageBytes / unit
	pageShift = 13 // log2(pageUnits)
	// maxBlock is the largest record that lives in a page, which must hold several of its
	// class. Larger ones are largeRecords.
	maxBlock = 4096
	// maxPages bounds an arena to what a Ref can name.
	maxPages = int(largeBit) / pageUnits
	// largeBit marks a Ref of a largeRecord.
	largeBit Ref = 1 << 31
	noBlock      = 0xFFFF
	noPage       = -1
)

// page is the bookkeeping of one page, or part of a page. Free blocks are chained
// through their first two bytes by unit offset.
type page struct {
	class      int8 // -1: empty, in no class
	size       uint8
	live       uint16
	bump       uint16 // first unit never used
	free       uint16 // first free block, or noBlock
	next, prev int32  // list of pages of the class that have room
}

// full tells whether the page has no room for another block of so many units.
func (p *page) full(units uint16) bool {
	return p.free == noBlock && int(p.bump)+int(units) > minSubpageBytes/unit<<(p.size&sizeMask)
}

func (p *page) bytes() int64 { return sizeBytes(p.size) }

// Arena allocates the records of one shard.
type Arena struct {
	// Keeps makes each size class keep its last page, for an arena that is filled and
	// emptied again and again: a page may cost a page fault, and the other way another.
	RetainPages bool

	arenaCounters                   // first, with the other fields that PrefetchArena fetches
	base           []unsafe.Pointer // of each page; nil: not held
	pages          []page
	partial        [numClasses]int32
	classPageUnits [numClasses]uint32 // units in the pages of each class
	spare          []int32            // numbers of pages that are not held
	// empty is a page that is held but in no class, or noPage. A collection that grows
	// goes through many classes: each takes a page which the one before has left.
	empty     int32
	resources *arenaResources
	cleanup   runtime.Cleanup

	large     []largeRecord
	largeFree []uint32
	// largeIndexBytes is what the two slices above have been charged with.
	largeIndexBytes int64
}

// sums are what an arena holds.
type arenaCounters struct {
	used      int64 // bytes in live blocks, and in large records
	resident  int64 // bytes in pages
	largeUsed int64
	next      Ref   // the block behind the newest one, where the next may come: a hint for prefetching
	heap      int64 // see AddHeapBytes
	maxPages  int   // see SetMaxPages
}

// TableBytes is the typical share of one record in its table: a place of 5 bytes, in a table that is two thirds full. It
// is used for estimates such as MEMORY USAGE. The accounting for maxmemory counts the tables themselves.
const TableBytes = 8

// NewArena returns an empty arena. Its memory goes back to the pool at Close, or
// when the arena is garbage.
func NewArena() *Arena {
	a := &Arena{large: make([]largeRecord, 1), resources: &arenaResources{}, empty: noPage}
	a.maxPages = maxPages
	for i := range a.partial {
		a.partial[i] = noPage
	}
	a.cleanup = runtime.AddCleanup(a, (*arenaResources).release, a.resources)
	return a
}

// Close gives all memory back. No Ref is valid afterwards.
func (a *Arena) Close() {
	a.cleanup.Stop()
	a.resources.release()
	*a = *NewArena()
}

// Used returns the bytes in live records, rounded up to their blocks.
func (a *Arena) Used() int64 { return a.used }

// Resident returns the bytes held from the operating system for live records:
// Used and what fragmentation costs.
func (a *Arena) Resident() int64 { return a.resident + a.largeUsed }

func (a *Arena) ptr(r Ref) unsafe.Pointer {
	return unsafe.Add(a.base[r>>pageShift], uintptr(r&(pageUnits-1))*unit)
}

// alloc returns a block of at least n bytes, n ≤ maxBlock. Its content is undefined.
func (a *Arena) alloc(n int) Ref {
	class := classOf[(n+unit-1)/unit]
	i := a.partial[class]
	if i == noPage {
		i = a.addPage(int8(class))
	}
	p := &a.pages[i]
	units := classUnits[class]
	var at uint16
	if p.free != noBlock {
		at = p.free
		p.free = *(*uint16)(unsafe.Add(a.base[i], uintptr(at)*unit))
	} else {
		at = p.bump
		p.bump += units
	}
	p.live++
	if p.full(units) {
		a.unlink(i, class)
	}
	a.used += int64(units) * unit
	a.next = Ref(i)<<pageShift | Ref(min(at+units, pageUnits-1))
	return Ref(i)<<pageShift | Ref(at)
}

// release gives back the block at r.
func (a *Arena) release(r Ref) {
	i := int32(r >> pageShift)
	at := uint16(r & (pageUnits - 1))
	p := &a.pages[i]
	class := uint8(p.class)
	units := classUnits[class]
	wasFull := p.full(units)
	*(*uint16)(unsafe.Add(a.base[i], uintptr(at)*unit)) = p.free
	p.free = at
	p.live--
	a.used -= int64(units) * unit
	if wasFull {
		a.link(i, class)
	}
	if p.live == 0 && !(a.RetainPages && p.next == noPage && p.prev == noPage) {
		a.unlink(i, class)
		a.classPageUnits[class] -= uint32(p.bytes() / unit)
		a.retire(i)
	}
}

func (a *Arena) link(i int32, class uint8) {
	head := a.partial[class]
	a.pages[i].next, a.pages[i].prev = head, noPage
	if head != noPage {
		a.pages[head].prev = i
	}
	a.partial[class] = i
}

func (a *Arena) unlink(i int32, class uint8) {
	p := &a.pages[i]
	if p.prev != noPage {
		a.pages[p.prev].next = p.next
	} else {
		a.partial[class] = p.next
	}
	if p.next != noPage {
		a.pages[p.next].prev = p.prev
	}
}

// takePage gets an empty page and gives it to class.
func (a *Arena) addPage(class int8) int32 {
	size := uint8(fullSize)
	if !a.RetainPages {
		size = nextPageSize(class, a.classPageUnits[class])
	}
	if a.empty != noPage && (a.pages[a.empty].size > size || a.pages[a.empty].size < minPageSize[class]) {
		a.Trim()
	}
	i := a.empty
	if a.empty = noPage; i == noPage {
		i = a.acquirePage(size)
	}
	p := &a.pages[i]
	*p = page{class: class, size: p.size, free: noBlock}
	a.classPageUnits[class] += uint32(p.bytes() / unit)
	a.link(i, uint8(class))
	return i
}

// nextSize is how large the next page of a class is to be that has so many units: a part of
// them, so that what its records do not fill is never much beside them.
func nextPageSize(class int8, units uint32) uint8 {
	size := minPageSize[class]
	for size < fullSize && uint32(sizeBytes(size+1)/unit) <= units/pageGrowthDivisor {
		size++
	}
	return size
}

// hold takes a page from the pool.
func (a *Arena) acquirePage(size uint8) int32 {
	if len(a.spare) == 0 {
		if len(a.pages) >= a.maxPages {
			panic("data: arena is full: a shard holds at most 16 GiB of records")
		}
		if len(a.pages) == 0 { // no page is number 0, so no record has Ref 0
			a.pages, a.base = append(a.pages, page{class: -1}), append(a.base, nil)
		}
		a.spare = append(a.spare, int32(len(a.pages)))
		a.pages, a.base = append(a.pages, page{class: -1}), append(a.base, nil)
		a.resources.pages, a.resources.base = a.pages, a.base
	}
	i := a.spare[len(a.spare)-1]
	a.spare = a.spare[:len(a.spare)-1]
	a.base[i] = subpages.get(size)
	a.pages[i].size = size
	a.resident += sizeBytes(size)
	return i
}

// retire takes a page without records out of its class. One of them is kept for the
// next class that needs a page, until Trim or the end of the last record.
func (a *Arena) retire(i int32) {
	a.pages[i].class = -1
	if a.empty == noPage && a.resident > a.pages[i].bytes() && !a.RetainPages {
		a.empty = i
		return
	}
	a.releasePage(i)
	if a.empty != noPage && a.resident == a.pages[a.empty].bytes() {
		a.Trim()
	}
}

// Trim frees what the arena only keeps for reuse: an empty page, and the slots for large records if it has no such
// records. It is to be called now and then.
func (a *Arena) Trim() {
	if len(a.largeFree) > 0 && len(a.largeFree) == len(a.large)-1 {
		a.releaseLargeIndex()
	}
	if a.empty != noPage {
		a.releasePage(a.empty)
		a.empty = noPage
	}
}

func (a *Arena) releasePage(i int32) {
	a.resident -= a.pages[i].bytes()
	subpages.put(a.base[i], a.pages[i].size)
	a.base[i] = nil
	a.spare = append(a.spare, i)
}
