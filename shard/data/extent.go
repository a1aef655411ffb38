package data

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"unsafe"
)

const (
	// LeastExtent is the size in bytes from which on a value has an extent of its own.
	MinExtentSize = 32 << 10
	// extentPage is the grain in which the operating system gives memory.
	extentPage = 4 << 10
	// extentSteps is how many sizes there are from one power of two to the next.
	extentSteps = 8
	// extentRegion is what is mapped at once for extents, which take memory only as they
	// are written to.
	extentRegion = 64 << 20
	// maxIdleExtents is how many bytes of memory extents that nobody uses may keep.
	maxIdleExtents = 64 << 20
)

// Extent is mapped memory outside of Go's heap for one large value. It can be handed on, so
// that a value which was read from a socket stays where it was read to. Several may hold it;
// its memory is given back once the last has released it.
type Extent struct {
	buf          []byte
	refs         atomic.Int32
	offers       []*byte  // where the values begin that are offered in it
	inlineOffers [1]*byte // mostly the room of offers
}

// NewExtent returns an extent with room for n bytes, whose content is undefined. The caller
// holds it.
func NewExtent(n int) *Extent {
	e := &Extent{buf: extents.get(max(n, MinExtentSize))}
	e.offers = e.inlineOffers[:0]
	e.refs.Store(1)
	return e
}

// Room returns the extent's memory.
func (e *Extent) Bytes() []byte { return e.buf }

// Release ends the caller's hold.
func (e *Extent) Release() {
	if e.refs.Add(-1) == 0 {
		extents.put(e.buf)
		e.buf = nil
	}
}

// Offer offers a part of the extent's memory to a shard that is to keep just these bytes: it
// takes them over, instead of copying them. Nobody writes to them from then on as long as the
// caller holds the extent. It returns the part. The offer ends with Withdraw.
func (e *Extent) Offer(part []byte) []byte {
	if len(part) < MinExtentSize {
		return part
	}
	at := unsafe.SliceData(part)
	e.offers = append(e.offers, at)
	extents.mu.Lock()
	defer extents.mu.Unlock()
	extents.offers[at] = e
	return part
}

// Withdraw ends what was offered, and the caller's hold.
func (e *Extent) Withdraw() {
	extents.mu.Lock()
	for _, at := range e.offers {
		delete(extents.offers, at)
	}
	extents.mu.Unlock()
	e.offers = nil
	e.Release()
}

// Offered tells whether val is offered in an extent.
func Offered(val []byte) bool { return len(val) >= MinExtentSize && isOffered(val) }

func isOffered(val []byte) bool {
	extents.mu.Lock()
	defer extents.mu.Unlock()
	return extents.offers[unsafe.SliceData(val)] != nil
}

// offered returns the extent that val was offered in, held for the caller, or nil.
func acquireOffered(val []byte) *Extent {
	extents.mu.Lock()
	defer extents.mu.Unlock()
	e := extents.offers[unsafe.SliceData(val)]
	if e != nil {
		e.refs.Add(1)
	}
	return e
}

// extents is where the memory of all extents of the process comes from.
var extents = extentPool{offers: map[*byte]*Extent{}}

// extentPool keeps the room of extents by size. Room is never unmapped: what nobody uses
// is discarded, or stays as it is for the next extent of its size, as new memory costs as
// much again as reading a value into it.
type extentPool struct {
	mu     sync.Mutex
	sizes  [64 * extentSteps]extentClass
	unused []byte // mapped and never used
	idle   int    // bytes in all warm lists
	inUse  int    // bytes in extents that are in use
	offers map[*byte]*Extent
}

// extentSize is the room of one size that nobody uses.
type extentClass struct {
	warm    [][]byte // has memory; the last is taken first
	cold    [][]byte // has none
	minWarm int      // the fewest that were warm since the last tidy: that many are not needed
}

// sizeOfExtent returns the number of the smallest size that holds n bytes, and its bytes.
func extentClassOf(n int) (number, bytes int) {
	pages := (n + extentPage - 1) / extentPage
	shift := max(bits.Len(uint(pages-1))-bits.Len(extentSteps), 0)
	steps := (pages + 1<<shift - 1) >> shift
	return shift*extentSteps + steps, steps << shift * extentPage
}

func (p *extentPool) get(n int) []byte {
	number, n := extentClassOf(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.inUse += n
	s := &p.sizes[number]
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
	if len(p.unused) < n { // what is left has no memory yet, and costs none
		p.unused = mapMemory(max(extentRegion, n))
		adviseSmall(p.unused)
	}
	buf := p.unused[:n:n]
	p.unused = p.unused[n:]
	return buf
}

func (p *extentPool) put(buf []byte) {
	number, n := extentClassOf(len(buf))
	p.mu.Lock()
	p.inUse -= n
	s := &p.sizes[number]
	if p.idle+n <= maxIdleExtents {
		s.warm = append(s.warm, buf)
		p.idle += n
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	p.discardToCold(s, buf)
}

// cool discards room that is in no list.
func (p *extentPool) discardToCold(s *extentClass, buf []byte) {
	discard(buf)
	p.mu.Lock()
	s.cold = append(s.cold, buf)
	p.mu.Unlock()
}

// tidy discards what was not needed since the last time, half of it at once, so that memory
// which is needed now and then stays for a while.
func (p *extentPool) reclaim() {
	for i := range p.sizes {
		s := &p.sizes[i]
		p.mu.Lock()
		if len(s.warm) == 0 {
			p.mu.Unlock()
			continue
		}
		n := (s.minWarm + 1) / 2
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
