package zset

import "github.com/troupedb/troupe/shard/reply"

// WriteElements writes up to n elements starting at index start, and returns the number written. It stops early once it
// has written limit bytes. The n elements must exist. With reverse, indexes count from the end.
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
