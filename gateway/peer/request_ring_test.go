package peer

import (
	"testing"

	"pgregory.net/rapid"
)

// TestRequestRingMatchesModel compares the ring with a map and a list, for replies in any order.
func TestRequestRingMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a requestRing
		open := map[uint64]uint64{} // tickets by ID
		var order []uint64          // IDs, oldest first
		handler := &recorder{}
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0, 1, 2:
				ticket := rapid.Uint64().Draw(t, "ticket")
				id := a.add(handler, ticket)
				if _, known := open[id]; known {
					t.Fatalf("ID %d is already in use", id)
				}
				open[id] = ticket
				order = append(order, id)
			case 3: // a reply in order
				for len(order) > 0 {
					id := order[0]
					order = order[1:]
					if _, known := open[id]; known {
						checkRemove(t, &a, open, id)
						break
					}
				}
			case 4: // a reply out of order
				if len(order) > 0 {
					checkRemove(t, &a, open, rapid.SampledFrom(order).Draw(t, "id"))
				}
			case 5: // an unknown ID
				checkRemove(t, &a, open, rapid.Uint64().Draw(t, "unknown"))
			}
			if a.len() < len(open) || len(a.ring) < a.len() ||
				len(a.ring) > max(initialRingSize, 2*a.len()+initialRingSize) && len(open) > initialRingSize {
				t.Fatalf("%d unanswered, length %d, capacity %d", len(open), a.len(), len(a.ring))
			}
		}
		left := a.drain()
		if len(left) != len(open) {
			t.Fatalf("drained %d requests, want %d", len(left), len(open))
		}
		i := 0
		for _, id := range order {
			if ticket, known := open[id]; known {
				if left[i].ticket != ticket {
					t.Fatalf("drained in the wrong order")
				}
				delete(open, id)
				i++
			}
		}
		if a.len() != 0 || len(a.drain()) != 0 {
			t.Fatal("the ring is not empty after drain")
		}
	})
}

func checkRemove(t *rapid.T, a *requestRing, open map[uint64]uint64, id uint64) {
	ticket, want := open[id]
	q, ok := a.remove(id)
	if ok != want || ok && q.ticket != ticket {
		t.Fatalf("remove(%d) = %v, %v; want %d, %v", id, q, ok, ticket, want)
	}
	delete(open, id)
}

func TestRequestRingDoesNotAllocate(t *testing.T) {
	var a requestRing
	handler := &recorder{}
	for range initialRingSize {
		a.add(handler, 1)
	}
	for id := range uint64(initialRingSize) {
		a.remove(id)
	}
	if n := testing.AllocsPerRun(100, func() {
		first := a.add(handler, 1)
		second := a.add(handler, 2)
		a.remove(second)
		a.remove(first)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

func TestBarrier(t *testing.T) {
	b := newBarrier(2)
	steps := []struct {
		raise int // the generation to raise, or -1 for none
		holds [5]bool
	}{
		{-1, [5]bool{}},
		{0, [5]bool{true}},
		{2, [5]bool{true, true, true}},
		{1, [5]bool{true, true, true}},
		{2, [5]bool{true, true, true}},
		{3, [5]bool{true, true, true, true}},
	}
	for i, s := range steps {
		if s.raise >= 0 {
			b.raise(1, uint64(s.raise))
		}
		for generation, want := range s.holds {
			if got := b.blocks(1, uint64(generation)); got != want {
				t.Errorf("step %d: generation %d blocked: %v", i, generation, got)
			}
			if b.blocks(0, uint64(generation)) {
				t.Errorf("step %d: generation %d is blocked on another shard", i, generation)
			}
		}
	}
}
