package argbuf

import (
	"bytes"
	"testing"

	"pgregory.net/rapid"
)

// TestPacked verifies that arguments survive a round trip, and that a buffer truncated in the middle of an argument is
// invalid.
func TestPacked(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		var p Packed
		var starts []int
		want := rapid.SliceOf(rapid.SliceOfN(rapid.Byte(), 0, 200)).Draw(t, "args")
		for _, w := range want {
			starts = append(starts, len(p))
			cut := rapid.IntRange(0, len(w)).Draw(t, "cut")
			p = p.Add(w[:cut], w[cut:])
		}
		for end := range len(p) {
			atBoundary := false
			for _, at := range starts {
				atBoundary = atBoundary || at == end
			}
			if p[:end].Valid() != atBoundary {
				t.Fatalf("prefix %x of %x: Valid() = %v", p[:end], p, !atBoundary)
			}
		}
		if !p.Valid() {
			t.Fatalf("%x is not valid", p)
		}
		for _, w := range want {
			var got []byte
			if got, p = p.Next(); !bytes.Equal(got, w) {
				t.Fatalf("got %x, want %x", got, w)
			}
		}
		if len(p) > 0 {
			t.Fatalf("trailing bytes %x", p)
		}
	})
}
