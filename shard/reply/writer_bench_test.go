package reply

import (
	"strconv"
	"testing"

	"github.com/tidwall/redcon"
)

// BenchmarkEncoders compares the Writer with redcon on the values for which it has its own encoders. Each operation
// writes an array of 16 elements.
func BenchmarkEncoders(b *testing.B) {
	const elements = 16
	for _, size := range []int{8, 64, 512} {
		value := make([]byte, size)
		b.Run(strconv.Itoa(size)+"/writer", func(b *testing.B) {
			var w Writer
			for b.Loop() {
				w.Buf = w.Buf[:0]
				w.Array(elements)
				for range elements {
					w.Bulk(value)
				}
			}
		})
		b.Run(strconv.Itoa(size)+"/redcon", func(b *testing.B) {
			var w Writer
			for b.Loop() {
				w.Buf = redcon.AppendArray(w.Buf[:0], elements)
				for range elements {
					redconBulk(&w, value)
				}
			}
		})
	}
}

// redconBulk is what Writer.Bulk would be if it used redcon.
func redconBulk(w *Writer, b []byte) {
	if w.admit(len(b)) {
		w.Buf = redcon.AppendBulk(w.Buf, b)
	}
}
