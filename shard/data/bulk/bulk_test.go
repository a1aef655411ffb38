package bulk

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

func TestAppendMatchesBuiltin(t *testing.T) {
	src := make([]byte, 7*chunkSize)
	_, _ = rand.NewChaCha8([32]byte{}).Read(src) // never fails
	for _, first := range []int{0, 1, chunkSize - 1, chunkSize, 3*chunkSize + 1} {
		for _, second := range []int{0, 1, chunkSize, chunkSize + 1, 3 * chunkSize} {
			want := src[:first+second]
			got := Append(bytes.Clone(src[:first]), want[first:])
			if !bytes.Equal(got, want) || !bytes.Equal(Append(got[:first], want[first:]), want) {
				t.Errorf("wrong result when appending %d bytes to %d", second, first)
			}
		}
	}
}
