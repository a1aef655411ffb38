package keyspace

import (
	"encoding/binary"
	"slices"
)

// extractChunkBytes is the approximate size of the operations that Extract returns. Producing them takes about a
// millisecond.
const extractChunkBytes = 128 << 10

// Extract returns operations that copy one part of src's large value to dst. Pass a nil cursor for the first part, and
// then the returned next, which is nil after the last part. The value must not change between calls.
func (ks *Keyspace) Extract(from *Key, cursor []byte, to *Key) (ops, next []byte) {
	in := newValueCursor(ks, from.clone(), ks.lookup(from))
	if in.destKey = to; len(cursor) > 0 {
		at, n := binary.Uvarint(cursor)
		in.started, in.at, in.pos = true, int(at), binary.LittleEndian.Uint64(cursor[n:])
		in.next = slices.Clone(cursor[n+8:])
	}
	w := SnapshotScan{ks: ks, changes: NewDetachedRecorder(ks), value: in}
	for w.value != nil && len(w.changes.ops) < extractChunkBytes {
		w.scanValue(extractChunkBytes)
	}
	if w.value == nil {
		return w.changes.ops, nil
	}
	next = binary.LittleEndian.AppendUint64(binary.AppendUvarint(nil, uint64(in.at)), in.pos)
	return w.changes.ops, append(next, in.next...)
}
