package data

import (
	"math"
	"math/bits"
	"sync"
	"sync/atomic"
	"unsafe"
)

// The pages of all arenas are interleaved in the pool's blocks, so freeing half of the pages empties hardly any block.
// Discarding the free pages would give up huge pages for the remaining data. The pool therefore asks the arenas to
// repack: each copies its pages into fuller blocks. No Ref changes, because a Ref holds a page's number.

const (
	// reviewCalls is the number of calls to Reclaim for which memory must stay unused before the pool acts on it.
	reviewCalls = 30
	// The pool tolerates gaps of minGapBytes, or of 1/gapDivisor of the memory in use if that is more.
	minGapBytes = 2 * blockBytes
	gapDivisor  = 24
	// packedFrom is the number of pages in use from which a block is not worth emptying.
	packedFrom = blockPages - 1
	// One call of Repack examines at most repackPages pages and copies about repackBytes, which takes about 100 µs.
	repackPages = 1024
	repackBytes = 512 << 10
)

// reclaimer is the state of Reclaim.
var reclaimer = pageReclaimer{subpages: &subpages}

// pageReclaimer decides when arenas repack and when the pool discards memory.
type pageReclaimer struct {
	subpages *subpagePool
	round    atomic.Uint32 // incremented to make every arena repack once

	mu        sync.Mutex
	calls     int
	minGaps   int64 // fewest bytes in gaps since the last review
	minIdle   int   // fewest idle blocks since the last review
	roundGaps int64 // bytes in gaps when the last round began, or 0 if they have been tolerable since
	// stuck means that the last round did not close the gaps, for example because some arenas are not being repacked.
	stuck bool
}

func (r *pageReclaimer) reclaim() {
	r.mu.Lock()
	defer r.mu.Unlock()
	pages := r.subpages.pages
	if r.stuck {
		pages.reclaim(packedFrom)
	} else {
		pages.reclaim(sparseBelow)
	}
	inUse, gaps, idle := pages.usage()
	r.minGaps, r.minIdle = min(r.minGaps, gaps+r.subpages.gaps()), min(r.minIdle, idle)
	if r.calls++; r.calls%reviewCalls == 0 {
		r.review(inUse)
	}
}

// review acts on the memory that has been unused since the previous review.
func (r *pageReclaimer) review(inUse int64) {
	r.subpages.pages.discardIdle(r.minIdle)
	switch r.stuck = false; {
	case r.minGaps <= max(minGapBytes, inUse/gapDivisor):
		r.roundGaps = 0
	case max(r.minGaps-r.roundGaps, r.roundGaps-r.minGaps) > blockBytes/2:
		r.roundGaps = r.minGaps
		r.round.Add(1)
	default:
		r.stuck = true
	}
	r.minGaps, r.minIdle = math.MaxInt64, math.MaxInt
}

// Repack moves a few of the arena's pages if the pool has asked for that, and reports whether more remain. Call it
// periodically. Refs remain valid, but slices of keys and values do not.
func (a *Arena) Repack() (hasMore bool) {
	if round := reclaimer.round.Load(); a.repackLeft == 0 && a.repackRound != round {
		a.repackRound, a.repackLeft = round, len(a.pages)
	}
	for n, copied := 0, int64(0); a.repackLeft > 0 && n < repackPages && copied < repackBytes; n++ {
		a.repackLeft--
		from, size := a.base[a.repackLeft], a.pages[a.repackLeft].size
		if from == nil || !subpages.hasFullerPlace(from, size) {
			continue
		}
		a.base[a.repackLeft] = subpages.get(size)
		copyMemory(a.base[a.repackLeft], from, sizeBytes(size))
		poison(from, sizeBytes(size))
		subpages.put(from, size)
		copied += sizeBytes(size)
	}
	return a.repackLeft > 0
}

// hasFullerPlace reports whether get would now return memory from another block or page that is at least as full as the
// one that contains ptr.
func (p *subpagePool) hasFullerPlace(ptr unsafe.Pointer, size uint8) bool {
	if size == fullSize {
		return p.pages.hasFullerPlace(ptr)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	page := p.byAddr[uintptr(ptr)/pageBytes]
	return page.free != 0 && page != p.sizes[size].fullest()
}

func (p *pagePool) hasFullerPlace(page unsafe.Pointer) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	b := p.byAddr[uintptr(page)/blockBytes]
	return b.inUse() < packedFrom && b != p.fullest()
}

// gaps returns the size in bytes of all free subpages.
func (p *subpagePool) gaps() (bytes int64) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for size := range uint8(fullSize) {
		for lists := p.sizes[size].nonEmpty; lists != 0; lists &= lists - 1 {
			inUse := bits.TrailingZeros64(lists)
			bytes += int64(len(p.sizes[size].byInUse[inUse])) * (pageBytes - int64(inUse)*sizeBytes(size))
		}
	}
	return bytes
}

// usage returns the bytes in allocated pages, the bytes in free pages that occupy physical memory between them, and the
// number of idle blocks.
func (p *pagePool) usage() (inUse, gaps int64, idle int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	inUse = int64(len(p.byRank[fullRank])) * blockBytes
	for _, list := range p.byRank[idleRank+1 : fullRank] {
		for _, b := range list {
			if inUse += int64(b.inUse()) * pageBytes; !b.sparse {
				gaps += int64(blockPages-b.inUse()) * pageBytes
			}
		}
	}
	return inUse, gaps, p.idle
}

// discardIdle releases the physical memory of up to n idle blocks.
func (p *pagePool) discardIdle(n int) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for range min(n, p.idle) {
		b := p.byRank[idleRank][0]
		p.unlist(b)
		b.idle = false
		p.idle--
		discard(b.bytes())
		p.list(b)
	}
}
