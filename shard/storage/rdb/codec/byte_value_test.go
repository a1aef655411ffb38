package codec

import (
	"bytes"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestCompressedPieces compares decompression in pieces with decompression at once, also of truncated input.
func TestCompressedPieces(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	var packed []byte
	size := 0
	for len(packed) < 2*readBuffer {
		n, distance := random.IntN(maxLiteral), random.IntN(maxDistance)
		switch {
		case distance >= size || n%2 == 0:
			packed, size = append(packed, byte(n)), size+n+1
			for range n + 1 {
				packed = append(packed, byte(random.Uint32()))
			}
		case n < longMatch:
			packed, size = append(packed, byte(n<<5|distance>>8), byte(distance)), size+n+2
		default:
			packed, size = append(packed, byte(longMatch<<5|distance>>8), byte(n), byte(distance)), size+longMatch+n+2
		}
	}
	want, _ := decompress(nil, packed, size)
	for i, lengths := range [][2]int{
		{len(packed), size}, {len(packed) - 1, size}, {len(packed) + 1, size}, {len(packed), size - 1},
		{len(packed), size + 1},
	} {
		input := slices.Concat(AppendLength(nil, uint64(lengths[0])), AppendLength(nil, uint64(lengths[1])), packed)
		d, got := NewFileDecoder(bytes.NewReader(input), 0), []byte(nil)
		d.compressedPieces(func(piece []byte) { got = append(got, piece...) })
		if (d.Err() == nil) != (i == 0) || i == 0 && !bytes.Equal(got, want) {
			t.Errorf("lengths %v: got %d bytes and the error %v", lengths, len(got), d.Err())
		}
	}
}
