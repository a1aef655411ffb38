package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/reply"
)

// scanBatch is the number of members visited between checks of the reply size.
const scanBatch = 1024

// WriteChunk writes approximately n members starting at position pos, which is 0 for the first chunk. For a table, it
// stops early after about limit bytes. It returns the number written and the next position, which is 0 at the end.
// Positions are valid until the set is modified.
func (s *Set) WriteChunk(w *reply.Writer, pos uint64, n, limit int) (written int, next uint64) {
	if s.pack != nil {
		return s.writePackChunk(w, pos, n)
	}
	if s.dict == nil {
		for i := int(pos); i < s.Len(); i++ {
			if written == n {
				return written, uint64(i)
			}
			w.BulkInt(s.ints.At(i))
			written++
		}
		return written, 0
	}
	start := len(w.Buf)
	for written < n && len(w.Buf)-start < limit {
		resume, done := s.ks.ScanBatch(s.dict, pos, min(n-written, scanBatch), func(r data.Ref) {
			w.Bulk(s.ks.Arena.Key(r))
			written++
		})
		if pos = resume; done {
			return written, 0
		}
	}
	return written, pos
}

// writePackChunk implements WriteChunk for a listpack, whose positions are offsets.
func (s *Set) writePackChunk(w *reply.Writer, pos uint64, n int) (written int, next uint64) {
	for off := max(int(pos), listpack.Start); off != listpack.None; off = s.pack.Next(off) {
		if written == n {
			return written, uint64(off)
		}
		if v := s.pack.Get(off); v.IsInt() {
			w.BulkInt(v.Int)
		} else {
			w.Bulk(v.Str)
		}
		written++
	}
	return written, 0
}
