package hash

import (
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// A small hash is modified by calling edit, making the changes and then calling store.

// pairOverhead is an upper bound on the listpack overhead of a field and its value.
const pairOverhead = 32

func (h *Hash) edit() {
	if h.ref != 0 {
		h.pack = h.ks.EditPacked(h.key, h.ref)
		return
	}
	h.pack = listpack.Init(h.ks.GrowPacked(nil, initialPackBytes))
}

// initialPackBytes is the initial capacity of a new hash's listpack, which is enough for most hashes.
const initialPackBytes = 512

func (h *Hash) store() {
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
	off = h.pack.Next(off)
	old := listpack.SizeAt(h.pack[off:])
	h.pack = h.ks.GrowPacked(h.pack, v.Size()-old)
	h.pack = h.pack.Splice(off, old, v)
	return false
}

// convertToDict converts the hash from a listpack to a table.
func (h *Hash) convertToDict() {
	d := keyspace.NewDict(h.ks, keyspace.Hash)
	var f, v [num.MaxIntLen]byte
	h.Each(func(field, value Value) bool {
		d.AddUnobserved(text(field, &f), text(value, &v))
		return true
	})
	if h.ref != 0 {
		h.ref = h.ks.ConvertToObject(h.key, h.ref, d)
	} else {
		h.ref = h.ks.PutObject(h.key, 0, d, 0)
	}
	h.pack, h.dict = nil, d
}

// text returns the bytes of v. An integer is formatted into scratch.
func text(v Value, scratch *[num.MaxIntLen]byte) []byte {
	if v.IsInt() {
		return num.AppendInt(scratch[:0], v.Int)
	}
	return v.Str
}
