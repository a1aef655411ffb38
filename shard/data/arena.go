package data

import (
	"runtime"
	"unsafe"
)

// Ref identifies a record in an Arena. The zero Ref means no record.
type Ref uint32

const (
	// unit is the allocation granularity in bytes. Refs count in units, so 31 bits can address 16 GiB per shard.
	unit = 8
	// pageBytes is the size of a full page, which is the most memory that a size class acquires at once. It is large
	// enough to make page bookkeeping rare. A class with few records uses smaller subpages instead.
	pageBytes = 64 << 10
	pageUnits = pageBytes / unit
	pageShift = 13 // log2(pageUnits)
	// maxBlock is the maximum size of a record that is stored in a page. It is small enough for a page to hold several
	// blocks. Anything larger is a largeRecord.
	maxBlock = 4096
	// maxPages limits an arena to the range that a Ref can address.
	maxPages = int(largeBit) / pageUnits
	// largeBit is set in the Ref of a largeRecord.
	largeBit Ref = 1 << 31
	noBlock      = 0xFFFF
	noPage       = -1
)

// page is the metadata of one page or subpage. Free blocks form a linked list, in which the first two bytes of each
// block hold the offset of the next, in units.
type page struct {
	class      int8   // -1 if the page is empty and belongs to no class
	size       uint8  // page size number, not bytes; see sizeBytes
	live       uint16 // number of allocated blocks
	bump       uint16 // first unit that has never been allocated
	free       uint16 // first free block, or noBlock
	next, prev int32  // links in the class's list of pages with free blocks, or to itself while draining
}

// full reports whether the page has no space for another block of the given number of units.
func (p *page) full(units uint16) bool {
	return p.free == noBlock && int(p.bump)+int(units) > minSubpageBytes/unit<<(p.size&sizeMask)
}

func (p *page) bytes() int64 { return sizeBytes(p.size) }

// Arena allocates the records of one shard. It is not safe for concurrent use.
type Arena struct {
	// RetainPages makes each size class keep one page with free blocks, even when that page is empty. It suits an arena
	// that is repeatedly filled and emptied, because acquiring and releasing a page can each cost a page fault.
	RetainPages bool

	arenaCounters                   // placed first, next to the other fields that PrefetchMetadata fetches
	base           []unsafe.Pointer // base address of each page; nil if the page is not held
	pages          []page
	partial        [numClasses]int32  // first page with free blocks in each class, or noPage
	classPageUnits [numClasses]uint32 // total size of each class's pages, in units
	spare          []int32            // unused page numbers
	// empty is a cached empty page that belongs to no class, or noPage. A growing collection passes through many size
	// classes, and each class can reuse the page that the previous class vacated.
	empty     int32
	resources *arenaResources
	cleanup   runtime.Cleanup

	large     []largeRecord
	largeFree []uint32
	// largeIndexBytes is the number of bytes currently charged for large and largeFree.
	largeIndexBytes int64
	huge            []Ref // see HugeRecords

	draining    bool   // some pages may be draining; see Drain
	repackRound uint32 // the last round that Repack has begun
	repackLeft  int    // Repack has yet to examine the pages below this number
}

// arenaCounters holds an arena's memory counters and other frequently read fields.
type arenaCounters struct {
	used      int64 // bytes in live blocks, and in large records
	resident  int64 // bytes in pages
	largeUsed int64
	next      Ref   // prefetch hint: the block after the most recently allocated one
	heap      int64 // see AddHeapBytes
	maxPages  int   // see SetMaxPages
}

// TableBytes is the typical table overhead per record: a 5-byte slot in a table that is two thirds full. It is used for
// estimates such as MEMORY USAGE. The accounting for maxmemory measures the tables themselves.
const TableBytes = 8

// NewArena returns an empty arena. Its memory is returned to the pool on Close, or when the arena is garbage collected.
func NewArena() *Arena {
	a := &Arena{}
	a.init()
	return a
}

// init resets the arena to the empty state. It must work in place, because the cleanup is tied to the arena's address.
// A copied Arena would lose its pages as soon as the original was garbage collected.
func (a *Arena) init() {
	*a = Arena{large: make([]largeRecord, 1), resources: &arenaResources{}, empty: noPage}
	a.maxPages = maxPages
	for i := range a.partial {
		a.partial[i] = noPage
	}
	a.cleanup = runtime.AddCleanup(a, (*arenaResources).release, a.resources)
}

// Close releases all of the arena's memory and invalidates every Ref. The arena is then empty and can be used again.
func (a *Arena) Close() {
	a.cleanup.Stop()
	a.resources.release()
	a.init()
}

// Used returns the size in bytes of all live records, rounded up to their block sizes.
func (a *Arena) Used() int64 { return a.used }

// Resident returns the bytes of memory held for live records, which is Used plus fragmentation.
func (a *Arena) Resident() int64 { return a.resident + a.largeUsed }

func (a *Arena) ptr(r Ref) unsafe.Pointer {
	return unsafe.Add(a.base[r>>pageShift], uintptr(r&(pageUnits-1))*unit)
}

// alloc returns an uninitialized block of at least n bytes. n must not exceed maxBlock.
func (a *Arena) alloc(n int) Ref {
	class := classOf[(n+unit-1)/unit]
	i := a.partial[class]
	if i == noPage {
		i = a.addPage(int8(class))
	}
	p := &a.pages[i]
	units := classUnits[class]
	var offset uint16
	if p.free != noBlock {
		offset = p.free
		p.free = *(*uint16)(unsafe.Add(a.base[i], uintptr(offset)*unit))
	} else {
		offset = p.bump
		p.bump += units
	}
	p.live++
	if p.full(units) {
		a.unlink(i, class)
	}
	a.used += int64(units) * unit
	a.next = Ref(i)<<pageShift | Ref(min(offset+units, pageUnits-1))
	return Ref(i)<<pageShift | Ref(offset)
}

// release frees the block at r.
func (a *Arena) release(r Ref) {
	i := int32(r >> pageShift)
	offset := uint16(r & (pageUnits - 1))
	p := &a.pages[i]
	class := uint8(p.class)
	units := classUnits[class]
	wasFull := p.full(units)
	*(*uint16)(unsafe.Add(a.base[i], uintptr(offset)*unit)) = p.free
	p.free = offset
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

// addPage assigns an empty page to class and returns its number. An arena that is short of pages prefers a page that
// it was draining, so that compaction cannot exhaust it.
func (a *Arena) addPage(class int8) int32 {
	if a.draining && a.Full() {
		a.StopDraining()
		if a.partial[class] != noPage {
			return a.partial[class]
		}
	}
	size := uint8(fullSize)
	if !a.RetainPages {
		size = nextPageSize(class, a.classPageUnits[class])
	}
	if a.empty != noPage && (a.pages[a.empty].size > size || a.pages[a.empty].size < minPageSize[class]) {
		a.Trim()
	}
	i := a.empty
	a.empty = noPage
	if i == noPage {
		i = a.acquirePage(size)
	}
	p := &a.pages[i]
	*p = page{class: class, size: p.size, free: noBlock}
	a.classPageUnits[class] += uint32(p.bytes() / unit)
	a.link(i, uint8(class))
	return i
}

// nextPageSize returns the size of a class's next page, given the total units in its existing pages. The new page is a
// fraction of that total, which keeps unused space small relative to the data.
func nextPageSize(class int8, units uint32) uint8 {
	size := minPageSize[class]
	for size < fullSize && uint32(sizeBytes(size+1)/unit) <= units/pageGrowthDivisor {
		size++
	}
	return size
}

// acquirePage gets a page of the given size from the pool and returns its number.
func (a *Arena) acquirePage(size uint8) int32 {
	if len(a.spare) == 0 {
		if len(a.pages) >= a.maxPages {
			panic("data: arena is full: a shard holds at most 16 GiB of records")
		}
		if len(a.pages) == 0 { // page 0 is reserved, so that no record has Ref 0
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

// retire removes an empty page from its class. Unless RetainPages is set, the arena caches one empty page for reuse by
// any class, until Trim is called or the last record is freed.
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

// Trim frees the memory that the arena caches for reuse: the empty page and, if there are no large records, the slices
// that track them. Call it periodically.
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
