package stats

import (
	"slices"
	"strings"
	"testing"
)

func TestSumIndexes(t *testing.T) {
	got := SumIndexes([]NodeReport{
		{Indexes: []Index{{"b", 1, 10, 1, 0.5}}}, {}, {Indexes: []Index{{"a", 1, 1, 0, 1}, {"b", 2, 20, 3, 1}}},
	})
	if want := []Index{{"a", 1, 1, 0, 1}, {"b", 3, 30, 4, 0.5}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestLongIndexNamesStayDistinct(t *testing.T) {
	long := strings.Repeat("x", 1000)
	if a, b := IndexName(long+"a"), IndexName(long+"b"); a == b || len(a) > 2*maxIndexNameBytes {
		t.Errorf("got %s and %s", a, b)
	}
}
