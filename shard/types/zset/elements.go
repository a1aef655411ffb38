package zset

import "github.com/troupedb/troupe/shard/reply"

// WriteElements writes up to n members starting at rank start, and returns the number written. It stops early once it
// has written limit bytes. The n members must exist. If reverse is set, start counts from the end and the members are
// written in descending order.
func (z *ZSet) WriteElements(w *reply.Writer, start, n int, reverse bool, limit int) (written int) {
	window, bufStart := Window{First: start, N: n}, len(w.Buf)
	if reverse {
		window.First = z.Len() - start - n
	}
	for e := z.walk(window, reverse); e.remaining > 0 && len(w.Buf)-bufStart < limit; e.advance() {
		w.Bulk(e.Member())
		written++
	}
	return written
}
