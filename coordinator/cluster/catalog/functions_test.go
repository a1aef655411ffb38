package catalog

import (
	"slices"
	"strings"
	"testing"

	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// libraries builds function libraries from name-code pairs.
func libraries(pairs ...string) (libs []*troupev1.CatalogLibrary) {
	for pair := range slices.Chunk(pairs, 2) {
		libs = append(libs, &troupev1.CatalogLibrary{Name: []byte(pair[0]), Code: []byte(pair[1])})
	}
	return libs
}

func TestFunctionSwaps(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	for _, c := range []struct {
		what  string
		e     *Entry
		want  Refusal
		codes string
	}{
		{"first library", NewFunctionSwap(0, libraries("a", "A")), Accepted, "A"},
		{"concurrent swap", NewFunctionSwap(0, libraries("b", "B")), StaleEpoch, "A"},
		{"add a library", NewFunctionSwap(1, libraries("a", "", "b", "B")), Accepted, "AB"},
		{"keep an unknown library", NewFunctionSwap(2, libraries("c", "")), Malformed, "AB"},
		{"out of order", NewFunctionSwap(2, libraries("b", "", "a", "")), Malformed, "AB"},
		{"too large", NewFunctionSwap(2, libraries("a", strings.Repeat("x", MaxLibraryBytes))), TooLarge, "AB"},
		{"remove a library", NewFunctionSwap(2, libraries("b", "")), Accepted, "B"},
	} {
		got, codes := apply(c.e).Refused, ""
		if err := s.Restore(s.Snapshot()); err != nil {
			t.Fatal(err)
		}
		for _, l := range s.Functions().GetLibraries() {
			codes += string(l.GetCode())
		}
		if got != c.want || codes != c.codes {
			t.Errorf("%s: got %v with %.20q, want %v with %q", c.what, got, codes, c.want, c.codes)
		}
	}
}
