package keyspace

import (
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"
)

// TestNameQueue verifies that the queue behaves like a list without duplicates as it grows and shrinks.
func TestNameQueue(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var q nameQueue
		var model []string
		for range rapid.IntRange(1, 30).Draw(t, "rounds") {
			for _, n := range rapid.SliceOfN(rapid.IntRange(0, 200), 0, 80).Draw(t, "added") {
				name := strings.Repeat(string(rune('a'+n%20)), n/20)
				present := slices.Contains(model, name)
				if q.has([]byte(name)) != present || q.add([]byte(name)) == present {
					t.Fatalf("has or add is wrong for %q; want present = %v", name, present)
				}
				if !present {
					model = append(model, name)
				}
			}
			for range rapid.IntRange(0, len(model)).Draw(t, "popped") {
				if got := q.pop(); string(got) != model[0] {
					t.Fatalf("got %q, want %q", got, model[0])
				}
				model = model[1:]
			}
			if q.len() != len(model) {
				t.Fatalf("%d names, want %d", q.len(), len(model))
			}
		}
	})
}
