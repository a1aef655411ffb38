package stream

import (
	"math"

	"github.com/troupedb/troupe/shard/reply"
)

func writeID(w *reply.Writer, id ID) {
	var text [maxIDText]byte
	w.Bulk(id.Append(text[:0]))
}

func writeEntry(w *reply.Writer, e *Entry) {
	w.Array(2)
	writeIDAndFields(w, e)
}

func writeIDAndFields(w *reply.Writer, e *Entry) {
	writeID(w, e.ID)
	w.Array(2 * e.Fields)
	e.Each(func(name, val []byte) {
		w.Bulk(name)
		w.Bulk(val)
	})
}

// writeRange writes an array of up to count entries in the inclusive range [from, to], where a count of 0 means all.
// With reverse, they are in descending order.
func (s *nodes) writeRange(w *reply.Writer, from, to ID, reverse bool, count int64) {
	if count == 0 {
		count = math.MaxInt64
	}
	n, start := int64(0), len(w.Buf)
	if reverse {
		s.eachReverse(from, to, func(e *Entry) bool {
			writeEntry(w, e)
			n++
			return n < count
		})
	} else {
		n = s.writeForward(w, from, to, count)
	}
	w.ArrayAt(start, int(n))
}

// writeForward writes up to count entries in the inclusive range [from, to] and returns the number written.
func (s *nodes) writeForward(w *reply.Writer, from, to ID, count int64) (n int64) {
	for i := max(s.find(from), 0); i < len(s.list); i++ {
		r := s.read(&s.list[i])
		for e, ok := r.next(); ok; e, ok = r.next() {
			if e.ID.Compare(from) < 0 {
				continue
			}
			if n == count || e.ID.Compare(to) > 0 {
				return n
			}
			writeEntry(w, &e)
			n++
		}
	}
	return n
}

// writeEdge writes the first or the last entry, or null if the stream is empty.
func (s *nodes) writeEdge(w *reply.Writer, last bool) {
	if s.n == 0 {
		w.Null()
		return
	}
	s.each(ID{}, maxID, last, func(e *Entry) bool {
		writeEntry(w, e)
		return false
	})
}
