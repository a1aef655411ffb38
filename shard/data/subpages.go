package data

import (
	"math/bits"
	"sync"
	"unsafe"
)

// Arenas take pages of these sizes: 1 KiB for size 0, each twice the one before. All but
// the last are parts of a page, so that a node may have many shards that hold little.
const (
	minSubpageBytes = 1 << 10
	fullSize        = 6 // pageBytes
	sizeMask        = 7
	// growthPart is which part of what a size class has its next page may be.
	pageGrowthDivisor = 4
)

func sizeBytes(size uint8) int64 { return minSubpageBytes << (size & sizeMask) }

// parts lends what arenas take: pages of the pool, and parts of them.
var subpages = subpagePool{pages: &pool, byAddr: map[uintptr]*splitPage{}}

// parted is a page that is lent in parts of one size.
type splitPage struct {
	base      unsafe.Pointer
	free      uint64 // a bit for each part that is not lent
	listIndex int    // in its list
}

// partPool takes parts from the pages of which most is lent, so that the others get empty
// and go back.
type subpagePool struct {
	pages  *pagePool
	mu     sync.Mutex
	sizes  [fullSize]subpageClass
	byAddr map[uintptr]*splitPage // by address / pageBytes
}

// partSize has the pages that are lent in parts of one size, unless they have no free part.
type subpageClass struct {
	byInUse  [pageBytes / minSubpageBytes][]*splitPage
	nonEmpty uint64 // a bit for each list that is not empty
}

// take returns a page of this size, whose memory may be dirty.
func (p *subpagePool) get(size uint8) unsafe.Pointer {
	if size == fullSize {
		return p.pages.get()
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s := &p.sizes[size]
	var from *splitPage
	if s.nonEmpty == 0 {
		from = &splitPage{base: p.pages.get(), free: allSubpagesFree(size)}
		p.byAddr[uintptr(from.base)/pageBytes] = from
	} else {
		inUse := bits.Len64(s.nonEmpty) - 1
		from = s.byInUse[inUse][len(s.byInUse[inUse])-1]
		s.unlist(from, size)
	}
	i := bits.TrailingZeros64(from.free)
	from.free &^= 1 << i
	s.list(from, size)
	return unsafe.Add(from.base, int64(i)*sizeBytes(size))
}

// give takes back what take has returned for this size.
func (p *subpagePool) put(part unsafe.Pointer, size uint8) {
	if size == fullSize {
		p.pages.put(part)
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	s, page := &p.sizes[size], p.byAddr[uintptr(part)/pageBytes]
	s.unlist(page, size)
	page.free |= 1 << (int64(uintptr(part)-uintptr(page.base)) / sizeBytes(size))
	if page.free == allSubpagesFree(size) {
		delete(p.byAddr, uintptr(page.base)/pageBytes)
		p.pages.put(page.base)
		return
	}
	s.list(page, size)
}

// allParts is a page of which no part is lent.
func allSubpagesFree(size uint8) uint64 { return 1<<(pageBytes/sizeBytes(size)) - 1 }

func (q *splitPage) inUse(size uint8) int { return bits.OnesCount64(allSubpagesFree(size) &^ q.free) }

// unlist takes the page out of its list, before it changes.
func (s *subpageClass) unlist(q *splitPage, size uint8) {
	if q.free == 0 {
		return
	}
	n := q.inUse(size)
	list := s.byInUse[n]
	last := list[len(list)-1]
	list[q.listIndex], last.listIndex = last, q.listIndex
	list[len(list)-1] = nil
	if s.byInUse[n] = list[:len(list)-1]; len(list) == 1 {
		s.nonEmpty &^= 1 << n
	}
}

func (s *subpageClass) list(q *splitPage, size uint8) {
	if q.free == 0 {
		return
	}
	n := q.inUse(size)
	q.listIndex = len(s.byInUse[n])
	s.byInUse[n] = append(s.byInUse[n], q)
	s.nonEmpty |= 1 << n
}
