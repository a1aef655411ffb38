package data

import (
	"math/bits"
	"sync"
	"unsafe"
)

const (
	// regionBytes is what is mapped from the operating system at once.
	regionBytes = 8 << 20
	// blockBytes is a huge page, which makes random access cheaper by most of its
	// TLB misses.
	blockBytes = 2 << 20
	blockPages = blockBytes / pageBytes
	// allFree is a block of which no page is lent.
	allFree = 1<<blockPages - 1
	// maxIdleBlocks is how many blocks that nobody uses keep their memory for the
	// next arena that needs some: 16 MiB.
	maxIdleBlocks = 8
	// sparseBelow is how many lent pages are too few for a huge page: its memory
	// would be four times what is used. Such a block has small pages, and gives back
	// those that are free, until denseFrom pages are lent again.
	sparseBelow = blockPages / 4
	denseFrom   = blockPages / 2
)

// pool lends pages to all arenas of the process, so that many shards share huge
// pages instead of each filling its own. It and parts are what is shared between shards.
var pool = pagePool{byAddr: map[uintptr]*block{}}

// block is a huge page's worth of pages.
type block struct {
	base      unsafe.Pointer
	free      uint32 // a bit for each page that is not lent
	listIndex int    // in its list
	sparse    bool   // has small pages
	idle      bool   // nothing is lent, but the memory is kept
}

func (b *block) inUse() int { return blockPages - bits.OnesCount32(b.free) }

// rank is the order in which blocks are taken from, the highest first: those of
// which more is lent, then those that have memory; fullRank has nothing left.
func (b *block) rank() int {
	switch n := b.inUse(); {
	case n > 0:
		return n + 1
	case b.idle:
		return 1
	}
	return 0
}

const fullRank = blockPages + 1

func (b *block) bytes() []byte { return unsafe.Slice((*byte)(b.base), blockBytes) }

func (b *block) page(i int) []byte { return b.bytes()[i*pageBytes : (i+1)*pageBytes] }

// pagePool takes pages from the blocks that are fullest, so that the others get
// empty: only the memory of a whole block goes back. (If small pieces of it did,
// the system would soon fill them up again to make a huge page.)
type pagePool struct {
	mu     sync.Mutex
	byRank [fullRank + 1][]*block
	byAddr map[uintptr]*block // by address / blockBytes
	idle   int
}

// take returns a page, whose memory may be dirty.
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

// fullest returns the block to take from, or nil if there is none.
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
	for at := regionBytes - blockBytes; at >= 0; at -= blockBytes { // the lowest is taken first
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

// tidyBlocks is how many blocks one Tidy gives small pages: some 100 µs of work.
const maxReclaimBlocks = 16

// Tidy gives back memory of blocks that are hardly used. It is to be called a few
// times a second: what is being emptied or filled at the moment is best left alone.
func Reclaim() {
	pool.reclaim()
	extents.reclaim()
}

// MappedBytes returns how much memory outside Go's heap the whole process is using for pages and extents.
func MappedBytes() int64 {
	pages := 0
	pool.mu.Lock()
	for inUse := 1; inUse <= blockPages; inUse++ {
		pages += inUse * len(pool.byRank[inUse+1])
	}
	pool.mu.Unlock()
	extents.mu.Lock()
	defer extents.mu.Unlock()
	return int64(pages)*pageBytes + int64(extents.inUse)
}

func (p *pagePool) reclaim() {
	p.mu.Lock()
	defer p.mu.Unlock()
	next, done := p.fullest(), 0
	for rank := 2; rank <= sparseBelow; rank++ { // 1 to sparseBelow-1 pages are lent
		for _, b := range p.byRank[rank] {
			if b.sparse || b == next {
				continue
			}
			if done++; done > maxReclaimBlocks {
				return
			}
			p.makeSparse(b)
		}
	}
}

// thin gives the block small pages and discards those that are free.
func (p *pagePool) makeSparse(b *block) {
	b.sparse = true
	adviseSmall(b.bytes())
	for free := b.free; free != 0; free &= free - 1 {
		discard(b.page(bits.TrailingZeros32(free)))
	}
}

// emptied keeps the memory of a block that nobody uses, or gives it back.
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

// unlist takes the block out of its list, before it changes.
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

// holding is the pages and extents that an arena holds, apart from the arena itself so that
// they can be given back when it is garbage.
type arenaResources struct {
	base    []unsafe.Pointer // the arena's
	pages   []page           // the arena's
	extents map[*Extent]int  // how many records have their values in it
}

func (h *arenaResources) addExtent(e *Extent) {
	if h.extents == nil {
		h.extents = map[*Extent]int{}
	}
	h.extents[e]++
}

func (h *arenaResources) dropExtent(e *Extent) {
	if h.extents[e]--; h.extents[e] == 0 {
		delete(h.extents, e)
	}
	e.Release()
}

func (h *arenaResources) release() {
	for e, times := range h.extents {
		for range times {
			e.Release()
		}
	}
	for i, base := range h.base {
		if base != nil {
			subpages.put(base, h.pages[i].size)
		}
	}
	*h = arenaResources{}
}
