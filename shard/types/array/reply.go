package array

import (
	"math"
	"strconv"

	"github.com/troupedb/troupe/shard/reply"
)

// writeIndex writes an index or a length. A number that does not fit in an integer reply is written as a big number.
func writeIndex(w *reply.Writer, n uint64) {
	if n > math.MaxInt64 {
		w.BigNumber(strconv.FormatUint(n, 10))
		return
	}
	w.Int(int64(n))
}

// writeEntry writes an element as a pair of its index and its value.
func writeEntry(w *reply.Writer, index uint64, val []byte) {
	w.Array(2)
	writeIndex(w, index)
	w.Bulk(val)
}

// writeValue writes the value at an index, or a null if the index is empty.
func (a *Array) writeValue(w *reply.Writer, index uint64) {
	if val, ok := a.elements.Get(index); ok {
		w.Bulk(val)
		return
	}
	w.Null()
}

// writeSpan writes the value or a null for every index of a span.
func (a *Array) writeSpan(w *reply.Writer, s span) {
	written := uint64(0)
	padTo := func(n uint64) {
		for ; written < n; written++ {
			w.Null()
		}
	}
	a.elements.Each(s.first, s.last, func(index uint64, val []byte) bool {
		padTo(s.distance(index))
		w.Bulk(val)
		written++
		return !w.Exceeded()
	})
	padTo(s.distance(s.last) + 1)
}
