package programs

import (
	"bytes"
	"cmp"
	"math"
	"reflect"
	"slices"
	"strconv"
	"testing"

	"pgregory.net/rapid"
)

func TestSortByScore(t *testing.T) {
	scores := rapid.SampledFrom([]float64{math.Inf(-1), -1, math.Copysign(0, -1), 0, 1, 2.5, math.Inf(1)})
	rapid.Check(t, func(t *rapid.T) {
		got := make([]zsetElement, rapid.IntRange(0, 300).Draw(t, "elements"))
		for i := range got {
			got[i] = zsetElement{[]byte(strconv.Itoa(i)), scores.Draw(t, "score")}
		}
		want := slices.Clone(got)
		slices.SortFunc(want, func(a, b zsetElement) int {
			return cmp.Or(cmp.Compare(a.score, b.score), bytes.Compare(a.member, b.member))
		})
		sortByScore(got)
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("got %v, want %v", got, want)
		}
	})
}
