package bitwise

import (
	"bytes"
	"math/bits"
	"math/rand/v2"
	"slices"
	"testing"
)

// TestOperations checks every length around the block sizes, with the result in separate memory and in either operand.
func TestOperations(t *testing.T) {
	const longest = 200
	random := rand.New(rand.NewPCG(1, 2))
	var operands [3][longest + 2]byte
	for name, op := range map[string]struct {
		slices func(dst, a, b []byte)
		bytes  func(a, b byte) byte
	}{
		"And":    {And, func(a, b byte) byte { return a & b }},
		"Or":     {Or, func(a, b byte) byte { return a | b }},
		"AndNot": {AndNot, func(a, b byte) byte { return a &^ b }},
		"Xor":    {Xor, func(a, b byte) byte { return a ^ b }},
	} {
		for n := range longest {
			for target := range operands {
				for i := range longest + 2 {
					for k := range operands {
						operands[k][i] = byte(random.Uint32())
					}
				}
				a, b, dst := operands[0][1:], operands[1][1:], operands[target][1:]
				want := slices.Clone(dst)
				for i := range n {
					want[i] = op.bytes(a[i], b[i])
				}
				op.slices(dst[:n], a, b)
				if !bytes.Equal(dst, want) {
					t.Fatalf("%s of %d bytes into operand %d: got %x, want %x", name, n, target, dst, want)
				}
			}
		}
	}
}

// TestCount checks every length and alignment around the block sizes, with random bytes and with all bits set.
func TestCount(t *testing.T) {
	random := make([]byte, 5000)
	_, _ = rand.NewChaCha8([32]byte{}).Read(random)
	for _, s := range [][]byte{random, bytes.Repeat([]byte{0xFF}, len(random))} {
		for from := range 33 {
			for to, want := from, 0; to < len(s); to++ {
				if got := Count(s[from:to]); got != want {
					t.Fatalf("Count of bytes %d to %d is %d, want %d", from, to, got, want)
				}
				want += bits.OnesCount8(s[to])
			}
		}
	}
}

// TestSpan puts one different bit at every position of slices of every length, and just after their end.
func TestSpan(t *testing.T) {
	const longest = 200
	for _, b := range []byte{0, 0xFF, 0x5A} {
		s := bytes.Repeat([]byte{b}, longest+1)
		for at := range s {
			s[at] ^= 1 << (at % 8)
			for n := range longest {
				if got := Span(s[:n], b); got != min(at, n) {
					t.Fatalf("Span of %#x in %d bytes that differ at %d is %d", b, n, at, got)
				}
			}
			s[at] = b
		}
	}
}
