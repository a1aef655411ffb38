package data

import (
	"math/bits"
	"sync"
	"unsafe"
)

const (
	// regionBytes is the number of bytes mapped from the operating system at a time.
	regionBytes = 8 << 20
	// blockBytes is the size of a huge page. Huge pages speed up random access by avoiding most TLB misses.
	blockBytes = 2 << 20
	blockPages = blockBytes / pageBytes
	// allFree is the free mask of a block with no page in use.
	allFree = 1<<blockPages - 1
	// maxIdleBlocks is the number of unused blocks (16 MiB in total) that keep their physical memory for reuse.
	maxIdleBlocks = 8
	// sparseBelow and denseFrom are thresholds on a block's pages in use. Below sparseBelow, a huge page would occupy
	// more than four times the memory in use, so the block switches to regular pages and discards its free pages. It
	// switches back to a huge page at denseFrom.
	sparseBelow = blockPages / 4
	denseFrom   = blockPages / 2
)

// pool provides pages to all arenas in the process, so that shards share huge pages instead of each filling its own.
var pool = pagePool{byAddr: map[uintptr]*block{}}

// block is one huge page, divided into arena pages. It is unrelated to the blocks of an Arena, which hold records.
type block struct {
	base      unsafe.Pointer
	free      uint32 // one bit per free page
	listIndex int    // index in its byRank list
	sparse    bool   // huge pages are disabled
	idle      bool   // no page is in use, but the physical memory is retained
}

func (b *block) inUse() int { return blockPages - bits.OnesCount32(b.free) }

// rank returns the block's allocation priority. Pages are allocated from the highest-ranked block. Fuller blocks rank
// higher, and an unused block ranks higher if it still has physical memory. A block at fullRank has no free page.
func (b *block) rank() int {
	switch n := b.inUse(); {
	case n > 0:
		return n + 1
	case b.idle:
		return idleRank
	}
	return 0
}

const (
	idleRank = 1
	fullRank = blockPages + 1
)

func (b *block) bytes() []byte { return unsafe.Slice((*byte)(b.base), blockBytes) }

func (b *block) page(i int) []byte { return b.bytes()[i*pageBytes : (i+1)*pageBytes] }

// pagePool allocates pages from the fullest blocks, so that the other blocks can become empty. It normally releases
// memory a whole block at a time, because the kernel would soon fill in smaller holes to form a huge page again.
type pagePool struct {
	mu     sync.Mutex
	byRank [fullRank + 1][]*block
	byAddr map[uintptr]*block // keyed by address / blockBytes
	idle   int
}

// get returns a page. Its memory may be dirty.
func (p *pagePool) get() unsafe.Pointer {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.fullest()
	if b == nil {
		p.grow()
		b = p.fullest()
	}
	p.unlist(b)
	defer p.list(b)
	if b.idle {
		b.idle = false
		p.idle--
	}
	i := bits.TrailingZeros32(b.free)
	b.free &^= 1 << i
	if b.sparse && b.inUse() >= denseFrom {
		b.sparse = false
		adviseHuge(b.bytes())
	}
	return unsafe.Add(b.base, i*pageBytes)
}

// fullest returns the block to allocate from next, or nil if no block has a free page.
func (p *pagePool) fullest() *block {
	for rank := fullRank - 1; rank >= 0; rank-- {
		if list := p.byRank[rank]; len(list) > 0 {
			return list[len(list)-1]
		}
	}
	return nil
}

func (p *pagePool) grow() {
	region := unsafe.Pointer(unsafe.SliceData(mapMemory(regionBytes)))
	for at := regionBytes - blockBytes; at >= 0; at -= blockBytes { // the lowest address is used first
		b := &block{base: unsafe.Add(region, at), free: allFree}
		p.byAddr[uintptr(b.base)/blockBytes] = b
		p.list(b)
	}
}

func (p *pagePool) put(page unsafe.Pointer) {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.byAddr[uintptr(page)/blockBytes]
	i := int(uintptr(page)-uintptr(b.base)) / pageBytes
	p.unlist(b)
	defer p.list(b)
	b.free |= 1 << i
	switch {
	case b.free == allFree:
		p.retire(b)
	case b.sparse:
		discard(b.page(i))
	}
}

// maxReclaimBlocks is the maximum number of blocks that one call to Reclaim makes sparse. It limits the call to about
// 100 µs.
const maxReclaimBlocks = 16

// Reclaim releases the free memory of mostly empty blocks and of idle blocks and extents, and decides when arenas
// repack. Call it about ten times per second. This work is not done on every free, because a mostly empty block is
// often about to be emptied or refilled anyway.
func Reclaim() {
	reclaimer.reclaim()
	extents.reclaim()
}

// MappedBytes returns the memory outside the Go heap that the process uses for pages and extents.
func MappedBytes() int64 {
	pages, _, _ := pool.usage()
	extents.mu.Lock()
	defer extents.mu.Unlock()
	return pages + int64(extents.inUse)
}

// reclaim makes some of the blocks sparse that have fewer than the given number of pages in use.
func (p *pagePool) reclaim(below int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next, reclaimed := p.fullest(), 0
	for rank := 2; rank <= below; rank++ { // 1 to below-1 pages are in use
		for _, b := range p.byRank[rank] {
			if b.sparse || b == next {
				continue
			}
			if reclaimed++; reclaimed > maxReclaimBlocks {
				return
			}
			p.makeSparse(b)
		}
	}
}

// makeSparse disables huge pages for the block and discards its free pages.
func (p *pagePool) makeSparse(b *block) {
	b.sparse = true
	adviseSmall(b.bytes())
	for free := b.free; free != 0; free &= free - 1 {
		discard(b.page(bits.TrailingZeros32(free)))
	}
}

// retire handles a block that has become unused. It either retains the block's physical memory or discards it.
func (p *pagePool) retire(b *block) {
	if b.sparse {
		b.sparse = false
		adviseHuge(b.bytes())
	} else if p.idle < maxIdleBlocks {
		b.idle = true
		p.idle++
		return
	}
	discard(b.bytes())
}

// unlist removes the block from its list. Call it before changing the block's rank.
func (p *pagePool) unlist(b *block) {
	list := p.byRank[b.rank()]
	last := list[len(list)-1]
	list[b.listIndex], last.listIndex = last, b.listIndex
	list[len(list)-1] = nil
	p.byRank[b.rank()] = list[:len(list)-1]
}

func (p *pagePool) list(b *block) {
	list := &p.byRank[b.rank()]
	b.listIndex = len(*list)
	*list = append(*list, b)
}

// arenaResources tracks the pages and extents that an arena holds. It is separate from the Arena so that a cleanup
// function can release them after the Arena is garbage collected.
type arenaResources struct {
	base    []unsafe.Pointer // same as Arena.base
	pages   []page           // same as Arena.pages
	extents map[*Extent]int  // number of records whose values are in each extent
}

func (r *arenaResources) addExtent(e *Extent) {
	if r.extents == nil {
		r.extents = map[*Extent]int{}
	}
	r.extents[e]++
}

func (r *arenaResources) dropExtent(e *Extent) {
	if r.extents[e]--; r.extents[e] == 0 {
		delete(r.extents, e)
	}
	e.Release()
}

func (r *arenaResources) release() {
	for e, refs := range r.extents {
		for range refs {
			e.Release()
		}
	}
	for i, base := range r.base {
		if base != nil {
			subpages.put(base, r.pages[i].size)
		}
	}
	*r = arenaResources{}
}
