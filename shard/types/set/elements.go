package set

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/reply"
)

// scanned is how many members are met between two looks at the size of a reply.
const scanBatch = 1024

// WriteSome appends about n members from position at on, 0 at first, until they have
// about limit bytes, and returns how many. next is 0 at the end. Positions hold as long
// as the set is not changed.
func (s *Set) WriteChunk(w *reply.Writer, at uint64, n, limit int) (written int, next uint64) {
	if s.dict == nil {
		for i := int(at); i < s.ints.Len(); i++ {
			if written == n {
				return written, uint64(i)
			}
			w.BulkInt(s.ints.At(i))
			written++
		}
		return written, 0
	}
	from := len(w.Buf)
	for written < n && len(w.Buf)-from < limit {
		to, done := s.dict.Table().Scan(s.ks.Arena, s.ks.Hasher(), at, min(n-written, scanBatch), func(r data.Ref) {
			w.Bulk(s.ks.Arena.Key(r))
			written++
		})
		if at = to; done {
			return written, 0
		}
	}
	return written, at
}
