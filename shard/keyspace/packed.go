package keyspace

import (
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data"
)

// A small collection is a listpack or an intset, and is in its key's record, as a string is. So it is in
// the arena, which costs the garbage collector nothing, and a lookup that finds the key finds it too. A
// large collection is an Object, whose number is in the record.

// linked is the encoding of a record with the number of an Object.
const linked = Edited + 1

// numberBytes is the length of that number.
const numberBytes = 4

// packedEncodings are how OBJECT ENCODING names small collections.
var packedEncodings = [...]string{List: "quicklist", Set: "intset", SortedSet: "listpack", Hash: "listpack", Stream: "stream"}

func (ks *Keyspace) isLinked(r data.Ref) bool { return ks.Arena.Tag(r)>>kindBits == linked }

// IsPacked tells whether the value in record r is a small collection. Its bytes are
// Arena.Val's.
func (ks *Keyspace) IsPacked(r data.Ref) bool { return ks.Kind(r) != String && !ks.isLinked(r) }

// PutPacked makes a copy of b, a small collection outside of the arena, the key's value. r is the key's
// present record, or 0. It returns the new one.
func (ks *Keyspace) PutPacked(k *Key, r data.Ref, kind Kind, b []byte, expiry int64) data.Ref {
	to := ks.put(k, r, tag(kind, Raw), len(b), expiry)
	copy(ks.Arena.Val(to), b)
	return to
}

// EditPacked returns the small collection in record r for a change, with the free room of its block as
// spare capacity. The caller must then pass the result to StorePacked, or call Enlarge, before anything
// else uses the key.
func (ks *Keyspace) EditPacked(k *Key, r data.Ref) []byte {
	if ks.observed {
		if ks.journal != nil && !ks.journal.hasRecentEntry(k) {
			ks.journalKey(k, r)
		}
		ks.scratchKey.set(k)
		for _, o := range ks.observers {
			o.Packed(&ks.scratchKey, ks.Arena.Val(r))
		}
	}
	return ks.Arena.ValWithCap(r)
}

// maxSpare is how much memory Spacious keeps, in bytes. Small collections have less with Redis's default
// limits.
const maxSpare = 128 << 10

// Spacious returns b with room for n more bytes. If b has none, that is a copy, valid until the next call
// for another collection.
func (ks *Keyspace) GrowPacked(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b
	}
	if need := len(b) + n; need > cap(ks.packedScratch) {
		grown := make([]byte, 0, 2*need)
		if cap(grown) > maxSpare {
			return append(grown, b...)
		}
		ks.packedScratch = grown
	}
	return append(ks.packedScratch[:0], b...)
}

// StorePacked makes b, the result of a change after EditPacked, the value of record r. It returns the new
// record and its value.
func (ks *Keyspace) StorePacked(k *Key, r data.Ref, b []byte) (to data.Ref, val []byte) {
	if to, val = ks.Arena.Store(r, b); to != r {
		ks.updateRef(k, r, to, ks.Arena.Expiry(to) != 0)
	}
	return to, val
}

// Enlarge replaces the small collection in record r, after EditPacked, by the large one o. It returns the
// new record.
func (ks *Keyspace) ConvertToObject(k *Key, r data.Ref, o Object) data.Ref {
	ks.Arena.SetTag(r, tag(o.Kind(), linked))
	volatile := ks.Arena.Expiry(r) != 0
	to := ks.Arena.Resize(r, numberBytes)
	ks.updateRef(k, r, to, volatile)
	binary.LittleEndian.PutUint32(ks.Arena.Val(to), ks.addObject(o, to))
	return to
}

// Encoding returns how OBJECT ENCODING names the collection in record r.
func (ks *Keyspace) Encoding(r data.Ref) string {
	if ks.isLinked(r) {
		return ks.Object(r).Encoding()
	}
	return packedEncodings[ks.Kind(r)]
}

// MemBytes returns the memory that record r and its value take, in bytes.
func (ks *Keyspace) MemBytes(r data.Ref) int64 {
	n := ks.Arena.Bytes(r)
	if ks.isLinked(r) {
		n += ks.Object(r).MemBytes()
	}
	return n
}
