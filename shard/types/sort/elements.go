package sort

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/list"
	"github.com/troupedb/troupe/shard/types/set"
	"github.com/troupedb/troupe/shard/types/zset"
)

// ElementsStep is the name of the step that reads the elements of a list, set or sorted set in chunks:
//
//	~elements <key> <cursor> <max> <skip> <count> <reverse>
//
// For a list or sorted set, it skips <skip> elements and then reads <count> elements, or all if <count> is negative. If
// <reverse> is 1, it starts from the last element. A set is always read in full, in its own order. Each reply holds
// about <max> elements, and its ChunkHeader.Next is the cursor for the next call. The step writes nothing if the key
// does not exist.
const ElementsStep = "~elements"

var elementsSpec = command.Spec{
	Name: ElementsStep, Number: 273, Group: command.GroupGeneric, Arity: 7, Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

// maxChunkBytes is the reply size at which no more elements are added to a chunk.
const maxChunkBytes = 4 << 20

// Commands lists the commands that this package implements.
var Commands = []engine.Command{{Spec: &elementsSpec, Run: elements}}

// ChunkHeader is the header of an ElementsStep reply. It is followed by the elements as bulk strings.
type ChunkHeader struct {
	Kind     keyspace.Kind
	Elements int    // number of elements in this chunk
	Next     uint64 // cursor of the next chunk, or 0 at the end
	Len      int    // number of elements in the whole value
}

const chunkHeaderBytes = 1 + 3*8

// ParseChunk splits an ElementsStep reply into its header and elements. The reply must not be empty or an error.
func ParseChunk(out []byte) (h ChunkHeader, elements []byte) {
	word := func(i int) uint64 { return binary.LittleEndian.Uint64(out[1+8*i:]) }
	return ChunkHeader{Kind: keyspace.Kind(out[0]), Elements: int(word(0)), Next: word(1), Len: int(word(2))},
		out[chunkHeaderBytes:]
}

func (h ChunkHeader) put(head []byte) {
	head[0] = byte(h.Kind)
	for i, v := range []uint64{uint64(h.Elements), h.Next, uint64(h.Len)} {
		binary.LittleEndian.PutUint64(head[1+8*i:], v)
	}
}

// sequence is a collection whose elements can be accessed by index.
type sequence interface {
	Len() int
	// WriteElements writes up to n elements starting at the given index, and returns the number written. It stops early
	// once it has written limit bytes. If reverse is set, the index counts from the end.
	WriteElements(w *reply.Writer, at, n int, reverse bool, limit int) int
}

func elements(c *engine.Ctx) {
	var arg [5]int64
	for i := range arg {
		arg[i], _ = c.Int(i + 2)
	}
	r := c.Find()
	if r == 0 {
		return
	}
	h, start := ChunkHeader{Kind: c.KS.Kind(r)}, len(c.Out.Buf)
	switch h.Kind {
	case keyspace.List:
		l := list.At(c.KS, &c.Key, r)
		h.read(c, &l, arg)
	case keyspace.SortedSet:
		z := zset.At(c.KS, &c.Key, r)
		h.read(c, &z, arg)
	case keyspace.Set:
		s := set.At(c.KS, &c.Key, r)
		h.Len = s.Len()
		begin(c, min(h.Len, int(arg[1])))
		h.Elements, h.Next = s.WriteChunk(c.Out, uint64(arg[0]), int(arg[1]), maxChunkBytes)
	default:
		c.Out.Error(reply.ErrWrongType)
		return
	}
	h.put(c.Out.Buf[start:])
}

// typicalElementBytes is the estimated encoded size of an element of a large collection.
const typicalElementBytes = 12

// begin reserves the header of a reply and preallocates space for n elements.
func begin(c *engine.Ctx, n int) {
	c.Out.Buf = slices.Grow(c.Out.Buf, chunkHeaderBytes+n*typicalElementBytes)
	c.Out.Buf = append(c.Out.Buf, make([]byte, chunkHeaderBytes)...)
}

// read writes the chunk of seq that the step's arguments select. arg holds the arguments after the key.
func (h *ChunkHeader) read(c *engine.Ctx, seq sequence, arg [5]int64) {
	cursor, maxElements, skip, count, reverse := arg[0], arg[1], max(arg[2], 0), arg[3], arg[4] == 1
	h.Len = seq.Len()
	total := max(int64(h.Len)-skip, 0)
	if count >= 0 {
		total = min(total, count)
	}
	begin(c, int(max(min(total-cursor, maxElements), 0)))
	if total > cursor {
		h.Elements = seq.WriteElements(c.Out, int(skip+cursor), int(min(total-cursor, maxElements)), reverse,
			maxChunkBytes)
	}
	if next := cursor + int64(h.Elements); next < total {
		h.Next = uint64(next)
	}
}
