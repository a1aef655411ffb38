package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// valueCursor is the scan's position inside a large value.
type valueCursor struct {
	key     Key    // owns the memory of its name
	destKey *Key   // the key to use in the copy, if it differs
	started bool   // part of the value has been copied
	offset  int    // number of list elements or string bytes copied
	pos     uint64 // table elements before this scan position have been copied
	next    []byte // parts of an OrderedObject before this name have been copied
	batch   int    // number of table elements per piece, totaling about largeValueBytes
}

func scanPosition(h uint64) uint64 { return h >> (64 - data.ScanBits) }

func newValueCursor(ks *Keyspace, k Key, r data.Ref) *valueCursor {
	vc := &valueCursor{key: k}
	if o := ks.Object(r); o != nil {
		vc.batch = min(scanBatch, 1+largeValueBytes*o.Len()/int(o.MemBytes()))
	}
	return vc
}

// scanValue copies the next piece of a large value, until the operation buffer is end bytes long. Each piece starts
// with the key and its expiry.
func (s *SnapshotScan) scanValue(end int) {
	vc, r, hasMore := s.value, s.changes, true
	ref := s.ks.lookup(&vc.key)
	fresh := byte(1)
	if vc.started {
		fresh = 0
	}
	destKey := &vc.key
	if vc.destKey != nil {
		destKey = vc.destKey
	}
	r.open(destKey, ref, fresh)
	vc.started = true
	// A piece is at least as long as the key, so that repeating a very long key at most doubles the cost.
	minEnd := len(r.ops) + max(len(vc.key.Name), len(destKey.Name), 1)
	for hasMore && len(r.ops) < minEnd {
		hasMore = s.readPiece(ref, max(end, minEnd))
	}
	if !hasMore {
		s.value = nil
		s.sent++
	}
}

// readPiece copies the next elements or bytes of the value in record ref, and reports whether more remain.
func (s *SnapshotScan) readPiece(ref data.Ref, end int) (hasMore bool) {
	vc, r := s.value, s.changes
	switch o := s.ks.Object(ref).(type) {
	case ListObject:
		o.Items(vc.offset, func(text []byte) bool {
			r.ops = appendText(append(r.ops, opItem), text)
			vc.offset++
			return len(r.ops) < end
		})
		hasMore = vc.offset < o.Len()
	case OrderedObject:
		hasMore = s.readParts(o, end)
	case TableObject:
		hasMore = s.readElements(o)
	default:
		val := s.ks.Arena.Val(ref)
		part := val[vc.offset:min(vc.offset+largeValueBytes, len(val))]
		r.ops = appendText(binary.AppendUvarint(append(r.ops, opBytes), uint64(vc.offset)), part)
		if vc.offset == 0 && s.ks.IsByteValue(ref) {
			r.ops = binary.AppendUvarint(append(r.ops, opReserve), uint64(min(len(val), maxText)))
		}
		vc.offset += len(part)
		hasMore = vc.offset < len(val)
	}
	return hasMore
}

// readElements copies the next elements of a table and reports whether more remain.
func (s *SnapshotScan) readElements(o TableObject) (hasMore bool) {
	vc, a := s.value, s.ks.Arena
	s.refs = s.refs[:0]
	next, done := o.Table().Scan(a, s.ks.hash, vc.pos, vc.batch, func(r data.Ref) { s.refs = append(s.refs, r) })
	for _, r := range s.refs {
		s.changes.tableElement(r)
	}
	vc.pos = next
	return !done
}
