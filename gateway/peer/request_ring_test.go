package peer

import (
	"testing"

	"pgregory.net/rapid"
)

// TestAskedIsAMap holds the ring against a map and a list, whatever the order in
// which answers come.
func TestRequestRingMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var a requestRing
		open := map[uint64]uint64{} // tickets by identity
		var order []uint64          // identities, the oldest first
		handler := &recorder{}
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0, 1, 2:
				ticket := rapid.Uint64().Draw(t, "ticket")
				id := a.add(handler, ticket)
				if _, known := open[id]; known {
					t.Fatalf("identity %d is taken", id)
				}
				open[id] = ticket
				order = append(order, id)
			case 3: // an answer in its order
				for len(order) > 0 {
					id := order[0]
					order = order[1:]
					if _, known := open[id]; known {
						checkRemove(t, &a, open, id)
						break
					}
				}
			case 4: // out of order
				if len(order) > 0 {
					checkRemove(t, &a, open, rapid.SampledFrom(order).Draw(t, "id"))
				}
			case 5: // nobody's
				checkRemove(t, &a, open, rapid.Uint64().Draw(t, "unknown"))
			}
			if a.len() < len(open) || len(a.ring) < a.len() || len(a.ring) > max(initialRingSize, 2*a.len()+initialRingSize) && len(open) > initialRingSize {
				t.Fatalf("%d open, %d in a ring of %d", len(open), a.len(), len(a.ring))
			}
		}
		left := a.drain()
		if len(left) != len(open) {
			t.Fatalf("%d are left, want %d", len(left), len(open))
		}
		i := 0
		for _, id := range order {
			if ticket, known := open[id]; known {
				if left[i].ticket != ticket {
					t.Fatalf("left in another order")
				}
				delete(open, id)
				i++
			}
		}
		if a.len() != 0 || len(a.drain()) != 0 {
			t.Fatal("something is left of nothing")
		}
	})
}

func checkRemove(t *rapid.T, a *requestRing, open map[uint64]uint64, id uint64) {
	ticket, want := open[id]
	q, ok := a.remove(id)
	if ok != want || ok && q.ticket != ticket {
		t.Fatalf("take(%d) = %v, %v; want %d, %v", id, q, ok, ticket, want)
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
		raise int // a turn, -1: nothing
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
				t.Errorf("step %d: generation %d held: %v", i, generation, got)
			}
			if b.blocks(0, uint64(generation)) {
				t.Errorf("step %d: generation %d held at another shard", i, generation)
			}
		}
	}
}
