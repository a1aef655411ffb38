package zset

import (
	"github.com/troupedb/troupe/shard/engine"
)

// writeHeader writes the array header for n elements. With scores, the reply is a flat array in RESP2 and an array of
// pairs in RESP3.
func writeHeader(c *engine.Ctx, n int, withScores bool) {
	if withScores && !c.Out.Resp3() {
		n *= 2
	}
	c.Out.Array(n)
}

// writeElement writes one element of a reply started with writeHeader.
func writeElement(c *engine.Ctx, cur *Cursor, withScores bool) {
	if !withScores {
		c.Out.Bulk(cur.Member())
		return
	}
	if c.Out.Resp3() {
		c.Out.Array(2)
	}
	c.Out.Bulk(cur.Member())
	c.Out.Double(cur.Score())
}

// writeWindow replies with the elements of a window, in descending order if reverse is set.
func writeWindow(c *engine.Ctx, z *ZSet, w Window, reverse, withScores bool) {
	if c.Slice.IsFirst() {
		writeHeader(c, w.N, withScores)
	}
	if first, n := c.Slice.Window(w.N); reverse {
		w = Window{w.First + w.N - first - n, n}
	} else {
		w = Window{w.First + first, n}
	}
	for it := z.walk(w, reverse); it.remaining > 0; it.advance() {
		writeElement(c, &it.Cursor, withScores)
	}
}

// writeScore replies with a member's score, or with null if the member is missing.
func writeScore(c *engine.Ctx, z *ZSet, member []byte) {
	if pos := z.Find(member); pos.Found {
		c.Out.Double(pos.Score)
		return
	}
	c.Out.Null()
}

// deleteIfEmpty deletes the key if z has no elements left.
func deleteIfEmpty(c *engine.Ctx, z *ZSet) {
	if z.Len() == 0 {
		c.DeleteEmpty()
	}
}
