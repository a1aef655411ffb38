package zset

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/listpack"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/data/ranktree"
)

// Cursor points to an element of a sorted set in either encoding. Any modification of the set invalidates it.
type Cursor struct {
	z       *ZSet
	off     int // offset in the listpack
	it      ranktree.Iterator
	scratch [num.MaxIntLen]byte
}

// At returns a cursor at the element with the given rank. The cursor is invalid unless rank is in [0, Len).
func (z *ZSet) At(rank int) Cursor {
	if z.large != nil {
		if rank < 0 {
			return Cursor{z: z}
		}
		return Cursor{z: z, it: z.large.ranks.At(rank)}
	}
	if rank < 0 || rank >= z.Len() {
		return Cursor{z: z, off: listpack.None}
	}
	return Cursor{z: z, off: z.pack.Seek(2 * rank)}
}

// Seek returns a cursor at the first element whose score is at least score.
func (z *ZSet) Seek(score float64) Cursor {
	if z.large != nil {
		return Cursor{z: z, it: z.large.ranks.SeekScore(score, false)}
	}
	off := z.pack.First()
	for off != listpack.None && packScore(z.pack, off) < score {
		off = packNext(z.pack, off)
	}
	return Cursor{z: z, off: off}
}

// Valid reports whether the cursor points to an element. All other methods require a valid cursor.
func (c *Cursor) Valid() bool {
	if c.z.large != nil {
		return c.it.Valid()
	}
	return c.off != listpack.None
}

// Member returns the element's member. The result is valid until the cursor moves or the set is modified.
func (c *Cursor) Member() []byte {
	if l := c.z.large; l != nil {
		return l.arena.Key(data.Ref(c.it.Ref()))
	}
	return textOf(c.z.pack.Get(c.off), &c.scratch)
}

// Score returns the element's score.
func (c *Cursor) Score() float64 {
	if c.z.large != nil {
		return c.it.Score()
	}
	return packScore(c.z.pack, c.off)
}

// Next moves to the next greater element.
func (c *Cursor) Next() {
	if c.z.large != nil {
		c.it.Next()
		return
	}
	c.off = packNext(c.z.pack, c.off)
}

// Prev moves to the next smaller element.
func (c *Cursor) Prev() {
	if c.z.large != nil {
		c.it.Prev()
		return
	}
	if score := c.z.pack.Prev(c.off); score != listpack.None {
		c.off = c.z.pack.Prev(score)
		return
	}
	c.off = listpack.None
}
