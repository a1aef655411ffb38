package bitwise

import (
	"bytes"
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
				if op.slices(dst[:n], a, b); !bytes.Equal(dst, want) {
					t.Fatalf("%s of %d bytes into operand %d: got %x, want %x", name, n, target, dst, want)
				}
			}
		}
	}
}
