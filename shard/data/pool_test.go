package data

import (
	"math/rand/v2"
	"testing"
	"unsafe"

	"github.com/troupedb/troupe/bench/slowtest"
)

// checkLists verifies that every block is in the right list. It returns the number of pages in use and the numbers of
// sparse and idle blocks.
func (p *pagePool) checkLists(t *testing.T) (inUse, sparse, idle int) {
	t.Helper()
	for rank, list := range p.byRank {
		for i, b := range list {
			n := b.inUse()
			if b.rank() != rank || b.listIndex != i {
				t.Fatalf("block of rank %d is at index %d of list %d but records index %d",
					b.rank(), i, rank, b.listIndex)
			}
			inUse += n
			if b.sparse {
				sparse++
			}
			if b.idle {
				idle++
			}
			if b.idle && n > 0 || b.sparse && n >= denseFrom {
				t.Fatalf("block with %d pages in use: idle %v, sparse %v", n, b.idle, b.sparse)
			}
		}
	}
	if idle != p.idle || idle > maxIdleBlocks {
		t.Fatalf("%d blocks are idle, but the pool counts %d and the limit is %d", idle, p.idle, maxIdleBlocks)
	}
	return inUse, sparse, idle
}

func TestPoolNeverAllocatesPageTwice(t *testing.T) {
	slowtest.Skip(t)
	p := pagePool{byAddr: map[uintptr]*block{}}
	r := rand.New(rand.NewPCG(1, 2))
	var held []unsafe.Pointer
	allocated := map[unsafe.Pointer]bool{}
	free := func(i int) {
		page := held[i]
		held[i] = held[len(held)-1]
		held = held[:len(held)-1]
		delete(allocated, page)
		p.put(page)
	}
	for step := range 20_000 {
		if want := 600 * (1 + step/5000%2); len(held) == 0 || r.IntN(1200) > len(held)*600/want {
			page := p.get()
			if allocated[page] {
				t.Fatal("page was allocated twice")
			}
			allocated[page] = true
			*(*uint64)(page) = uint64(step)
			held = append(held, page)
		} else {
			free(r.IntN(len(held)))
		}
		if step%500 == 0 {
			p.reclaim(sparseBelow)
			if inUse, _, _ := p.checkLists(t); inUse != len(held) {
				t.Fatalf("%d pages in use, want %d", inUse, len(held))
			}
		}
	}
	for len(held) > 0 {
		free(r.IntN(len(held)))
	}
	if inUse, sparse, idle := p.checkLists(t); inUse != 0 || sparse != 0 || idle == 0 {
		t.Fatalf("after freeing all pages: %d pages in use, %d sparse blocks, %d idle blocks", inUse, sparse, idle)
	}
}

// TestPoolMakesBlocksSparseAndDenseAgain verifies that a few live pages do not keep the memory of their whole block
// resident.
func TestPoolMakesBlocksSparseAndDenseAgain(t *testing.T) {
	p := pagePool{byAddr: map[uintptr]*block{}}
	alloc := func(n int) (held []unsafe.Pointer) {
		for range n {
			held = append(held, p.get())
		}
		return held
	}
	first, second := alloc(blockPages), alloc(blockPages)
	for i := 1; i < blockPages; i++ {
		p.put(first[i])
		if i > 1 {
			p.put(second[i])
		}
	}
	p.reclaim(sparseBelow)
	if _, sparse, _ := p.checkLists(t); sparse != 1 || !p.byAddr[uintptr(first[0])/blockBytes].sparse {
		t.Fatalf("%d sparse blocks, want only the emptier block, not the one that serves allocations", sparse)
	}
	alloc(2*blockPages - 3)
	if inUse, sparse, _ := p.checkLists(t); inUse != 2*blockPages || sparse != 0 || len(p.byRank[fullRank]) != 2 {
		t.Fatalf("%d pages in use and %d sparse blocks, want two full blocks", inUse, sparse)
	}
}

// TestPoolPrefersResidentBlocks verifies that the pool reuses empty blocks that still have physical memory before
// blocks whose memory was released.
func TestPoolPrefersResidentBlocks(t *testing.T) {
	p := pagePool{byAddr: map[uintptr]*block{}}
	var held []unsafe.Pointer
	for range blockPages * (maxIdleBlocks + 2) {
		held = append(held, p.get())
	}
	for _, page := range held { // only the first maxIdleBlocks blocks stay resident
		p.put(page)
	}
	if _, _, idle := p.checkLists(t); idle != maxIdleBlocks {
		t.Fatalf("%d blocks stayed resident, want %d", idle, maxIdleBlocks)
	}
	for range blockPages * maxIdleBlocks {
		p.get()
	}
	if _, _, idle := p.checkLists(t); idle != 0 {
		t.Fatalf("%d resident blocks were skipped in favor of released ones", idle)
	}
}

func TestSubpagesDoNotOverlap(t *testing.T) {
	pages := pagePool{byAddr: map[uintptr]*block{}}
	p := subpagePool{pages: &pages, byAddr: map[uintptr]*splitPage{}}
	r := rand.New(rand.NewPCG(1, 2))
	type subpage struct {
		addr unsafe.Pointer
		size uint8
	}
	var held []subpage
	allocated := map[uintptr]bool{} // keyed by address / minSubpageBytes
	eachUnit := func(sp subpage, f func(addr uintptr)) {
		for i := range uintptr(sizeBytes(sp.size) / minSubpageBytes) {
			f(uintptr(sp.addr)/minSubpageBytes + i)
		}
	}
	for step := range 40_000 {
		if want := 500 * (1 + step/5000%2); step < 39_000 && (len(held) == 0 || r.IntN(2*want) > len(held)) {
			sp := subpage{size: uint8(r.IntN(fullSize + 1))}
			sp.addr = p.get(sp.size)
			eachUnit(sp, func(addr uintptr) {
				if allocated[addr] {
					t.Fatal("subpages overlap")
				}
				allocated[addr] = true
			})
			held = append(held, sp)
		} else if len(held) > 0 {
			i := r.IntN(len(held))
			sp := held[i]
			held[i] = held[len(held)-1]
			held = held[:len(held)-1]
			eachUnit(sp, func(addr uintptr) { delete(allocated, addr) })
			p.put(sp.addr, sp.size)
		}
	}
	for _, sp := range held {
		p.put(sp.addr, sp.size)
	}
	if inUse, _, _ := pages.checkLists(t); inUse != 0 || len(p.byAddr) != 0 {
		t.Fatalf("after freeing all subpages: %d pages in use, %d still split", inUse, len(p.byAddr))
	}
	for size := range p.sizes {
		if p.sizes[size].nonEmpty != 0 {
			t.Errorf("size class %d still has pages in its lists", size)
		}
	}
}

// TestSubpagePoolPrefersFullestPage verifies that subpages are allocated from the fullest page, so that the other pages
// can drain.
func TestSubpagePoolPrefersFullestPage(t *testing.T) {
	pages := pagePool{byAddr: map[uintptr]*block{}}
	p := subpagePool{pages: &pages, byAddr: map[uintptr]*splitPage{}}
	const size, perPage = 2, pageBytes / minSubpageBytes / 4
	var held []unsafe.Pointer
	for range 2 * perPage {
		held = append(held, p.get(size))
	}
	for i := range perPage - 1 { // leave one subpage in use on the first page
		p.put(held[i], size)
	}
	p.put(held[perPage], size)
	if got := p.get(size); got != held[perPage] {
		t.Error("subpage was allocated from the emptier page")
	}
	p.put(held[perPage-1], size)
	if len(p.byAddr) != 1 {
		t.Errorf("%d pages are split, want 1", len(p.byAddr))
	}
}
