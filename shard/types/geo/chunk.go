package geo

import (
	"encoding/binary"
	"math"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/geohash"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/types/zset"
)

// ChunkStep is the name of the step that runs one chunk of a search whose results are stored:
//
//	~geochunk <key> <limit> <cursor> <step> <argument> …
//
// <step> and its arguments are the unchunked search, without the key. One call examines up to limit members, starting
// at cursor. The first cursor is empty.
const ChunkStep = "~geochunk"

var chunkSpec = command.Spec{
	Name: ChunkStep, Number: 467, Group: command.GroupGeo, Arity: -5, Flags: command.ReadOnly | command.Internal,
	Keys: command.Key1(command.RO | command.Access), Route: command.RouteSingle,
}

// Chunk is a parsed ChunkStep reply.
type Chunk struct {
	Next     []byte // cursor of the next chunk, or nil at the end
	Count    int64  // the COUNT option; 0 means all
	Any      bool   // the ANY option
	Farthest bool   // keep the farthest results instead of the nearest
	Found    []byte // three bulk strings per result: member, score and distance; see zset.AppendScore
}

// chunkHeaderBytes is the size of a ChunkStep reply's header: one byte that is 1 if the search continues, the three
// words of the next searchCursor, a flags byte (1 for Any, 2 for Farthest) and the COUNT option.
const chunkHeaderBytes = 1 + 3*8 + 1 + 8

// ParseChunk parses a ChunkStep reply. The reply must not be an error.
func ParseChunk(b []byte) (c Chunk) {
	if b[0] == 1 {
		c.Next = b[1:25]
	}
	c.Any, c.Farthest = b[25]&1 != 0, b[25]&2 != 0
	c.Count, c.Found = int64(binary.LittleEndian.Uint64(b[26:])), b[chunkHeaderBytes:]
	return c
}

// searchCursor is the position at which a search resumes. It holds the index of a geohash cell, a score within that
// cell's range, and how many members with that score have already been examined.
type searchCursor struct {
	cell, skip uint64
	score      float64
}

func parseSearchCursor(b []byte) (p searchCursor) {
	if len(b) > 0 {
		word := func(i int) uint64 { return binary.LittleEndian.Uint64(b[8*i:]) }
		p = searchCursor{word(0), word(1), math.Float64frombits(word(2))}
	}
	return p
}

func chunk(c *engine.Ctx) {
	limit, _ := num.ParseInt(c.Args[2]) // generated internally, so always valid
	from, o := parseSearchCursor(c.Args[3]), options{isSearch: true, store: true}
	switch string(c.Args[4]) {
	case radiusStepSpec.Name:
		o = options{}
	case memberStepSpec.Name:
		o = options{byMember: true}
	}
	c.Args = append([][]byte{c.Args[4], c.Args[1]}, c.Args[5:]...)
	z, exists, ok := find(c)
	if !ok || !o.parse(c, &z, exists) {
		return
	}
	start := len(c.Out.Buf)
	c.Out.Buf = append(c.Out.Buf, make([]byte, chunkHeaderBytes)...)
	var next *searchCursor
	if exists {
		next = o.searchChunk(c, &z, from, int(limit))
	}
	head := c.Out.Buf[start:]
	if next != nil {
		head[0] = 1
		binary.LittleEndian.PutUint64(head[1:], next.cell)
		binary.LittleEndian.PutUint64(head[9:], next.skip)
		binary.LittleEndian.PutUint64(head[17:], math.Float64bits(next.score))
	}
	if o.any {
		head[25] |= 1
	}
	if o.order == farthest {
		head[25] |= 2
	}
	binary.LittleEndian.PutUint64(head[26:], uint64(o.count))
}

// searchChunk writes the matches among the next limit members and returns the cursor to resume from, or nil at the end.
func (o *options) searchChunk(c *engine.Ctx, z *zset.ZSet, from searchCursor, limit int) (next *searchCursor) {
	limit = max(limit*candidateCost/o.costPerCandidate(), 1)
	ruler, cell := o.shape.Ruler(), uint64(0)
	var scratch [zset.ScoreBytes]byte
	o.shape.Ranges(func(min, max float64) bool {
		cell++
		if cell <= from.cell {
			return true
		}
		it, pos := z.Seek(min), searchCursor{cell: cell - 1}
		if from.skip > 0 {
			it, pos, from.skip = z.Seek(from.score), from, 0
			for range pos.skip {
				it.Next()
			}
		}
		for ; it.Valid() && it.Score() < max; it.Next() {
			if limit--; limit < 0 {
				next = &pos
				return false
			}
			if pos.score != it.Score() {
				pos.score, pos.skip = it.Score(), 0
			}
			pos.skip++
			p := geohash.Decode(it.Score())
			d, ok := ruler.Distance(p)
			if !ok {
				continue
			}
			score := it.Score()
			if o.storeDist {
				score = geohash.ExactDistance(o.shape.Center, p) / o.meters
			}
			c.Out.Bulk(it.Member())
			c.Out.Bulk(zset.AppendScore(scratch[:0], score))
			c.Out.Bulk(zset.AppendScore(scratch[:0], d))
		}
		return true
	})
	return next
}
