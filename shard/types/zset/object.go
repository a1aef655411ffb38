package zset

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// ZSet is a command's view of a sorted set key. It is valid until the key is modified other than through this view. A
// missing key appears as an empty ZSet, and adding the first element creates the key.
type ZSet struct {
	ks    *keyspace.Keyspace
	key   *keyspace.Key
	ref   data.Ref      // the key's record, or 0 if the key does not exist
	pack  listpack.Pack // small encoding, stored in the record
	large *large        // large encoding, used once the set has outgrown the listpack
	// edited is true while pack has changes that must be stored.
	edited bool
}

// emptyPack is the listpack shared by all missing keys. It is never modified.
var emptyPack = listpack.New()

// At returns the sorted set stored in record r. If r is 0, it returns an empty set, and the first write creates the
// key.
func At(ks *keyspace.Keyspace, key *keyspace.Key, r data.Ref) ZSet {
	z := ZSet{ks: ks, key: key, ref: r, pack: emptyPack}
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

// find returns the key's sorted set and its record, which is 0 if the key does not exist. If the key holds another
// type, it writes the error.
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

// Position is the result of looking up a member in a sorted set. Any modification of the set invalidates it.
type Position struct {
	Found bool
	Score float64 // valid only if Found

	ref  data.Ref // large encoding: the member's record
	hash uint64   // large encoding: the member's hash
	off  int      // small encoding: offset in the listpack
}

// Find looks up member.
func (z *ZSet) Find(member []byte) (pos Position) {
	if z.large != nil {
		return z.large.find(member)
	}
	pos.off = z.pack.Find(z.pack.First(), member, 1)
	if pos.Found = pos.off != listpack.None; pos.Found {
		pos.Score = packScore(z.pack, pos.off)
	}
	return pos
}

// Rank returns the number of elements before member.
func (z *ZSet) Rank(member []byte) (rank int, ok bool) {
	pos := z.Find(member)
	if !pos.Found {
		return 0, false
	}
	if z.large != nil {
		return z.large.ranks.Rank(pos.Score, member)
	}
	for off := z.pack.First(); off != pos.off; off = packNext(z.pack, off) {
		rank++
	}
	return rank, true
}

// fitsPack reports whether the set can keep the small encoding after adding member.
func (z *ZSet) fitsPack(cfg *engine.Config, member []byte) bool {
	return z.Len() < cfg.ZSetMaxEntries && len(member) <= cfg.ZSetMaxValue && z.pack.Fits(len(member))
}
