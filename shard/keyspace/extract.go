package keyspace

import (
	"encoding/binary"
	"slices"
)

// extractChunkBytes is the approximate size of the operations that Extract returns. Producing them takes about a
// millisecond.
const extractChunkBytes = 128 << 10

// Extract returns operations that copy the next piece of src's large value to dst. Pass a nil cursor on the first call,
// and the returned next on each later call. next is nil after the last piece. The value must not change between calls.
func (ks *Keyspace) Extract(src *Key, cursor []byte, dst *Key) (ops, next []byte) {
	vc := newValueCursor(ks, src.clone(), ks.lookup(src))
	vc.destKey = dst
	if len(cursor) > 0 {
		at, n := binary.Uvarint(cursor)
		vc.started, vc.offset, vc.pos = true, int(at), binary.LittleEndian.Uint64(cursor[n:])
		vc.next = slices.Clone(cursor[n+8:])
	}
	s := SnapshotScan{ks: ks, changes: NewDetachedRecorder(ks), value: vc}
	for s.value != nil && len(s.changes.ops) < extractChunkBytes {
		s.scanValue(extractChunkBytes)
	}
	if s.value == nil {
		return s.changes.ops, nil
	}
	next = binary.LittleEndian.AppendUint64(binary.AppendUvarint(nil, uint64(vc.offset)), vc.pos)
	return s.changes.ops, append(next, vc.next...)
}
