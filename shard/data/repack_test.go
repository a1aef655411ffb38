package data

import (
	"bytes"
	"math/rand/v2"
	"testing"
	"unsafe"
)

// When a shard leaves, the pages of the other shards are dense, but the pool's blocks are half empty.
func TestRepackClosesGapsLeftByAnotherArena(t *testing.T) {
	others := MappedBytes()
	staying, leaving := NewArena(), NewArena()
	defer staying.Close()
	value := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 1000+i%4*1000) }
	refs := make([]Ref, 10_000)
	for i := range refs {
		refs[i] = staying.AllocVal(0, nil, value(i), 0)
		leaving.AllocVal(0, nil, value(i), 0)
	}
	leaving.Close()
	for range 3 * reviewCalls {
		for Reclaim(); staying.Repack(); {
		}
	}
	blocks := map[uintptr]bool{}
	for i, r := range refs {
		if staying.pages[r>>pageShift].size == fullSize {
			blocks[uintptr(staying.ptr(r))/blockBytes] = true
		}
		if !bytes.Equal(staying.Val(r), value(i)) {
			t.Fatalf("record %d has changed", i)
		}
	}
	if want := int((others+staying.Resident())/blockBytes) + 3; len(blocks) > want {
		t.Errorf("the records occupy %d blocks, want at most %d", len(blocks), want)
	}
}

func TestPoolDiscardsGapsThatNoArenaCloses(t *testing.T) {
	p := &pagePool{byAddr: map[uintptr]*block{}}
	r := pageReclaimer{subpages: &subpagePool{pages: p}}
	held := make([]unsafe.Pointer, 20*blockPages)
	for i := range held {
		held[i] = p.get()
	}
	for i, page := range held {
		if i%2 == 0 || i < 4*blockPages {
			p.put(page)
		}
	}
	for range 10 * reviewCalls {
		r.reclaim()
	}
	if _, gaps, idle := p.usage(); gaps > blockBytes || idle != 0 || r.round.Load() != 1 {
		t.Errorf("%d bytes in gaps and %d idle blocks after %d rounds", gaps, idle, r.round.Load())
	}
}

// The free blocks of draining pages must remain available to an arena that has no other memory.
func TestDrainingDoesNotExhaustArena(t *testing.T) {
	a := NewArena()
	defer a.Close()
	a.SetMaxPages(128)
	var refs []Ref
	for !a.Exhausted() {
		refs = append(refs, a.Alloc(0, nil, 1000, 0))
	}
	freed := rand.New(rand.NewPCG(1, 2)).Perm(len(refs))[:len(refs)/2]
	for _, i := range freed {
		a.Free(refs[i])
	}
	if a.Drain() == 0 {
		t.Fatal("no page is draining")
	}
	for range freed {
		a.Alloc(0, nil, 1000, 0)
	}
}
