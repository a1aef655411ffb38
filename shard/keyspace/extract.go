package keyspace

import (
	"encoding/binary"
	"slices"
)

// extracted is about how many bytes of operations Extract returns. They take a shard about a millisecond.
const extracted = 128 << 10

// Extract returns operations that give a part of the large value of a key to another one, and the place of the next part, nil
// after the last. The first place is nil. Nobody may change the value in between.
func (ks *Keyspace) Extract(from *Key, place []byte, to *Key) (ops, next []byte) {
	in := newInside(ks, from.clone(), ks.record(from))
	if in.as = to; len(place) > 0 {
		at, n := binary.Uvarint(place)
		in.begun, in.at, in.pos = true, int(at), binary.LittleEndian.Uint64(place[n:])
		in.next = slices.Clone(place[n+8:])
	}
	w := SnapshotScan{ks: ks, changes: NewNotes(ks), in: in}
	for w.in != nil && len(w.changes.ops) < extracted {
		w.goInside(extracted)
	}
	if w.in == nil {
		return w.changes.ops, nil
	}
	next = binary.LittleEndian.AppendUint64(binary.AppendUvarint(nil, uint64(in.at)), in.pos)
	return w.changes.ops, append(next, in.next...)
}
