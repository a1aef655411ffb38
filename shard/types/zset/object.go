package zset

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ZSet is the value of a sorted set's key as a command sees it. It is good until the
// key is changed by others. A key that is not there has a ZSet without elements, whose
// first element makes the key.
type ZSet struct {
	ks    *keyspace.Keyspace
	key   *keyspace.Key
	ref   data.Ref      // the key's record; 0: there is no key
	pack  listpack.Pack // while small; in the record
	large *large        // else
	// edited: pack is being changed, and must be stored.
	edited bool
}

// empty is the pack of all keys that are not there. It is never written to.
var empty = listpack.New()

// At returns the sorted set in record r, or without a record the one that key may get.
func At(ks *keyspace.Keyspace, key *keyspace.Key, r data.Ref) ZSet {
	z := ZSet{ks: ks, key: key, ref: r, pack: empty}
	if r == 0 {
		return z
	}
	if o := ks.Object(r); o != nil {
		z.pack, z.large = nil, o.(*large)
	} else {
		z.pack = ks.Arena.Val(r)
	}
	return z
}

// find returns the key's sorted set and its record, 0 if there is no key. If the key
// holds another type it writes the error.
func find(c *engine.Ctx) (z ZSet, r data.Ref, ok bool) {
	if r, ok = c.FindKind(keyspace.SortedSet); !ok {
		return z, 0, false
	}
	return At(c.KS, &c.Key, r), r, true
}

// Len returns the number of elements.
func (z *ZSet) Len() int {
	if z.large != nil {
		return z.large.ranks.Len()
	}
	return z.pack.Len() / 2
}

// Place is where a member is in a sorted set, or that it is not there. A change
// of the set ends its use.
type Position struct {
	Found bool
	Score float64 // if found

	ref  data.Ref // large: the record
	hash uint64   // large: of the member
	off  int      // small: in the pack
}

// Find returns the place of member.
func (z *ZSet) Find(member []byte) (at Position) {
	if z.large != nil {
		return z.large.find(member)
	}
	at.off = z.pack.Find(z.pack.First(), member, 1)
	if at.Found = at.off != listpack.None; at.Found {
		at.Score = packScore(z.pack, at.off)
	}
	return at
}

// Rank returns how many elements are before member.
func (z *ZSet) Rank(member []byte) (rank int, ok bool) {
	at := z.Find(member)
	if !at.Found {
		return 0, false
	}
	if z.large != nil {
		return z.large.ranks.Rank(at.Score, member)
	}
	for off := z.pack.First(); off != at.off; off = packNext(z.pack, off) {
		rank++
	}
	return rank, true
}

// admits tells whether a pack may get one more element with this member.
func (z *ZSet) fitsPack(cfg *engine.Config, member []byte) bool {
	return z.Len() < cfg.ZSetMaxEntries && len(member) <= cfg.ZSetMaxValue && z.pack.Fits(len(member))
}
