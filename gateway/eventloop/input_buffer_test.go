package eventloop

import (
	"bytes"
	"math/rand/v2"
	"testing"
)

// TestInputBuffer compares an inputBuffer with a plain slice, and verifies that a short remainder does not keep a large
// buffer.
func TestInputBuffer(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	source := make([]byte, 4*ReadBufferSize)
	for i := range source {
		source[i] = byte(random.Uint32())
	}
	var b inputBuffer
	var want []byte
	for step := range 3000 {
		input := source[random.IntN(100):][:random.IntN(1<<random.IntN(18))]
		if want = append(want, input...); random.IntN(2) == 0 {
			b.append(input)
		} else {
			b.extend(copy(b.space(len(input)+random.IntN(ReadBufferSize)), input))
		}
		n := []int{0, 0, 0, len(want), random.IntN(len(want) + 1)}[random.IntN(5)]
		b.consume(n)
		if want = want[n:]; !bytes.Equal(b.bytes(), want) {
			t.Fatalf("step %d: the input differs", step)
		}
		if len(want) < ReadBufferSize && cap(b.buf) > 4*len(want)+3 {
			t.Fatalf("step %d: %d bytes of input occupy %d", step, len(want), cap(b.buf))
		}
	}
}
