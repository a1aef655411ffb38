// Package stored presents the hashes and JSON values of a keyspace as documents.
package stored

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/types/json"
)

// Open returns a view of the value in record r, even if it has expired. It copies nothing and changes nothing. ok is
// false if r is 0, has another type, or is a JSON value of which only some pages have arrived.
func Open(ks *keyspace.Keyspace, r data.Ref) (d document.Document, ok bool) {
	switch {
	case r == 0:
		return d, false
	case ks.Kind(r) == json.Kind:
		root, isComplete := json.Root(ks, r)
		if !isComplete {
			return d, false
		}
		d = document.FromJSON(root)
	case ks.Kind(r) != keyspace.Hash:
		return d, false
	case ks.IsPacked(r):
		d = document.FromPack(keyspace.HashPack(ks.Arena.Val(r)))
	default:
		d = document.FromTable(table{ks.Object(r).(*keyspace.Dict), ks.Arena})
	}
	d.Expiry = ks.Expiry(r)
	if last := ks.LastFieldExpiry(r); last != 0 && (d.Expiry == 0 || last < d.Expiry) {
		d.Expiry = last
	}
	return d, true
}

// table implements document.Table.
type table struct {
	dict  *keyspace.Dict
	arena *data.Arena
}

func (t table) Get(field []byte) (value []byte, expiry int64, ok bool) {
	r := t.dict.Find(field)
	if r == 0 {
		return nil, 0, false
	}
	return t.arena.Val(r), t.arena.Expiry(r), true
}

func (t table) Each(f func(field, value []byte, expiry int64) bool) {
	t.dict.Table().Each(func(r data.Ref) bool { return f(t.arena.Key(r), t.arena.Val(r), t.arena.Expiry(r)) })
}
