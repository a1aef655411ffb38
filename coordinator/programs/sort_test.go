package programs

import (
	"cmp"
	"math"
	"slices"
	"testing"

	"pgregory.net/rapid"
)

// TestSortByKey verifies that sorting by scoreKey yields the order of the original scores, for inputs on both sides of
// the radix sort threshold.
func TestSortByKey(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		scores := rapid.SliceOfN(rapid.Float64(), 0, 3*minRadixSort).Draw(t, "scores")
		list := make([]sortItem, len(scores))
		for i, score := range scores {
			list[i] = sortItem{scoreKey(score), uint32(i)}
		}
		sortByKey(list, make([]sortItem, len(list)))
		got := make([]float64, len(list))
		for i, r := range list {
			got[i] = scores[r.element]
		}
		slices.Sort(scores)
		if !slices.EqualFunc(got, scores, func(a, b float64) bool { return a == b }) {
			t.Fatalf("wrong order: %v", got)
		}
	})
	if scoreKey(math.Copysign(0, -1)) != scoreKey(0) {
		t.Error("-0 and 0 have different sort keys")
	}
}

// TestSortIsStable verifies that elements with equal weights keep their original order, including with DESC.
func TestSortIsStable(t *testing.T) {
	n := newLocalNode(t, 3)
	n.do("RPUSH l 4 1 3 2")
	n.do("MSET w_1 a w_2 a w_3 a w_4 b")
	n.expect("SORT l BY w_* ALPHA", "*4 $1 1 $1 3 $1 2 $1 4")
	n.expect("SORT l BY w_* ALPHA DESC", "*4 $1 4 $1 1 $1 3 $1 2")
}

func TestParseSortPattern(t *testing.T) {
	for text, want := range map[string]sortPattern{
		"#":         {kind: patternElement},
		"":          {kind: patternConstant},
		"a->b":      {kind: patternConstant},
		"a\x00*":    {kind: patternConstant},
		"*":         {},
		"a*b":       {prefix: []byte("a"), suffix: []byte("b")},
		"a*b->c":    {prefix: []byte("a"), suffix: []byte("b"), field: []byte("c")},
		"a*->":      {prefix: []byte("a"), suffix: []byte("->")},
		"a->*->b->": {prefix: []byte("a->"), field: []byte("b->")},
	} {
		got := parseSortPattern([]byte(text))
		if got.kind != want.kind || string(got.prefix) != string(want.prefix) ||
			string(got.suffix) != string(want.suffix) ||
			string(got.field) != string(want.field) ||
			cmp.Compare(len(got.field), 0) != cmp.Compare(len(want.field), 0) {
			t.Errorf("parseSortPattern(%q) = %+v", text, got)
		}
	}
}
