package geo

import (
	"cmp"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

func TestSortFirst(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		list := rapid.SliceOfN(rapid.IntRange(0, 30), rapid.IntRange(0, 100).Draw(t, "length"), 200).Draw(t, "list")
		n, want := rapid.IntRange(0, 120).Draw(t, "n"), slices.Sorted(slices.Values(list))
		if n > 0 {
			want = want[:min(n, len(want))]
		}
		if got := SortFirst(list, int64(n), cmp.Compare[int]); !slices.Equal(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}

// TestSortFirstIsNotQuadratic uses the adversary of McIlroy's "A Killer Adversary for Quicksort", which decides on each
// value as late as possible, and so makes every pivot one of the smallest elements.
func TestSortFirstIsNotQuadratic(t *testing.T) {
	const length, undecided = 10_000, 10_000
	list, values := make([]int, length), slices.Repeat([]int{undecided}, length)
	for i := range list {
		list[i] = i
	}
	var decided, candidate, comparisons int
	SortFirst(list, length-1, func(a, b int) int {
		comparisons++
		if values[a] == undecided && values[b] == undecided {
			if a != candidate {
				candidate = b
			}
			values[candidate] = decided
			decided++
		}
		if values[a] == undecided {
			candidate = a
		} else if values[b] == undecided {
			candidate = b
		}
		return cmp.Compare(values[a], values[b])
	})
	if comparisons > 100*length {
		t.Errorf("%d comparisons for %d elements", comparisons, length)
	}
}
