package vectorset

import (
	"math"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
)

// Redis stores a vector set as the value of a module. The format was determined from the DUMP payloads of Redis 8.8,
// and from the payloads that it accepts. Every item is a tagged number or string; see codec.ModuleNumber.
//
//	set       dimension · count · M<<8 | quantization · flags · [input dimension · projection] · element …
//	element   name · [attributes] · components · the count of the numbers that follow ·
//	          ID · version<<24 | level · layer … · range<<32 | norm
//	layer     count · capacity · neighbor's ID … · [the farthest neighbor, if the version is 1]
//
// IDs are not 0, and both ends of an edge list it. Troupe writes version 0, for which Redis finds the farthest
// neighbors itself.
const (
	moduleName = "vectorset"

	flagProjection = 1
	flagAttributes = 2

	mShift       = 8
	versionShift = 24
	rangeShift   = 32

	// fixedNumbers counts the numbers of an element outside its layers: the ID, the level and the norm.
	fixedNumbers = 3

	// rdbVersion is the RDB version of Redis 8.0, which introduced vector sets.
	rdbVersion = 12
)

var rdbCodec = codec.Codec{
	Formats:   []codec.Format{{Type: codec.TypeModule, Module: moduleName, Version: rdbVersion, Read: readRDB}},
	TypeOf:    codec.Always(codec.TypeModule),
	Write:     writeRDB,
	WriteMore: writeElements,
}

func writeRDB(e *codec.Encoder, dst []byte, ks *keyspace.Keyspace, r data.Ref) (out []byte, more bool) {
	s, flags := ks.Object(r).(*Set), 0
	if s.projection != nil {
		flags |= flagProjection
	}
	if s.withAttributes > 0 {
		flags |= flagAttributes
	}
	g := &s.graph
	dst = codec.AppendModuleID(dst, moduleName, 0)
	dst = appendNumbers(dst, s.space.Dim, g.Len(), g.M<<mShift|int(s.space.Quantization), flags)
	if s.projection != nil {
		dst = e.ModuleText(appendNumbers(dst, s.inputDim), s.projection)
	}
	return dst, true
}

func appendNumbers(dst []byte, numbers ...int) []byte {
	for _, n := range numbers {
		dst = codec.AppendModuleNumber(dst, uint64(n))
	}
	return dst
}

// writeElements continues a set. The cursor's position is the number of elements that have been written.
func writeElements(e *codec.Encoder, dst []byte, c *codec.Cursor, end int) (out []byte, more bool) {
	s := c.Object.(*Set)
	for c.Pos < uint64(s.graph.Len()) {
		dst = s.appendRDBElement(e, dst, uint32(c.Pos))
		c.Pos++
		if len(dst) >= end {
			return dst, true
		}
	}
	return append(dst, codec.ModuleEnd), false
}

func (s *Set) appendRDBElement(e *codec.Encoder, dst []byte, id uint32) []byte {
	g, node := &s.graph, s.graph.Node(id)
	if dst = e.ModuleText(dst, readOnlyBytes(node.Name)); s.withAttributes > 0 {
		dst = e.ModuleText(dst, readOnlyBytes(node.Attributes))
	}
	numbers := fixedNumbers
	for layer := range node.Level + 1 {
		numbers += 2 + len(g.Neighbors(id, layer))
	}
	dst = appendNumbers(e.ModuleText(dst, node.Vector.Components()), numbers, int(id)+1, node.Level)
	for layer := range node.Level + 1 {
		neighbors := g.Neighbors(id, layer)
		dst = appendNumbers(dst, len(neighbors), max(g.Capacity(layer), len(neighbors)))
		for _, other := range neighbors {
			dst = appendNumbers(dst, int(other)+1)
		}
	}
	norm, valueRange := math.Float32bits(node.Vector.Norm()), math.Float32bits(node.Vector.Range())
	return codec.AppendModuleNumber(dst, uint64(valueRange)<<rangeShift|uint64(norm))
}
