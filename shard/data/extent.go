package data

import (
	"math/bits"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/bulk"
)

const (
	// MinExtentSize is the minimum size, in bytes, of a value that is stored in its own extent.
	MinExtentSize = 32 << 10
	// extentSteps is the number of extent size classes between consecutive powers of two.
	extentSteps = 8
	// extentRegion is the number of bytes mapped at a time for extents. A mapped page uses no physical memory until it
	// is written to.
	extentRegion = 64 << 20
	// extentStep is the number of bytes that are moved or discarded at a time, because the kernel locks the address
	// space meanwhile.
	extentStep = 8 << 20
	// maxInlineDiscard is the size of the largest extent that its last user discards itself, at about 10 GB a second.
	maxInlineDiscard = 256 << 20
	// maxIdleExtents is the number of bytes of physical memory that unused extents may retain.
	maxIdleExtents = 64 << 20
)

// extentPage is the size of the operating system's pages, which is 16 or 64 KiB on many arm64 machines. Extents must
// not share a page, because the kernel discards only whole pages, and would erase the start of the next extent.
var extentPage = os.Getpagesize()

// Extent is mapped memory outside the Go heap that holds one large value. Ownership can be transferred, so a value read
// from a socket can be stored without copying. An Extent is reference counted, and its memory returns to the pool when
// the last reference is released.
type Extent struct {
	buf          []byte
	refs         atomic.Int32
	offers       []*byte  // start addresses of the values offered from this extent
	inlineOffers [1]*byte // backing array for offers in the common case of one offer
}

// NewExtent returns an uninitialized extent of at least n bytes. The caller holds the only reference.
func NewExtent(n int) *Extent {
	bulk.MakeRoom(n)
	e := &Extent{buf: extents.get(max(n, MinExtentSize))}
	e.offers = e.inlineOffers[:0]
	e.refs.Store(1)
	return e
}

// Bytes returns the extent's memory.
func (e *Extent) Bytes() []byte { return e.buf }

// Release drops the caller's reference.
func (e *Extent) Release() {
	if e.refs.Add(-1) == 0 {
		extents.put(e.buf)
		e.buf = nil
	}
}

// Offer registers part, a subslice of the extent's memory, so that a shard that stores exactly these bytes can adopt
// them instead of copying them. From then on, the bytes are not modified while the caller holds its reference. A part
// shorter than MinExtentSize is not registered. Offer returns part. Call Withdraw to end the offer.
func (e *Extent) Offer(part []byte) []byte {
	if len(part) < MinExtentSize {
		return part
	}
	addr := unsafe.SliceData(part)
	e.offers = append(e.offers, addr)
	extents.mu.Lock()
	defer extents.mu.Unlock()
	extents.offers[addr] = e
	return part
}

// Withdraw cancels all offers and drops the caller's reference.
func (e *Extent) Withdraw() {
	extents.mu.Lock()
	for _, addr := range e.offers {
		delete(extents.offers, addr)
	}
	extents.mu.Unlock()
	e.offers = nil
	e.Release()
}

// Offered reports whether val has been registered with Extent.Offer and not yet withdrawn.
func Offered(val []byte) bool { return len(val) >= MinExtentSize && isOffered(val) }

func isOffered(val []byte) bool {
	extents.mu.Lock()
	defer extents.mu.Unlock()
	return extents.offers[unsafe.SliceData(val)] != nil
}

// acquireOffered returns the extent that offers val, with a new reference for the caller, or nil if there is none.
func acquireOffered(val []byte) *Extent {
	extents.mu.Lock()
	defer extents.mu.Unlock()
	e := extents.offers[unsafe.SliceData(val)]
	if e != nil {
		e.refs.Add(1)
	}
	return e
}

// ClearValue zeroes a part of a record's value. It leaves a long part, which must be in an extent, to the operating
// system, because a replica applies the short record that pads a value on its event loop.
func ClearValue(b []byte) {
	const minDropped, alignment = 4 << 20, 64 << 10 // The alignment is a multiple of every page size.
	if len(b) > minDropped {
		from := int(-uintptr(unsafe.Pointer(unsafe.SliceData(b))) % alignment)
		if to := from + (len(b)-from)/alignment*alignment; dropPages(b[from:to]) {
			clear(b[:from])
			b = b[to:]
		}
	}
	clear(b)
}

// MoveTo copies part, a subslice of the extent, to dst. If the caller holds the only reference, part's memory is
// released as the copy proceeds, so that a huge value never exists twice. The caller must not read part afterwards.
func (e *Extent) MoveTo(dst, part []byte) {
	const step = extentStep
	for e.refs.Load() == 1 && min(len(dst), len(part)) > step {
		bulk.Copy(dst, part[:step])
		ClearValue(part[:step])
		dst, part = dst[step:], part[step:]
	}
	bulk.Copy(dst, part)
}

// moveToExtent is like MoveTo for a dst at the start of another extent. If it can, it moves pages instead of bytes,
// which takes milliseconds for each gigabyte. That divides the kernel's mappings only at multiples of extentStep from
// the start of an extent, so no later step spans two of them.
func (e *Extent) moveToExtent(dst, part []byte) {
	if e.refs.Load() == 1 && unsafe.SliceData(part) == unsafe.SliceData(e.buf) {
		for min(len(dst), len(part)) >= extentStep && movePages(dst[:extentStep], part[:extentStep]) {
			dst, part = dst[extentStep:], part[extentStep:]
		}
	}
	e.MoveTo(dst, part)
}

// extents is the process-wide pool that provides the memory of all extents.
var extents = extentPool{offers: map[*byte]*Extent{}}

// extentPool caches extent buffers by size class. Buffers are never unmapped. An unused buffer is either warm, with its
// physical memory intact, or cold, with its physical memory discarded. Warm buffers are worth keeping because faulting
// in new memory costs as much as reading a value into it.
type extentPool struct {
	mu     sync.Mutex
	sizes  [64 * extentSteps]extentClass
	unused []byte // mapped but never handed out
	idle   int    // bytes in all warm lists
	inUse  int    // bytes in extents that are in use
	offers map[*byte]*Extent
}

// extentClass holds the unused buffers of one size class.
type extentClass struct {
	warm    [][]byte // backed by physical memory; reused last in, first out
	cold    [][]byte // physical memory has been discarded
	minWarm int      // low-water mark of len(warm) since the last reclaim, i.e. the number of buffers that went unused
}

// extentClassOf returns the index and the size in bytes of the smallest class that holds n bytes.
func extentClassOf(n int) (index, bytes int) {
	pages := (n + extentPage - 1) / extentPage
	shift := max(bits.Len(uint(pages-1))-bits.Len(extentSteps), 0)
	steps := (pages + 1<<shift - 1) >> shift
	return shift*extentSteps + steps, steps << shift * extentPage
}

func (p *extentPool) get(n int) []byte {
	index, n := extentClassOf(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inUse += n
	s := &p.sizes[index]
	if k := len(s.warm) - 1; k >= 0 {
		buf := s.warm[k]
		s.warm = s.warm[:k]
		s.minWarm = min(s.minWarm, k)
		p.idle -= n
		return buf
	}
	if k := len(s.cold) - 1; k >= 0 {
		buf := s.cold[k]
		s.cold = s.cold[:k]
		return buf
	}
	if len(p.unused) < n { // dropping the remainder is free, because it was never touched
		p.unused = mapMemory(max(extentRegion, n))
		adviseSmall(p.unused)
	}
	buf := p.unused[:n:n]
	p.unused = p.unused[n:]
	return buf
}

func (p *extentPool) put(buf []byte) {
	index, n := extentClassOf(len(buf))
	p.mu.Lock()
	p.inUse -= n
	s := &p.sizes[index]
	if p.idle+n <= maxIdleExtents {
		s.warm = append(s.warm, buf)
		p.idle += n
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	if n > maxInlineDiscard {
		go p.discardToCold(s, buf)
		return
	}
	p.discardToCold(s, buf)
}

// discardToCold discards the physical memory of buf, which must not be in any list, and adds it to the cold list.
func (p *extentPool) discardToCold(s *extentClass, buf []byte) {
	for part := range slices.Chunk(buf, extentStep) {
		discard(part)
	}
	p.mu.Lock()
	s.cold = append(s.cold, buf)
	p.mu.Unlock()
}

// reclaim discards half of the warm buffers that have gone unused since the previous call. Releasing them gradually
// preserves buffers that are needed only occasionally.
func (p *extentPool) reclaim() {
	p.discardWarm(func(s *extentClass) int { return (s.minWarm + 1) / 2 })
}

// ReleaseIdleExtents returns the memory of all unused extents to the operating system.
func ReleaseIdleExtents() { extents.discardWarm(func(s *extentClass) int { return len(s.warm) }) }

// discardWarm discards the given number of the oldest warm buffers of each class.
func (p *extentPool) discardWarm(count func(*extentClass) int) {
	for i := range p.sizes {
		s := &p.sizes[i]
		p.mu.Lock()
		if len(s.warm) == 0 {
			p.mu.Unlock()
			continue
		}
		n := count(s)
		spare := append([][]byte(nil), s.warm[:n]...)
		s.warm = append(s.warm[:0], s.warm[n:]...)
		s.minWarm = len(s.warm)
		for _, buf := range spare {
			p.idle -= len(buf)
		}
		p.mu.Unlock()
		for _, buf := range spare {
			p.discardToCold(s, buf)
		}
	}
}
