package zset

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
)

// The steps of programs. Scores travel between shards as 8 bytes, little-endian
// IEEE 754, in bulk strings: nothing is lost, and nothing is formatted.

// AppendScore appends a score as steps carry it.
func AppendScore(dst []byte, score float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(score))
}

// ScoreOf reads what AppendScore wrote.
func ScoreOf(b []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(b)) }

func internalSpec(number uint16, name string, arity int, flags command.Flag, access command.KeyAccess) command.Spec {
	return command.Spec{
		Name: name, Number: number, Group: command.GroupSortedSet, Arity: arity, Flags: flags | command.Internal,
		Keys: command.Key1(access), Route: command.RouteSingle,
	}
}

var (
	entriesSpec      = internalSpec(313, "~zentries", 2, command.ReadOnly, command.RO|command.Access)
	smallEntriesSpec = internalSpec(413, "~zfew", 3, command.ReadOnly, command.RO|command.Access)
	scoresSpec       = internalSpec(316, "~zscores", -2, command.ReadOnly, command.RO|command.Access)
	storeSpec        = internalSpec(318, "~zstore", -3, command.Write|command.DenyOOM, command.OW|command.Update)
	chunkSpec        = internalSpec(461, ChunkStep, 4, command.ReadOnly, command.RO|command.Access)
	selectSmallSpec  = internalSpec(462, SelectSmallStep, -5, command.ReadOnly, command.RO|command.Access)
	extendSpec       = internalSpec(463, ExtendStep, -2, command.Write|command.DenyOOM, command.RW|command.Insert)
	popSpec          = internalSpec(315, "~zpop", 3, command.Write, command.RW|command.Access|command.Delete)
	popManySpec      = internalSpec(314, "~zmpop", 4, command.Write, command.RW|command.Access|command.Delete)
)

// Names of the steps that handle a large sorted set in slices.
const (
	// Part takes a key, a rank and a number, and replies with about so many elements from there on, see ReadPart.
	ChunkStep = "~zpart"
	// Chosen takes a key, a number and what ZRANGESTORE has behind its source. It replies with member, score, … of what
	// that selects, in rising order; if these are more elements than the number, with the rank of the first and how many
	// there are.
	SelectSmallStep = "~zchosen"
	// Extend takes a key and member, score, …, and puts these behind the last ones that the same saga has stored.
	ExtendStep = "~zextend"
)

// partBytes is about how many bytes an answer to Part has at most.
const maxChunkBytes = 1 << 20

func chunk(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	first, _ := num.ParseInt(c.Args[2]) // both are a program's
	limit, _ := num.ParseInt(c.Args[3])
	n, start := uint64(0), len(c.Out.Buf)
	c.Out.Buf = append(c.Out.Buf, make([]byte, chunkHeaderBytes)...)
	at := z.walk(Window{int(first), min(int(limit), z.Len()-int(first))}, false)
	for ; at.left > 0 && len(c.Out.Buf)-start < maxChunkBytes; at.advance() {
		writeEntry(c, &at.Cursor)
		n++
	}
	binary.LittleEndian.PutUint64(c.Out.Buf[start:], n)
}

const chunkHeaderBytes = 8 // bytes

// ReadPart returns how many elements an answer to Part has, and these: member, score, …, as bulk strings.
func ParseChunk(resp []byte) (n int, entries []byte) {
	return int(binary.LittleEndian.Uint64(resp)), resp[chunkHeaderBytes:]
}

// entries (~zentries key) replies with member, score, … of all elements.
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

// few (~zfew key most) is entries if there are no more than so many elements, else it replies with their number.
func smallEntries(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	n := 0
	if r != 0 {
		n = z.Len()
	}
	switch limit, _ := num.ParseInt(c.Args[2]); { // a program's number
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
	for at := z.walk(w, false); at.left > 0; at.advance() {
		writeEntry(c, &at.Cursor)
	}
}

func writeEntry(c *engine.Ctx, at *Cursor) {
	var scratch [ScoreBytes]byte
	c.Out.Bulk(at.Member())
	c.Out.Bulk(AppendScore(scratch[:0], at.Score()))
}

// scores (~zscores key member …) replies with a score or null for each member.
func scores(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok {
		return
	}
	c.Out.Array(len(c.Args) - 2)
	var scratch [ScoreBytes]byte
	for _, member := range c.Args[2:] {
		if r != 0 {
			if at := z.Find(member); at.Found {
				c.Out.Bulk(AppendScore(scratch[:0], at.Score))
				continue
			}
		}
		c.Out.Null()
	}
}

func selectSmall(c *engine.Ctx) {
	limit, _ := num.ParseInt(c.Args[2]) // a program's
	c.Args = slices.Delete(slices.Clone(c.Args), 2, 3)
	writeSelection(c, int(limit))
}

// choose replies as Chosen says.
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

// store (~zstore key event member score …) makes the key a sorted set of these
// elements, which are in order and all different, or deletes it if there are none,
// and replies with their number.
func store(c *engine.Ctx) {
	pairs := c.Args[3:]
	r := c.Find()
	if len(pairs) == 0 {
		if r != 0 {
			c.KS.Remove(&c.Key, r)
			c.Changed(engine.NotifyGeneric, "del")
			c.SignalReady()
		}
		c.Out.Int(0)
		return
	}
	put(c, r, pairs)
	c.Changed(engine.NotifyZSet, string(c.Args[2]))
	c.SignalReady()
	c.Out.Int(int64(len(pairs) / 2))
}

func extend(c *engine.Ctx) {
	z := At(c.KS, &c.Key, c.KS.Peek(&c.Key))
	for pairs := c.Args[2:]; len(pairs) > 0; pairs = pairs[2:] {
		z.Add(c.Cfg, z.Find(pairs[0]), pairs[0], ScoreOf(pairs[1]))
	}
	z.Store()
	c.Changed(0, "")
}

// The ends as arguments of the steps that pop.
const (
	MinArg = "MIN"
	MaxArg = "MAX"
)

// popOne (~zpop key MIN|MAX) replies with key, member and score, or with nothing
// at all if the key is no sorted set: so blocked commands are served.
func popOne(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	from := popEnd(c.ArgIs(2, MaxArg))
	w := z.popWindow(from, 1)
	c.Out.Array(3)
	c.Out.Bulk(c.Args[1])
	writeFlat(c, &z, w)
	removePopped(c, &z, w, from)
}

// popMany (~zmpop key MIN|MAX count) replies with the key and pairs of member and
// score, or with nothing at all if the key is no sorted set.
func popMany(c *engine.Ctx) {
	z, r, ok := find(c)
	if !ok || r == 0 {
		return
	}
	count, ok := num.ParseInt(c.Args[3])
	if !ok {
		panic("zset: ~zmpop with a count that is no number")
	}
	from := popEnd(c.ArgIs(2, MaxArg))
	w := z.popWindow(from, count)
	c.Out.Array(2)
	c.Out.Bulk(c.Args[1])
	c.Out.Array(w.N)
	for at := z.walk(w, bool(from)); at.left > 0; at.advance() {
		c.Out.Array(2)
		c.Out.Bulk(at.Member())
		c.Out.Double(at.Score())
	}
	removePopped(c, &z, w, from)
}
