package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
)

// MaxByteValue is the largest length of a byte value.
const MaxByteValue = 64 << 30

// ByteValue gives access to a byte value: a value of a kind other than String that is one byte string and is edited in
// place, such as a Bloom filter. The journal and the observers receive only the edited ranges and the changes in
// length. A ByteValue is valid until the command ends or its key is changed in any other way.
//
// The record of a byte value has the encoding Edited. Its extent is shared only with a journal that has removed the key
// or is restoring it, so an edit never has to copy the value.
type ByteValue struct {
	ks  *Keyspace
	key *Key
	ref data.Ref
	val []byte
	// The first reported bytes have been reported as a whole, and cost is the memory for the ranges since then.
	reported, cost int
}

// IsByteValue reports whether record r holds a byte value.
func (ks *Keyspace) IsByteValue(r data.Ref) bool {
	return ks.Kind(r) != String && ks.Arena.Tag(r)>>kindBits == Edited
}

// ByteValue returns the key's byte value, which is in record r. The result retains k.
func (ks *Keyspace) ByteValue(k *Key, r data.Ref) ByteValue {
	return ByteValue{ks: ks, key: k, ref: r, val: ks.Arena.Val(r)}
}

// PutByteValue sets the key, whose current record is r, to a byte value of n zeros.
func (ks *Keyspace) PutByteValue(k *Key, r data.Ref, kind Kind, n int, expiry int64) ByteValue {
	v := ks.ByteValue(k, ks.put(k, r, tag(kind, Edited), n, otherKinds, expiry))
	data.ClearValue(v.val)
	ks.notifyResized(k, 0) // This spares a Recorder from reading the zeros; see keyChanges.isZeroed.
	return v
}

// Exists reports whether v refers to a value, as opposed to being the zero ByteValue.
func (v *ByteValue) Exists() bool { return v.ref != 0 }

// Bytes returns the value for reading. The slice shows later edits, and is valid until Resize.
func (v *ByteValue) Bytes() []byte { return v.val }

// Edit returns the bytes [from, to) of the value, which the current command may then modify.
func (v *ByteValue) Edit(from, to int) []byte {
	if v.ks.observed {
		v.willEdit(from, to)
	}
	return v.val[from:to:to]
}

// Tracking a range takes about editOverheadBytes of memory, besides its content and the key. Once a command's ranges
// take freeEditBytes more than the value itself, the whole value is reported instead of any further ones.
const (
	editOverheadBytes = 64
	freeEditBytes     = 16 << 10
)

func (v *ByteValue) willEdit(from, to int) {
	if to <= v.reported {
		return
	}
	v.cost += editOverheadBytes + len(v.key.Name) + to - from
	if v.cost > freeEditBytes+len(v.val) {
		from, to = v.reported, len(v.val)
		v.reported, v.cost = to, 0
	}
	v.addUndo(undoBytes, from, v.val[from:to])
	v.ks.notifyBytes(v.key, from, to)
}

// Resize truncates the value to n bytes, or pads it with zeros. n must not exceed MaxByteValue.
func (v *ByteValue) Resize(n int) {
	ks, oldLen := v.ks, len(v.val)
	if n == oldLen {
		return
	}
	kept := min(n, oldLen)
	v.reported = min(v.reported, kept)
	v.addUndo(undoResize, kept, v.val[kept:])
	ks.notifyResized(v.key, kept)
	newRef := ks.Arena.Resize(v.ref, n)
	ks.updateRef(v.key, v.ref, newRef, ks.Arena.Expiry(newRef) != 0)
	v.ref, v.val = newRef, ks.Arena.Val(newRef)
	data.ClearValue(v.val[kept:])
}

// addUndo saves the bytes that start at the given offset, if there is a journal.
func (v *ByteValue) addUndo(kind undoKind, offset int, saved []byte) {
	ks, k, j := v.ks, v.key, v.ks.journal
	if j == nil {
		return
	}
	if len(saved) >= largeUndo {
		j.savedBytes += len(k.Name) + len(saved)
		key, copied := k.clone(), bulk.Append(nil, saved)
		ks.AddUndo(func() { ks.restoreRange(&key, kind, offset, copied) })
		return
	}
	j.add(undoEntry{kind: kind, hash: k.Hash, slot: k.Slot, db: k.DB, expiry: int64(offset)}, k.Name, saved)
}

// JournaledBytes returns the Size of the current journal, or 0 if there is none.
func (ks *Keyspace) JournaledBytes() int {
	if ks.journal == nil {
		return 0
	}
	return ks.journal.Size()
}

// restoreBytes applies an entry that addUndo has made.
func (ks *Keyspace) restoreBytes(u *undoEntry, j *Journal) {
	name, saved := j.nameAndValue(u)
	ks.restoreRange(&Key{Name: name, Hash: u.hash, Slot: u.slot, DB: u.db}, u.kind, int(u.expiry), saved)
}

func (ks *Keyspace) restoreRange(k *Key, kind undoKind, from int, saved []byte) {
	v, to := ks.ByteValue(k, ks.lookup(k)), from+len(saved)
	if kind == undoResize {
		v.Resize(to)
	}
	bulk.Copy(v.Edit(from, to), saved)
}

// zeroBlockBytes is the unit in which putSparse leaves out zeros.
const zeroBlockBytes = 64

// putSparse is like put for a byte value or an edited string that has only zeros outside the given sorted ranges. It
// also leaves out the zeros within them. No part but the last is shorter than the key, because applying a part can copy
// the key.
func (w *writer) putSparse(k *Key, ref data.Ref, ranges byteRanges) {
	val, written := w.ks.Arena.Val(ref), 0
	w.open(k, ref, 1)
	w.resize(len(val))
	for _, s := range ranges {
		head := val[:min(s.to, len(val))]
		for from := skipBlocks(head, max(s.from, written), true); from < len(head); {
			written = skipBlocks(head, min(from+len(k.Name), len(val)), false)
			w.ops = AppendBytes(w.ops, from, val[from:written])
			from = skipBlocks(head, written, true)
		}
	}
}

// skipBlocks returns the end of the run of blocks at the given offset that are all zero, or that are not.
func skipBlocks(val []byte, offset int, zero bool) int {
	var zeros [zeroBlockBytes]byte
	for offset < len(val) {
		block := val[offset:min(offset+zeroBlockBytes, len(val))]
		if (string(block) == string(zeros[:len(block)])) != zero {
			break
		}
		offset += len(block)
	}
	return offset
}

func (w *writer) resize(n int) { w.ops = binary.AppendUvarint(append(w.ops, opResize), uint64(n)) }
