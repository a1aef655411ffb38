package data

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Arenas use seven page sizes, numbered 0 to 6. Size 0 is 1 KiB, and each size is twice the previous one. All but the
// largest are subpages carved out of a full page, which keeps nearly empty shards cheap.
const (
	minSubpageBytes = 1 << 10
	fullSize        = 6 // the size of a full page, pageBytes
	sizeMask        = 7
	// pageGrowthDivisor limits a size class's next page to 1/pageGrowthDivisor of the memory that the class already
	// holds.
	pageGrowthDivisor = 4
)

func sizeBytes(size uint8) int64 { return minSubpageBytes << (size & sizeMask) }

// subpages is the allocator that arenas use, both for full pages and for subpages.
var subpages = subpagePool{pages: &pool, byAddr: map[uintptr]*splitPage{}}

// splitPage is a page that is divided into subpages of one size.
type splitPage struct {
	base      unsafe.Pointer
	free      uint64 // one bit per free subpage
	listIndex int    // index in its byInUse list
}

// subpagePool allocates subpages from the fullest pages, so that the other pages can become empty and return to the
// page pool.
type subpagePool struct {
	pages  *pagePool
	mu     sync.Mutex
	sizes  [fullSize]subpageClass
	byAddr map[uintptr]*splitPage // keyed by address / pageBytes
}

// subpageClass holds the pages that are split into subpages of one size and have at least one free subpage.
type subpageClass struct {
	byInUse  [pageBytes / minSubpageBytes][]*splitPage
	nonEmpty uint64 // one bit per non-empty list in byInUse
}

// fullest returns the page to allocate from next. The class must have a page.
func (s *subpageClass) fullest() *splitPage {
	list := s.byInUse[bits.Len64(s.nonEmpty)-1]
	return list[len(list)-1]
}

// get returns a page or subpage of the given size. Its memory may be dirty.
func (p *subpagePool) get(size uint8) unsafe.Pointer {
	if size == fullSize {
		return p.pages.get()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	class := &p.sizes[size]
	var page *splitPage
	if class.nonEmpty == 0 {
		page = &splitPage{base: p.pages.get(), free: allSubpagesFree(size)}
		p.byAddr[uintptr(page.base)/pageBytes] = page
	} else {
		page = class.fullest()
		class.unlist(page, size)
	}
	i := bits.TrailingZeros64(page.free)
	page.free &^= 1 << i
	class.list(page, size)
	return unsafe.Add(page.base, int64(i)*sizeBytes(size))
}

// put frees a page or subpage. size must be the size that was passed to get.
func (p *subpagePool) put(ptr unsafe.Pointer, size uint8) {
	if size == fullSize {
		p.pages.put(ptr)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s, page := &p.sizes[size], p.byAddr[uintptr(ptr)/pageBytes]
	s.unlist(page, size)
	page.free |= 1 << (int64(uintptr(ptr)-uintptr(page.base)) / sizeBytes(size))
	if page.free == allSubpagesFree(size) {
		delete(p.byAddr, uintptr(page.base)/pageBytes)
		p.pages.put(page.base)
		return
	}
	s.list(page, size)
}

// allSubpagesFree returns the free mask of a page with no subpage in use.
func allSubpagesFree(size uint8) uint64 { return 1<<(pageBytes/sizeBytes(size)) - 1 }

func (p *splitPage) inUse(size uint8) int { return bits.OnesCount64(allSubpagesFree(size) &^ p.free) }

// unlist removes the page from its list. Call it before changing the page's free mask.
func (s *subpageClass) unlist(p *splitPage, size uint8) {
	if p.free == 0 {
		return
	}
	n := p.inUse(size)
	list := s.byInUse[n]
	last := list[len(list)-1]
	list[p.listIndex], last.listIndex = last, p.listIndex
	list[len(list)-1] = nil
	s.byInUse[n] = list[:len(list)-1]
	if len(list) == 1 {
		s.nonEmpty &^= 1 << n
	}
}

func (s *subpageClass) list(p *splitPage, size uint8) {
	if p.free == 0 {
		return
	}
	n := p.inUse(size)
	p.listIndex = len(s.byInUse[n])
	s.byInUse[n] = append(s.byInUse[n], p)
	s.nonEmpty |= 1 << n
}
