package index

import (
	"cmp"
	"encoding/binary"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"
)

// list returns the IDs of all matches among the candidates.
func (s *search) list(candidates *roaring.Bitmap, exact bool) Result {
	if !exact {
		candidates = s.filter(candidates, func(e *entry) bool { return s.root.evaluate(s, e, false).matches })
	}
	s.reserve(count(candidates) * int(unsafe.Sizeof(None)))
	if s.err != nil {
		return Result{}
	}
	ids := candidates.ToArray()
	if s.request.Order.By == ByKey && len(ids) > 1 {
		s.sortByKey(ids)
	}
	return Result{Total: len(ids), IDs: ids}
}

// sortByKey decides most comparisons by the eight bytes after the keys' common prefix, which avoids cache misses.
func (s *search) sortByKey(ids []ID) {
	type abbreviated struct {
		bytes uint64
		id    ID
	}
	skipped := len(s.commonPrefix(ids))
	s.reserve(len(ids) * int(unsafe.Sizeof(abbreviated{})))
	if s.err != nil {
		return
	}
	keys := make([]abbreviated, len(ids))
	for i := 0; i < len(ids) && s.err == nil; i++ {
		var bytes [8]byte
		copy(bytes[:], s.Key(ids[i])[skipped:])
		keys[i] = abbreviated{binary.BigEndian.Uint64(bytes[:]), ids[i]}
		s.spend(1)
	}
	sortWithin(s, keys, func(a, b abbreviated) int {
		if a.bytes != b.bytes {
			return cmp.Compare(a.bytes, b.bytes)
		}
		return s.compareText(s.Key(a.id), s.Key(b.id))
	})
	for i := range ids {
		ids[i] = keys[i].id
	}
}

func (s *search) commonPrefix(ids []ID) string {
	prefix := s.Key(ids[0])
	for i := 1; i < len(ids) && prefix != "" && s.err == nil; i++ {
		key, n := s.Key(ids[i]), 0
		for n < min(len(key), len(prefix)) && key[n] == prefix[n] {
			n++
		}
		prefix = prefix[:n]
		s.spend(1 + n/bytesPerUnit)
	}
	return prefix
}

// AppendHits appends a hit without a score or distances for each of a few entries.
func (x *Index) AppendHits(hits []Hit, ids []ID) []Hit {
	for _, id := range ids {
		hits = append(hits, Hit{ID: id, Key: x.Key(id)})
	}
	return hits
}

// AppendColumn appends the result of Column for each of a few hits. Their cache misses overlap.
func (x *Index) AppendColumn(values []Value, hits []Hit, field int, now int64) []Value {
	for i := range hits {
		x.entries.at(hits[i].ID).prefetchColumn(&x.def.Fields[field])
	}
	for i := range hits {
		values = append(values, x.Column(hits[i].ID, field, now))
	}
	return values
}
