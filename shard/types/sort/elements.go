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

// Elements is the name of the step that reads what SORT sorts, a list, a set or the
// members of a sorted set, in parts:
//
//	~elements key at most skip count down
//
// Of a list or sorted set it reads count elements (negative: all) behind skip others,
// from the last one down if down is 1; a set is always read whole, in its own order. An
// answer has about most elements, and the next one begins at Part.Next of this one.
// Without a key there is no answer at all.
const ElementsStep = "~elements"

var elementsSpec = command.Spec{
	Name: ElementsStep, Number: 273, Group: command.GroupGeneric, Arity: 7, Flags: command.ReadOnly | command.Internal,
	Keys:  command.Key1(command.RO | command.Access),
	Route: command.RouteSingle,
}

// partBytes is how large an answer may be when it still gets another element, or some
// of a set.
const maxChunkBytes = 4 << 20

// Commands are the commands of this package.
var Commands = []engine.Command{{Spec: &elementsSpec, Run: elements}}

// Part is what an answer to ~elements begins with; behind it are the elements, as bulk
// strings.
type ChunkHeader struct {
	Kind     keyspace.Kind
	Elements int    // in this answer
	Next     uint64 // where to go on, 0: nowhere
	Len      int    // of the value
}

const chunkHeaderBytes = 1 + 3*8 // bytes

// ReadPart splits an answer, which is neither empty nor an error.
func ParseChunk(out []byte) (p ChunkHeader, elements []byte) {
	word := func(i int) uint64 { return binary.LittleEndian.Uint64(out[1+8*i:]) }
	return ChunkHeader{Kind: keyspace.Kind(out[0]), Elements: int(word(0)), Next: word(1), Len: int(word(2))}, out[chunkHeaderBytes:]
}

func (p ChunkHeader) put(head []byte) {
	head[0] = byte(p.Kind)
	for i, v := range []uint64{uint64(p.Elements), p.Next, uint64(p.Len)} {
		binary.LittleEndian.PutUint64(head[1+8*i:], v)
	}
}

// sequence is a value whose elements have places.
type sequence interface {
	Len() int
	// WriteElements appends at most n elements from place at on, counted from the end
	// if down, until they have limit bytes, and returns how many.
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
	p, start := ChunkHeader{Kind: c.KS.Kind(r)}, len(c.Out.Buf)
	switch p.Kind {
	case keyspace.List:
		l := list.At(c.KS, &c.Key, r)
		p.read(c, &l, arg)
	case keyspace.SortedSet:
		z := zset.At(c.KS, &c.Key, r)
		p.read(c, &z, arg)
	case keyspace.Set:
		s := set.At(c.KS, &c.Key, r)
		p.Len = s.Len()
		begin(c, min(p.Len, int(arg[1])))
		p.Elements, p.Next = s.WriteChunk(c.Out, uint64(arg[0]), int(arg[1]), maxChunkBytes)
	default:
		c.Out.Error(reply.ErrWrongType)
		return
	}
	p.put(c.Out.Buf[start:])
}

// usualElement is how many bytes most elements take at most, of those that are many.
const typicalElementBytes = 12

// begin leaves room for the head of an answer, and makes some for n elements.
func begin(c *engine.Ctx, n int) {
	c.Out.Buf = slices.Grow(c.Out.Buf, chunkHeaderBytes+n*typicalElementBytes)
	c.Out.Buf = append(c.Out.Buf, make([]byte, chunkHeaderBytes)...)
}

// read writes what the arguments, all behind the key, ask for of a sequence.
func (p *ChunkHeader) read(c *engine.Ctx, from sequence, arg [5]int64) {
	at, maxElements, skip, count, reverse := arg[0], arg[1], max(arg[2], 0), arg[3], arg[4] == 1
	p.Len = from.Len()
	left := max(int64(p.Len)-skip, 0)
	if count >= 0 {
		left = min(left, count)
	}
	begin(c, int(max(min(left-at, maxElements), 0)))
	if left > at {
		p.Elements = from.WriteElements(c.Out, int(skip+at), int(min(left-at, maxElements)), reverse, maxChunkBytes)
	}
	if next := at + int64(p.Elements); next < left {
		p.Next = uint64(next)
	}
}
