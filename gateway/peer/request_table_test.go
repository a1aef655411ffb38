package peer

import (
	"testing"

	"pgregory.net/rapid"
)

// TestRequestTableMatchesModel compares the table with a simple map-based model, for replies in any order.
func TestRequestTableMatchesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var table requestTable
		inFlight := map[uint64]uint64{} // tickets by ID
		var order []uint64              // IDs, oldest first
		handler := &recorder{}
		for range rapid.IntRange(1, 400).Draw(t, "steps") {
			switch rapid.IntRange(0, 5).Draw(t, "step") {
			case 0, 1, 2:
				ticket := rapid.Uint64().Draw(t, "ticket")
				id := table.add(handler, ticket)
				if _, known := inFlight[id]; known {
					t.Fatalf("ID %d is already in use", id)
				}
				inFlight[id] = ticket
				order = append(order, id)
			case 3: // a reply in order
				for len(order) > 0 {
					id := order[0]
					order = order[1:]
					if _, known := inFlight[id]; known {
						checkRemove(t, &table, inFlight, id)
						break
					}
				}
			case 4: // a reply out of order
				if len(order) > 0 {
					checkRemove(t, &table, inFlight, rapid.SampledFrom(order).Draw(t, "id"))
				}
			case 5: // an unknown ID
				checkRemove(t, &table, inFlight, rapid.Uint64().Draw(t, "unknown"))
			}
			if table.len() != len(inFlight) {
				t.Fatalf("%d unanswered, length %d", len(inFlight), table.len())
			}
		}
		left := table.drain()
		if len(left) != len(inFlight) {
			t.Fatalf("drained %d requests, want %d", len(left), len(inFlight))
		}
		i := 0
		for _, id := range order {
			if ticket, known := inFlight[id]; known {
				if left[i].ticket != ticket {
					t.Fatalf("drained in the wrong order")
				}
				delete(inFlight, id)
				i++
			}
		}
		if table.len() != 0 || len(table.drain()) != 0 {
			t.Fatal("the table is not empty after drain")
		}
	})
}

func checkRemove(t *rapid.T, table *requestTable, inFlight map[uint64]uint64, id uint64) {
	ticket, want := inFlight[id]
	q, ok := table.remove(id)
	if ok != want || ok && q.ticket != ticket {
		t.Fatalf("remove(%d) = %v, %v; want %d, %v", id, q, ok, ticket, want)
	}
	delete(inFlight, id)
}

func TestRequestTableDoesNotAllocate(t *testing.T) {
	var table requestTable
	handler := &recorder{}
	for range initialTableSize {
		table.add(handler, 1)
	}
	for id := range uint64(initialTableSize) {
		table.remove(id)
	}
	if n := testing.AllocsPerRun(100, func() {
		first := table.add(handler, 1)
		second := table.add(handler, 2)
		table.remove(second)
		table.remove(first)
	}); n != 0 {
		t.Errorf("%v allocations", n)
	}
}

// One slow request must neither make the table grow nor keep the frames of later requests.
func TestSlowRequestRetainsNoOthers(t *testing.T) {
	var table requestTable
	var history sentFrames
	slow := table.add(&recorder{}, 0)
	history.retain([]byte("slow"), &table)
	for range 2 * maxInFlight {
		id := table.add(&recorder{}, 0)
		history.retain(make([]byte, 64), &table)
		table.remove(id)
	}
	if cap(table.list) > 4*initialTableSize || len(history.batches) > 8 || string(history.batches[0].frames) != "slow" {
		t.Errorf("the table has a capacity of %d, and %d batches are kept", cap(table.list), len(history.batches))
	}
	if _, ok := table.remove(slow); !ok {
		t.Error("the slow request is missing")
	}
}

func TestBarrier(t *testing.T) {
	all := newBarriers(2)
	b, other := all.forRequest(1, 0), all.forRequest(0, 0)
	steps := []struct {
		raise int // the generation to raise, or -1 for none
		want  [5]bool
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
			b.raise(uint64(s.raise))
		}
		for generation, want := range s.want {
			if got := b.blocks(uint64(generation)); got != want {
				t.Errorf("step %d: generation %d blocked: %v", i, generation, got)
			}
			if other.blocks(uint64(generation)) {
				t.Errorf("step %d: generation %d is blocked on another shard", i, generation)
			}
		}
	}
}

func TestBarrierOfNewShardStartsRaised(t *testing.T) {
	all := newBarriers(1)
	all.forRequest(0, 7) // The parent has not refused this request yet.
	if child := all.forRequest(1, 7); !child.blocks(7) || child.blocks(8) {
		t.Error("only requests that were sent after a refusal may pass")
	}
}
