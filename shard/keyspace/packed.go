package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/data"
)

// A small collection is a listpack or an intset that is stored in its key's record, like a string. Because it lives in
// the arena, it adds no work for the garbage collector, and the lookup that finds the key also finds the value. A large
// collection is an Object, which the record refers to by number.

// linked is the encoding of a record that holds the number of an Object.
const linked = Edited + 1

// objectNumberBytes is the size of an Object's number in a record.
const objectNumberBytes = 4

func (ks *Keyspace) isLinked(r data.Ref) bool {
	return ks.Arena.Tag(r)&^expiringTag>>kindBits == linked
}

// IsPacked reports whether the value in record r is a small collection. If so, Arena.Val returns its bytes.
func (ks *Keyspace) IsPacked(r data.Ref) bool {
	return ks.Kind(r) != String && ks.Arena.Tag(r)&^expiringTag>>kindBits == Raw
}

// IsIntset reports whether the content of a small set is an intset, as opposed to a listpack. Both start with a 32-bit
// number, which is the width of an intset's elements, or the size of a listpack. The width is 2, 4 or 8, whereas a
// listpack has 7 bytes if it is empty and at least 9 otherwise.
func IsIntset(content []byte) bool {
	if len(content) < 4 {
		return false
	}
	first := binary.LittleEndian.Uint32(content)
	return first == 2 || first == 4 || first == 8
}

// PutPacked sets the key to a copy of the small collection b, which must not point into the arena. r is the key's
// current record, or 0. It returns the new record.
func (ks *Keyspace) PutPacked(k *Key, r data.Ref, kind Kind, b []byte, expiry int64) data.Ref {
	newRef := ks.put(k, r, tag(kind, Raw), len(b), cellOf(kind, packedLen(kind, b)), expiry)
	copy(ks.Arena.Val(newRef), b)
	if kind == Hash {
		ks.IndexFields(k, newRef)
	}
	return newRef
}

// EditPacked returns the small collection in record r for modification. The unused space in the record's block becomes
// the slice's spare capacity. Before anything else uses the key, the caller must pass the result to StorePacked or call
// ConvertToObject. Only one collection can be edited at a time.
func (ks *Keyspace) EditPacked(k *Key, r data.Ref) []byte {
	if ks.observed {
		if ks.journal != nil && !ks.journal.hasRecentEntry(k) {
			ks.journalKey(k, r)
		}
		ks.scratchKey.copyFrom(k)
		for _, o := range ks.observers {
			o.Packed(&ks.scratchKey, ks.Arena.Val(r))
		}
	}
	if invariants.Enabled && ks.edit.ref != 0 && ks.edit.ref != r {
		panic("keyspace: the previous edit was not stored")
	}
	ks.edit = packedEdit{cell: ks.countedCell(r), ref: r}
	return ks.Arena.ValWithCap(r)
}

// maxPackedScratchBytes is the largest buffer that GrowPacked keeps for reuse. Under Redis's default limits, every
// small collection fits in it.
const maxPackedScratchBytes = 128 << 10

// GrowPacked returns b with capacity for n more bytes. If b lacks that capacity, the result is a copy that is valid
// until GrowPacked is called for another collection.
func (ks *Keyspace) GrowPacked(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	if need := len(b) + n; need > cap(ks.packedScratch) {
		grown := make([]byte, 0, 2*need)
		if cap(grown) > maxPackedScratchBytes {
			return append(grown, b...)
		}
		ks.packedScratch = grown
	}
	return append(ks.packedScratch[:0], b...)
}

// StorePacked stores b, the modified result of EditPacked, as the value of record r. It returns the new record and its
// value.
func (ks *Keyspace) StorePacked(k *Key, r data.Ref, b []byte) (newRef data.Ref, val []byte) {
	ks.recount(k.DB, ks.countedCell(r), contentCell(ks.Arena.Tag(r), b))
	if newRef, val = ks.Arena.Store(r, b); newRef != r {
		ks.updateRef(k, r, newRef, ks.Arena.Expiry(newRef) != 0)
	}
	return newRef, val
}

// ConvertToObject replaces the small collection in record r with the large value o, and returns the new record. It must
// be preceded by EditPacked.
func (ks *Keyspace) ConvertToObject(k *Key, r data.Ref, o Object) data.Ref {
	ks.recount(k.DB, ks.countedCell(r), cellOf(o.Kind(), o.Len()))
	ks.Arena.SetTag(r, tag(o.Kind(), linked)|ks.Arena.Tag(r)&expiringTag)
	volatile := ks.Arena.Expiry(r) != 0
	newRef := ks.Arena.Resize(r, objectNumberBytes)
	ks.updateRef(k, r, newRef, volatile)
	binary.LittleEndian.PutUint32(ks.Arena.Val(newRef), ks.addObject(o, newRef))
	if o.Kind() == Hash {
		ks.IndexFields(k, newRef)
	}
	return newRef
}

// MemBytes returns the memory used by record r and its value, in bytes.
func (ks *Keyspace) MemBytes(r data.Ref) int64 {
	n := ks.Arena.Bytes(r)
	if ks.isLinked(r) {
		n += ks.Object(r).MemBytes()
	}
	return n
}
