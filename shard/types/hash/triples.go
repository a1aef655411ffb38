package hash

import (
	"cmp"

	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
)

// This file changes a small hash whose fields can expire. Its listpack has the same layout and order as in Redis, so
// HGETALL lists the fields in the same order. See keyspace.TripleWidth.

// maxExpiryBytes is the size of the largest expiry in a listpack.
const maxExpiryBytes = 10

func (h *Hash) storeTriples() {
	content := keyspace.MarkTriples(h.ks.GrowPacked(h.pack, 1))
	if h.ref != 0 {
		h.ref, _ = h.ks.StorePacked(h.key, h.ref, content)
		h.ks.IndexFields(h.key, h.ref)
	} else {
		h.ref = h.ks.PutPacked(h.key, 0, keyspace.Hash, content, 0)
	}
	h.pack, _ = keyspace.HashPack(h.ks.Arena.Val(h.ref))
}

// allowExpiries converts the listpack that is being edited from pairs to triples, or to a table if it would be too
// large.
func (h *Hash) allowExpiries() {
	if !h.pack.Fits(h.Len() * maxExpiryBytes) {
		h.convertToDict()
		return
	}
	if h.triples {
		return
	}
	var buf [initialPackBytes]byte
	var f, v [num.MaxIntLen]byte
	p := listpack.Init(buf[:0])
	for pairs, off := h.pack, h.pack.First(); off != listpack.None; off = pairs.Next(pairs.Next(off)) {
		p = p.Append(text(pairs.Get(off), &f)).Append(text(pairs.Get(pairs.Next(off)), &v)).AppendInt(0)
	}
	h.pack, h.triples = append(h.ks.GrowPacked(h.pack[:0], len(p)), p...), true
}

// setTriple sets the value and the expiry of a field, and reports whether the field is new.
func (h *Hash) setTriple(field, value []byte, expiry int64) (created bool) {
	off := h.find(field)
	if off != listpack.None {
		if expiry == keepExpiry || expiry == 0 && keyspace.TripleExpiry(h.pack, off) == 0 {
			h.replaceValue(off, listpack.Str(value))
			return false
		}
		h.pack = h.pack.Delete(off, keyspace.TripleWidth)
	}
	h.insertTriple(field, value, max(expiry, 0))
	return off == listpack.None
}

// setTripleExpiry sets the expiry of an existing field, and moves the field to its new position.
func (h *Hash) setTripleExpiry(field []byte, expiry int64) {
	var buf [64]byte // enough under the default limits
	off := h.find(field)
	value := h.pack.Get(h.pack.Next(off)).Append(buf[:0])
	h.pack = h.pack.Delete(off, keyspace.TripleWidth)
	h.insertTriple(field, value, expiry)
}

// insertTriple inserts a field before the first one that expires no earlier, or at the end if expiry is 0.
func (h *Hash) insertTriple(field, value []byte, expiry int64) {
	off := h.pack.End()
	if expiry != 0 {
		off = h.positionOf(expiry)
	}
	f, v, e := listpack.Str(field), listpack.Str(value), listpack.Int(expiry)
	h.pack = h.ks.GrowPacked(h.pack, f.Size()+v.Size()+e.Size()+1)
	h.pack = h.pack.Splice(off, 0, e).Splice(off, 0, v).Splice(off, 0, f)
}

// positionOf returns the offset of the first field that does not expire before the given time, or the end.
func (h *Hash) positionOf(expiry int64) int {
	for off := h.pack.First(); off != listpack.None; off = keyspace.NextTriple(h.pack, off) {
		if at := keyspace.TripleExpiry(h.pack, off); at == 0 || at >= expiry {
			return off
		}
	}
	return h.pack.End()
}

// compareExpiries orders expiries as a listpack of triples does.
func compareExpiries(a, b int64) int { return cmp.Compare(uint64(a-1), uint64(b-1)) } // 0 wraps around to the end.

// validTriples reports whether a well-formed listpack consists of triples in the correct order.
func validTriples(p listpack.Pack) bool {
	if p.Len()%keyspace.TripleWidth != 0 {
		return false
	}
	for off, previous := p.First(), int64(1); off != listpack.None; off = keyspace.NextTriple(p, off) {
		expiry := p.Get(p.Next(p.Next(off)))
		if !expiry.IsInt() || expiry.Int < 0 || compareExpiries(previous, expiry.Int) > 0 {
			return false
		}
		previous = expiry.Int
	}
	return true
}
