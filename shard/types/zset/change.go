package zset

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// The methods below modify a sorted set. Call Store after the last modification. For a small set, the undo journal
// records the previous contents once. For a large set, it records each change.

// Add adds a new member. pos must be the result of calling Find for that member. The set is converted to the large
// encoding if its size or the member's length exceeds the limits of the small encoding.
func (z *ZSet) Add(cfg *engine.Config, pos Position, member []byte, score float64) {
	if z.large == nil && !z.fitsPack(cfg, member) {
		z.convertToLarge()
		pos.hash = z.ks.HashOf(member)
	}
	if z.large != nil {
		z.large.Add(pos.hash, member, score)
		return
	}
	z.edit()
	z.insert(member, score)
}

// Rescore changes the score of the member at the given position.
func (z *ZSet) Rescore(pos Position, member []byte, score float64) {
	if z.large != nil {
		z.large.Rescore(pos, member, score)
		return
	}
	z.edit()
	z.pack = packDelete(z.pack, pos.off)
	z.insert(member, score)
}

// Remove removes the member at the given position.
func (z *ZSet) Remove(pos Position, member []byte) {
	if z.large != nil {
		z.large.Remove(pos, member)
		return
	}
	z.edit()
	z.pack = packDelete(z.pack, pos.off)
}

// RemoveWindow removes the elements in w.
func (z *ZSet) RemoveWindow(w Window) {
	if w.N == 0 {
		return
	}
	if z.large != nil {
		z.large.RemoveRange(w.First, w.N)
		return
	}
	z.edit()
	z.pack = z.pack.DeleteRange(2*w.First, 2*w.N)
}

// edit prepares the listpack for modification.
func (z *ZSet) edit() {
	switch {
	case z.edited:
		return
	case z.ref != 0:
		z.pack = z.ks.EditPacked(z.key, z.ref)
	default:
		z.pack = listpack.Init(z.ks.GrowPacked(nil, initialPackBytes))
	}
	z.edited = true
}

// initialPackBytes is the initial capacity of a new sorted set's listpack, which is enough for most sets.
const initialPackBytes = 512

// insert adds an element to the listpack.
func (z *ZSet) insert(member []byte, score float64) {
	var scratch [num.MaxDoubleLen]byte
	text := appendScoreText(scratch[:0], score)
	m, s := listpack.Str(member), listpack.Str(text)
	z.pack = packInsert(z.ks.GrowPacked(z.pack, m.Size()+s.Size()), member, score, text)
}

// Store writes back a modified small set, and creates the key if it does not exist.
func (z *ZSet) Store() {
	if !z.edited {
		return
	}
	z.edited = false
	if z.ref != 0 {
		z.ref, z.pack = z.ks.StorePacked(z.key, z.ref, z.pack)
		return
	}
	z.ref = z.ks.PutPacked(z.key, 0, keyspace.SortedSet, z.pack, 0)
	z.pack = z.ks.Arena.Val(z.ref)
}

// convertToLarge converts the set to the large encoding.
func (z *ZSet) convertToLarge() {
	if z.ref != 0 {
		z.edit() // record the old value for undo
	}
	l := newLarge(z.ks)
	for cur := z.At(0); cur.Valid(); cur.Next() {
		member := cur.Member()
		l.insert(l.ks.HashOf(member), member, cur.Score())
	}
	if z.ref != 0 {
		z.ref = z.ks.ConvertToObject(z.key, z.ref, l)
	} else {
		z.ref = z.ks.PutObject(z.key, 0, l, 0)
	}
	z.pack, z.large, z.edited = nil, l, false
}

// put replaces the key's value with a sorted set and returns its length. The elements must be sorted and distinct. r is
// the key's current record, or 0.
func put(c *engine.Ctx, r data.Ref, elements Entries) (n int) {
	longest, total := 0, 0
	for member := range elements.All() {
		n, longest, total = n+1, max(longest, len(member)), total+len(member)+pairOverhead
	}
	if n > c.Cfg.ZSetMaxEntries || longest > c.Cfg.ZSetMaxValue || !emptyPack.Fits(total) {
		c.KS.PutObject(&c.Key, r, largeOf(c.KS, elements, n), 0)
		return n
	}
	pack := listpack.Init(c.KS.GrowPacked(nil, total))
	var scratch [num.MaxDoubleLen]byte
	for member, score := range elements.All() {
		pack = pack.Append(member).Append(appendScoreText(scratch[:0], score))
	}
	c.KS.PutPacked(&c.Key, r, keyspace.SortedSet, pack, 0)
	return n
}

// pairOverhead is an upper bound on the listpack size of an element, excluding the bytes of its member.
const pairOverhead = 48
