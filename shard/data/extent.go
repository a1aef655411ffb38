package data

import (
	"math/bits"
	"sync"
	"sync/atomic"
	"unsafe"
)

const (
	// LeastExtent is the size in bytes from which on a value has an extent of its own.
	LeastExtent = 32 << 10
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
	room    []byte
	holders atomic.Int32
	offers  []*byte  // where the values begin that are offered in it
	first   [1]*byte // mostly the room of offers
}

// NewExtent returns an extent with room for n bytes, whose content is undefined. The caller
// holds it.
func NewExtent(n int) *Extent {
	e := &Extent{room: extents.take(max(n, LeastExtent))}
	e.offers = e.first[:0]
	e.holders.Store(1)
	return e
}

// Room returns the extent's memory.
func (e *Extent) Room() []byte { return e.room }

// Release ends the caller's hold.
func (e *Extent) Release() {
	if e.holders.Add(-1) == 0 {
		extents.give(e.room)
		e.room = nil
	}
}

// Offer offers a part of the extent's memory to a shard that is to keep just these bytes: it
// takes them over, instead of copying them. Nobody writes to them from then on as long as the
// caller holds the extent. It returns the part. The offer ends with Withdraw.
func (e *Extent) Offer(part []byte) []byte {
	if len(part) < LeastExtent {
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
func Offered(val []byte) bool { return len(val) >= LeastExtent && isOffered(val) }

func isOffered(val []byte) bool {
	extents.mu.Lock()
	defer extents.mu.Unlock()
	return extents.offers[unsafe.SliceData(val)] != nil
}

// offered returns the extent that val was offered in, held for the caller, or nil.
func offered(val []byte) *Extent {
	extents.mu.Lock()
	defer extents.mu.Unlock()
	e := extents.offers[unsafe.SliceData(val)]
	if e != nil {
		e.holders.Add(1)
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
	sizes  [64 * extentSteps]extentSize
	fresh  []byte // mapped and never used
	idle   int    // bytes in all warm lists
	lent   int    // bytes in extents that are in use
	offers map[*byte]*Extent
}

// extentSize is the room of one size that nobody uses.
type extentSize struct {
	warm  [][]byte // has memory; the last is taken first
	cold  [][]byte // has none
	least int      // the fewest that were warm since the last tidy: that many are not needed
}

// sizeOfExtent returns the number of the smallest size that holds n bytes, and its bytes.
func sizeOfExtent(n int) (number, bytes int) {
	pages := (n + extentPage - 1) / extentPage
	shift := max(bits.Len(uint(pages-1))-bits.Len(extentSteps), 0)
	steps := (pages + 1<<shift - 1) >> shift
	return shift*extentSteps + steps, steps << shift * extentPage
}

func (p *extentPool) take(n int) []byte {
	number, n := sizeOfExtent(n)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lent += n
	s := &p.sizes[number]
	if k := len(s.warm) - 1; k >= 0 {
		room := s.warm[k]
		s.warm = s.warm[:k]
		s.least = min(s.least, k)
		p.idle -= n
		return room
	}
	if k := len(s.cold) - 1; k >= 0 {
		room := s.cold[k]
		s.cold = s.cold[:k]
		return room
	}
	if len(p.fresh) < n { // what is left has no memory yet, and costs none
		p.fresh = mapMemory(max(extentRegion, n))
		adviseSmall(p.fresh)
	}
	room := p.fresh[:n:n]
	p.fresh = p.fresh[n:]
	return room
}

func (p *extentPool) give(room []byte) {
	number, n := sizeOfExtent(len(room))
	p.mu.Lock()
	p.lent -= n
	s := &p.sizes[number]
	if p.idle+n <= maxIdleExtents {
		s.warm = append(s.warm, room)
		p.idle += n
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	p.cool(s, room)
}

// cool discards room that is in no list.
func (p *extentPool) cool(s *extentSize, room []byte) {
	discard(room)
	p.mu.Lock()
	s.cold = append(s.cold, room)
	p.mu.Unlock()
}

// tidy discards what was not needed since the last time, half of it at once, so that memory
// which is needed now and then stays for a while.
func (p *extentPool) tidy() {
	for i := range p.sizes {
		s := &p.sizes[i]
		p.mu.Lock()
		if len(s.warm) == 0 {
			p.mu.Unlock()
			continue
		}
		n := (s.least + 1) / 2
		spare := append([][]byte(nil), s.warm[:n]...)
		s.warm = append(s.warm[:0], s.warm[n:]...)
		s.least = len(s.warm)
		for _, room := range spare {
			p.idle -= len(room)
		}
		p.mu.Unlock()
		for _, room := range spare {
			p.cool(s, room)
		}
	}
}
