package zset

import "github.com/troupedb/troupe/shard/reply"

// WriteElements appends at most n elements from place at on, which are there, until they
// have limit bytes, and returns how many. With down, places are counted from the end.
func (z *ZSet) WriteElements(w *reply.Writer, at, n int, reverse bool, limit int) (written int) {
	part, from := Window{First: at, N: n}, len(w.Buf)
	if reverse {
		part.First = z.Len() - at - n
	}
	for e := z.walk(part, reverse); e.left > 0 && len(w.Buf)-from < limit; e.advance() {
		w.Bulk(e.Member())
		written++
	}
	return written
}
