package stream

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
	"pgregory.net/rapid"
)

func drawID(t *rapid.T) ID {
	return ID{rapid.Uint64Range(0, 9).Draw(t, "ms"), rapid.Uint64Range(0, 9).Draw(t, "seq")}
}

func sortedIDs[T any](m map[ID]T) []ID { return slices.SortedFunc(maps.Keys(m), ID.Compare) }

// TestIndexModel compares an index with a sorted map.
func TestIndexModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var x index[int]
		model := map[ID]int{}
		for i := range rapid.IntRange(0, 600).Draw(t, "steps") {
			id := ID{rapid.Uint64Range(0, 40).Draw(t, "ms"), rapid.Uint64Range(0, 9).Draw(t, "seq")}
			if rapid.IntRange(0, 3).Draw(t, "drop") == 0 {
				x.drop(id)
				delete(model, id)
			} else {
				x.put(id, i)
				model[id] = i
			}
		}
		from := drawID(t)
		var got []ID
		x.each(from, func(id ID, val *int) bool {
			if *val != model[id] {
				t.Fatalf("%v is %d, want %d", id, *val, model[id])
			}
			got = append(got, id)
			return true
		})
		want := slices.DeleteFunc(sortedIDs(model), func(id ID) bool { return id.Compare(from) < 0 })
		if x.n != len(model) || !slices.Equal(got, want) {
			t.Fatalf("%d items; iterating from %v gives %v, want %d items and %v", x.n, from, got, len(model), want)
		}
	})
}

func drawPairs(t *rapid.T) (pairs [][]byte) {
	for range rapid.IntRange(1, 3).Draw(t, "fields") {
		name := rapid.SampledFrom([]string{"a", "b", ""}).Draw(t, "name")
		val := make([]byte, rapid.SampledFrom([]int{0, 1, 100, 900, 5000}).Draw(t, "value"))
		pairs = append(pairs, []byte(name), val)
	}
	return pairs
}

func textOf(e *Entry) string {
	text := ""
	e.Each(func(name, val []byte) { text += fmt.Sprintf("%s=%d ", name, len(val)) })
	return text
}

// TestNodesModel compares the nodes type, which stores a stream's entries, with a sorted map under random insertions
// and removals.
func TestNodesModel(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		ks := keyspace.New(0, 1, 1)
		defer ks.Close()
		s := nodes{ks: ks}
		maxEntries := rapid.IntRange(1, 20).Draw(t, "maxEntries")
		full := func(entries, _ int) bool { return entries >= maxEntries }
		model := map[ID]string{}
		for range rapid.IntRange(0, 120).Draw(t, "steps") {
			id := drawID(t)
			if _, exists := model[id]; exists {
				s.remove(id)
				delete(model, id)
				continue
			}
			pairs := drawPairs(t)
			s.put(id, pairs, full)
			e, ok := s.get(id)
			if !ok || e.Fields != len(pairs)/2 {
				t.Fatalf("%v not found after put", id)
			}
			model[id] = textOf(&e)
		}
		from, to, reverse := drawID(t), drawID(t), rapid.Bool().Draw(t, "reverse")
		var got []ID
		s.each(from, to, reverse, func(e *Entry) bool {
			if got = append(got, e.ID); textOf(e) != model[e.ID] {
				t.Fatalf("%v is %s, want %s", e.ID, textOf(e), model[e.ID])
			}
			return true
		})
		want := slices.DeleteFunc(sortedIDs(model), func(id ID) bool {
			return id.Compare(from) < 0 || id.Compare(to) > 0
		})
		if reverse {
			slices.Reverse(want)
		}
		if s.n != len(model) || !slices.Equal(got, want) {
			t.Fatalf("%d entries; range %v to %v gives %v, want %d entries and %v",
				s.n, from, to, got, len(model), want)
		}
		for !s.release(3) {
		}
		if s.bytes != 0 || ks.Arena.Used() != 0 {
			t.Fatalf("after release, %d bytes are still counted and the arena uses %d", s.bytes, ks.Arena.Used())
		}
	})
}
