package hash

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A small hash is modified by calling edit, making the changes and then calling store.

// pairOverhead is an upper bound on the listpack overhead of a field, its value and its expiry.
const pairOverhead = 32

func (h *Hash) edit() {
	if h.ref != 0 {
		h.pack, _ = keyspace.HashPack(h.ks.EditPacked(h.key, h.ref))
		return
	}
	h.pack = listpack.Init(h.ks.GrowPacked(nil, initialPackBytes))
}

// initialPackBytes is the initial capacity of a new hash's listpack, which is enough for most hashes.
const initialPackBytes = 512

func (h *Hash) store() {
	if h.triples {
		h.storeTriples()
		return
	}
	if h.ref != 0 {
		h.ref, h.pack = h.ks.StorePacked(h.key, h.ref, h.pack)
		return
	}
	h.ref = h.ks.PutPacked(h.key, 0, keyspace.Hash, h.pack, 0)
	h.pack = h.ks.Arena.Val(h.ref)
}

func (h *Hash) setPacked(field, value []byte) (created bool) {
	v, off := listpack.Str(value), h.find(field)
	if off == listpack.None {
		f := listpack.Str(field)
		h.pack = h.ks.GrowPacked(h.pack, f.Size()+v.Size())
		h.pack = h.pack.Splice(h.pack.End(), 0, f)
		h.pack = h.pack.Splice(h.pack.End(), 0, v)
		return true
	}
	h.replaceValue(off, v)
	return false
}

// replaceValue replaces the value of the field at offset off.
func (h *Hash) replaceValue(off int, v listpack.Entry) {
	off = h.pack.Next(off)
	old := listpack.SizeAt(h.pack[off:])
	h.pack = h.ks.GrowPacked(h.pack, v.Size()-old)
	h.pack = h.pack.Splice(off, old, v)
}

// convertToDict converts the hash from a listpack to a table.
func (h *Hash) convertToDict() {
	d := keyspace.NewDict(h.ks, keyspace.Hash)
	var f, v [num.MaxIntLen]byte
	for p, off := h.pack, h.pack.First(); off != listpack.None; {
		field, value := text(p.Get(off), &f), text(p.Get(p.Next(off)), &v)
		if h.triples {
			d.SetWithExpiry(field, value, keyspace.TripleExpiry(p, off))
			off = keyspace.NextTriple(p, off)
		} else {
			d.AddUnobserved(field, value)
			off = p.Next(p.Next(off))
		}
	}
	if h.ref != 0 {
		h.ref = h.ks.ConvertToObject(h.key, h.ref, d)
	} else {
		h.ref = h.ks.PutObject(h.key, 0, d, 0)
	}
	h.pack, h.triples, h.dict = nil, false, d
}

// text returns the bytes of v. An integer is formatted into scratch.
func text(v Value, scratch *[num.MaxIntLen]byte) []byte {
	if v.IsInt() {
		return num.AppendInt(scratch[:0], v.Int)
	}
	return v.Str
}
