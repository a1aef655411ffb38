package zset

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// This file implements the steps (internal single-key commands) behind the multi-key sorted set commands. Steps
// exchange scores as 8-byte bulk strings in little-endian IEEE 754 format, which is lossless and needs no formatting.

// AppendScore appends a score in the binary form used between steps.
func AppendScore(dst []byte, score float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(score))
}

// ScoreOf decodes a score written by AppendScore.
func ScoreOf(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }

func internalSpec(number uint16, name string, arity int, flags command.Flag, access command.KeyAccess) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupSortedSet, Arity: arity, Flags: flags | command.Internal,
		Keys: command.Key1(access), Route: command.RouteSingle,
	}
}

var (
	entriesSpec      = internalSpec(313, "~zentries", 2, command.ReadOnly, command.RO|command.Access)
	smallEntriesSpec = internalSpec(413, "~zsmallentries", 3, command.ReadOnly, command.RO|command.Access)
	scoresSpec       = internalSpec(316, "~zscores", -2, command.ReadOnly, command.RO|command.Access)
	storeSpec        = internalSpec(318, "~zstore", 4, command.Write|command.DenyOOM, command.OW|command.Update)
	chunkSpec        = internalSpec(461, ChunkStep, 4, command.ReadOnly, command.RO|command.Access)
	selectSmallSpec  = internalSpec(462, SelectSmallStep, -5, command.ReadOnly, command.RO|command.Access)
	extendSpec       = internalSpec(463, ExtendStep, 3, command.Write|command.DenyOOM, command.RW|command.Insert)
	popSpec          = internalSpec(315, "~zpop", 3, command.Write, command.RW|command.Access|command.Delete)
	popManySpec      = internalSpec(314, "~zmpop", 4, command.Write, command.RW|command.Access|command.Delete)
)

// Names of the steps that process a large sorted set in chunks.
const (
	// ChunkStep takes a key, a rank and a count, and replies with up to that many elements starting at that rank. See
	// ParseChunk.
	ChunkStep = "~zchunk"
	// SelectSmallStep takes a key, a limit and the range arguments of ZRANGESTORE. It replies with the selected members
	// and scores in ascending order. If the range has more than limit elements, it replies with the range's first rank
	// and length instead.
	SelectSmallStep = "~zselectsmall"
	// ExtendStep takes a key and Entries. It adds them to the sorted set that an earlier step of the same transaction
	// stored.
	ExtendStep = "~zextend"
)

// maxChunkBytes is the approximate size limit of a ChunkStep reply.
const maxChunkBytes = 1 << 20

func chunk(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	first, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
	limit, _ := num.ParseInt(c.Args[3])
	n, start := uint64(0), len(c.Out.Buf)
	c.Out.Buf = append(c.Out.Buf, make([]byte, chunkHeaderBytes)...)
	it := z.walk(Window{int(first), min(int(limit), z.Len()-int(first))}, false)
	for ; it.remaining > 0 && len(c.Out.Buf)-start < maxChunkBytes; it.advance() {
		writeEntry(c, &it.Cursor)
		n++
	}
	binary.LittleEndian.PutUint64(c.Out.Buf[start:], n)
}

const chunkHeaderBytes = 8

// ParseChunk splits a ChunkStep reply into the element count and the encoded elements, which are alternating member and
// score bulk strings.
func ParseChunk(resp []byte) (n int, entries []byte) {
	return int(binary.LittleEndian.Uint64(resp)), resp[chunkHeaderBytes:]
}

// entries (~zentries key) replies with all members and their scores.
func entries(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Array(0)
		return
	}
	writeEntries(c, &z, Window{0, z.Len()})
}

// smallEntries (~zsmallentries key limit) is like entries if the set has at most limit elements, and otherwise replies
// with their count.
func smallEntries(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	n := 0
	if r != 0 {
		n = z.Len()
	}
	switch limit, _ := num.ParseInt(c.Args[2]); { // generated internally, so always valid
	case int64(n) > limit:
		c.Out.Int(int64(n))
	case n == 0:
		c.Out.Array(0)
	default:
		writeEntries(c, &z, Window{0, n})
	}
}

func writeEntries(c *engine.Ctx, z *ZSet, w Window) {
	c.Out.Array(2 * w.N)
	for it := z.walk(w, false); it.remaining > 0; it.advance() {
		writeEntry(c, &it.Cursor)
	}
}

func writeEntry(c *engine.Ctx, cur *Cursor) {
	var scratch [ScoreBytes]byte
	c.Out.Bulk(cur.Member())
	c.Out.Bulk(AppendScore(scratch[:0], cur.Score()))
}

// scores (~zscores key member …) replies with the score of each member, or null if it is missing.
func scores(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	c.Out.Array(len(c.Args) - 2)
	var scratch [ScoreBytes]byte
	for _, member := range c.Args[2:] {
		if r != 0 {
			if pos := z.Find(member); pos.Found {
				c.Out.Bulk(AppendScore(scratch[:0], pos.Score))
				continue
			}
		}
		c.Out.Null()
	}
}

func selectSmall(c *engine.Ctx) {
	limit, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
	c.Args = slices.Delete(slices.Clone(c.Args), 2, 3)
	writeSelection(c, int(limit))
}

// writeSelection writes the SelectSmallStep reply.
func writeSelection(c *engine.Ctx, limit int) {
	q := rangeQuery{store: true}
	if !q.parse(c) {
		return
	}
	z, r, ok := find(c)
	if !ok {
		return
	}
	if r == 0 {
		c.Out.Array(0)
		return
	}
	w := q.window(&z)
	if w.N <= limit {
		writeEntries(c, &z, w)
		return
	}
	c.Out.Array(2)
	c.Out.Int(int64(w.First))
	c.Out.Int(int64(w.N))
}

// store (~zstore key event entries) replaces the key with a sorted set of the given Entries, or deletes it if there
// are none, and replies with their count. The elements must be sorted and distinct.
func store(c *engine.Ctx) {
	elements := Entries(c.Args[3])
	r := c.Find()
	if len(elements) == 0 {
		if r != 0 {
			c.KS.Remove(&c.Key, r)
			c.Changed(engine.NotifyGeneric, "del")
			c.SignalReady()
		}
		c.Out.Int(0)
		return
	}
	n := put(c, r, elements)
	c.Changed(engine.NotifyZSet, string(c.Args[2]))
	c.SignalReady()
	c.Out.Int(int64(n))
}

func extend(c *engine.Ctx) {
	z := At(c.KS, &c.Key, c.KS.Peek(&c.Key))
	for member, score := range Entries(c.Args[2]).All() {
		z.Add(c.Cfg, z.Find(member), member, score)
	}
	z.Store()
	c.Changed(0, "") // marks the key as changed without emitting another event
}

// Arguments that select the end from which a step pops.
const (
	MinArg = "MIN"
	MaxArg = "MAX"
)

// popOne (~zpop key MIN|MAX) pops one element and replies with the key, member and score. It writes nothing if the key
// does not exist. It is also used to serve blocked clients.
func popOne(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	side := popEnd(c.ArgIs(2, MaxArg))
	w := z.popWindow(side, 1)
	c.Out.Array(3)
	c.Out.Bulk(c.Args[1])
	writeFlat(c, &z, w)
	removePopped(c, &z, w, side)
}

// popMany (~zmpop key MIN|MAX count) pops up to count elements and replies with the key and an array of [member, score]
// pairs. It writes nothing if the key does not exist.
func popMany(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	count, ok := num.ParseInt(c.Args[3])
	if !ok {
		panic("zset: ~zmpop called with a non-numeric count")
	}
	side := popEnd(c.ArgIs(2, MaxArg))
	w := z.popWindow(side, count)
	if c.ExceedsChangeBudget(w.N) || c.ExceedsReplyRoom(r) && !mayPop(c, &z, w) {
		return
	}
	c.Out.Array(2)
	c.Out.Bulk(c.Args[1])
	c.Out.Array(w.N)
	for it := z.walk(w, bool(side)); it.remaining > 0; it.advance() {
		c.Out.Array(2)
		c.Out.Bulk(it.Member())
		c.Out.Double(it.Score())
	}
	removePopped(c, &z, w, side)
}
