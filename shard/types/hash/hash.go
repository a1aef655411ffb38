package hash

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Hash is a command's view of a hash key. It is valid until the key is modified other than through this view. A missing
// key appears as an empty Hash, and setting the first field creates the key.
type Hash struct {
	ks   *keyspace.Keyspace
	key  *keyspace.Key
	ref  data.Ref       // the key's record, or 0 if the key does not exist
	pack listpack.Pack  // small encoding: alternating fields and values, stored in the record
	dict *keyspace.Dict // large encoding
	// hidden is the number of fields in dict that have expired and that the view leaves out.
	hidden int
	// triples means that pack has an expiry after each value.
	triples bool
}

// Value is a field name or a value. It is either bytes or an integer from a listpack.
type Value = listpack.Value

// At returns the hash stored in record r. If r is 0, it returns an empty hash, and the first write creates the key.
// The view includes fields that have expired.
func At(ks *keyspace.Keyspace, key *keyspace.Key, r data.Ref) Hash {
	h := Hash{ks: ks, key: key, ref: r}
	if r == 0 {
		return h
	}
	if o := ks.Object(r); o != nil {
		h.dict = o.(*keyspace.Dict)
	} else {
		h.pack, h.triples = keyspace.HashPack(ks.Arena.Val(r))
	}
	return h
}

// Exists reports whether the key exists.
func (h *Hash) Exists() bool { return h.ref != 0 }

// Len returns the number of fields.
func (h *Hash) Len() int {
	switch {
	case h.dict != nil:
		return h.dict.Len() - h.hidden
	case h.pack == nil:
		return 0
	case h.triples:
		return h.pack.Len() / keyspace.TripleWidth
	}
	return h.pack.Len() / 2
}

// width returns the number of listpack elements per field.
func (h *Hash) width() int {
	if h.triples {
		return keyspace.TripleWidth
	}
	return 2
}

// Get returns a field's value. The result aliases the hash and is valid until the next modification.
func (h *Hash) Get(field []byte) (v Value, ok bool) {
	if h.dict != nil {
		r := h.dict.Find(field)
		if r == 0 || h.hides(r) {
			return v, false
		}
		return Value{Str: h.ks.Arena.Val(r)}, true
	}
	off := h.find(field)
	if off == listpack.None {
		return v, false
	}
	return h.pack.Get(h.pack.Next(off)), true
}

// find returns the offset of a field in the listpack, or listpack.None.
func (h *Hash) find(field []byte) int {
	if h.pack == nil {
		return listpack.None
	}
	return h.pack.Find(h.pack.First(), field, h.width()-1)
}

// Has reports whether the hash contains field.
func (h *Hash) Has(field []byte) bool {
	_, ok := h.Get(field)
	return ok
}

// Each calls f with every field and value until f returns false. f must not modify the hash.
func (h *Hash) Each(f func(field, value Value) bool) {
	if h.dict != nil {
		h.dict.Table().Each(func(r data.Ref) bool { return h.hides(r) || f(h.record(r)) })
		return
	}
	if h.pack == nil {
		return
	}
	p := h.pack
	for off := p.First(); off != listpack.None; {
		valueOff := p.Next(off)
		if !f(p.Get(off), p.Get(valueOff)) {
			return
		}
		if off = p.Next(valueOff); h.triples {
			off = p.Next(off)
		}
	}
}

// Set stores the given field and value pairs, removes their expiries, and returns the number of new fields. A hash that
// exceeds the limits in cfg is converted to a table.
func (h *Hash) Set(cfg *engine.Config, pairs ...[]byte) (created int64) {
	return h.setAll(cfg, pairs, 0)
}

// Update is like Set, but an existing field keeps its expiry.
func (h *Hash) Update(cfg *engine.Config, pairs ...[]byte) (created int64) {
	return h.setAll(cfg, pairs, keepExpiry)
}

// keepExpiry stands for the expiry that a field already has, if any.
const keepExpiry = -1

// setAll implements Set. expiry is in Unix milliseconds, 0 for none, or keepExpiry.
func (h *Hash) setAll(cfg *engine.Config, pairs [][]byte, expiry int64) (created int64) {
	if h.dict == nil {
		h.edit()
		if expiry > 0 {
			h.allowExpiries()
		}
		if len(pairs)/2 > cfg.HashMaxEntries { // As in Redis, this assumes that the fields are distinct.
			h.convertToDict()
		}
	}
	for i := 0; i < len(pairs); i += 2 {
		if h.set(cfg, pairs[i], pairs[i+1], expiry) {
			created++
		}
	}
	if h.dict == nil {
		h.store()
	}
	return created
}

func (h *Hash) set(cfg *engine.Config, field, value []byte, expiry int64) (created bool) {
	if h.dict == nil && (len(field) > cfg.HashMaxValue || len(value) > cfg.HashMaxValue ||
		!h.pack.Fits(len(field)+len(value)+pairOverhead)) {
		h.convertToDict()
	}
	switch {
	case h.dict != nil && expiry == 0:
		return h.dict.Set(field, value)
	case h.dict != nil:
		return h.setInDict(field, value, expiry)
	case h.triples:
		created = h.setTriple(field, value, expiry)
	default:
		created = h.setPacked(field, value)
	}
	if h.Len() > cfg.HashMaxEntries {
		h.convertToDict()
	}
	return created
}

// setInDict sets a field of the table with an expiry, which may be keepExpiry.
func (h *Hash) setInDict(field, value []byte, expiry int64) (created bool) {
	if expiry == keepExpiry && h.ks.HasExpiringFields(h.ref) {
		expiry, _ = h.Expiry(field)
	}
	if expiry <= 0 {
		return h.dict.Set(field, value)
	}
	return h.dict.SetWithExpiry(field, value, expiry)
}

// Delete removes fields and returns how many of them existed.
func (h *Hash) Delete(fields ...[]byte) (deleted int64) {
	if h.dict != nil {
		for _, f := range fields {
			if h.dict.Delete(f) {
				deleted++
			}
		}
		return deleted
	}
	for _, f := range fields {
		off := h.find(f)
		if off == listpack.None {
			continue
		}
		if deleted == 0 {
			h.edit()
		}
		h.pack = h.pack.Delete(off, h.width())
		deleted++
	}
	if deleted > 0 {
		h.store()
	}
	return deleted
}

// record returns the field and value stored in a record of the table.
func (h *Hash) record(r data.Ref) (field, value Value) {
	f, v := h.dict.Record(r)
	return Value{Str: f}, Value{Str: v}
}
