package vectorset

import (
	"bytes"
	"encoding/binary"

	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/vector"
)

// For snapshots and the change log, a set is a sequence of named parts; see keyspace.OrderedObject. An edge is a part
// of its own, so that a change records a few bytes for each edge, and not the whole list of each neighbor. Numbers are
// big-endian, so the parts of an element follow each other, and an edge comes after both of its ends.
//
//	Name                          Value
//	(empty)                       the header
//	0                             the projection, if there is one
//	ID                            level · vector · name
//	ID · 0                        the attributes, if there are any
//	higher ID · layer · lower ID  (empty)
//
// The length of a name tells which of these it is.
const (
	headerNameBytes     = 0
	projectionNameBytes = 1
	elementNameBytes    = 4
	attributesNameBytes = 5
	edgeNameBytes       = 9
)

var projectionName = []byte{0}

// header holds the settings of a set, which never change, and its entry point.
type header struct {
	space    vector.Space
	m        int
	inputDim int // 0 if there is no projection
	entry    uint32
}

const headerBytes = 1 + 4*4

func (h header) encode() []byte {
	val := append(make([]byte, 0, headerBytes), byte(h.space.Quantization))
	for _, n := range [...]int{h.space.Dim, h.m, h.inputDim, int(h.entry)} {
		val = binary.BigEndian.AppendUint32(val, uint32(n))
	}
	return val
}

func decodeHeader(val []byte) (h header, ok bool) {
	if len(val) != headerBytes {
		return h, false
	}
	number := func(i int) int { return int(binary.BigEndian.Uint32(val[1+4*i:])) }
	space := vector.Space{Quantization: vector.Quantization(val[0]), Dim: number(0)}
	h = header{space: space, m: number(1), inputDim: number(2), entry: uint32(number(3))}
	return h, h.valid()
}

func (h header) valid() bool {
	_, projectable := vector.ProjectionSize(h.inputDim, h.space.Dim)
	return h.space.Valid() && hnsw.MinM <= h.m && h.m <= hnsw.MaxM && (h.inputDim == 0 || projectable)
}

func (s *Set) header() header { return header{s.space, s.graph.M, s.inputDim, s.graph.Entry()} }

// setHeader sets the header. It returns false if that would change the settings of the set.
func (s *Set) setHeader(h header) bool {
	if old := s.header(); old.valid() && old != (header{h.space, h.m, h.inputDim, old.entry}) {
		return false
	}
	s.graph.SetEntry(h.entry)
	s.space, s.graph.M, s.inputDim = h.space, h.m, h.inputDim
	return true
}

// appendPartName appends the name of an ID's element or attributes, depending on the length.
func appendPartName(dst []byte, id uint32, length int) []byte {
	return append(binary.BigEndian.AppendUint32(dst, id), 0)[:len(dst)+length]
}

// partName is like appendPartName. The result is valid until the next call.
func (s *Set) partName(id uint32, length int) []byte {
	return appendPartName(s.nameScratch[:0], id, length)
}

func appendEdgeName(dst []byte, e hnsw.Edge) []byte {
	return binary.BigEndian.AppendUint32(append(binary.BigEndian.AppendUint32(dst, e.High), byte(e.Layer)), e.Low)
}

// parseName decodes the name of a part. An element or its attributes have their ID in High. ok is false if no part can
// have that name.
func parseName(name []byte) (e hnsw.Edge, ok bool) {
	var padded [edgeNameBytes]byte
	copy(padded[:], name)
	e.High, e.Layer, e.Low = binary.BigEndian.Uint32(padded[:]), int(padded[4]), binary.BigEndian.Uint32(padded[5:])
	switch len(name) {
	case headerNameBytes, projectionNameBytes:
		return e, e.High == 0
	case elementNameBytes, attributesNameBytes:
		return e, e.High < hnsw.MaxNodes && e.Layer == 0
	case edgeNameBytes:
		return e, e.High < hnsw.MaxNodes && e.Low < e.High && e.Layer <= hnsw.MaxLevel
	}
	return e, false
}

func appendElement(dst []byte, node *hnsw.Node) []byte {
	return append(append(append(dst, byte(node.Level)), node.Vector...), node.Name...)
}

// Part implements keyspace.OrderedObject.
func (s *Set) Part(name []byte) (val []byte, ok bool) {
	e, ok := parseName(name)
	if !ok {
		return nil, false
	}
	switch node := s.graph.Node(e.High); len(name) {
	case headerNameBytes:
		return s.header().encode(), true
	case projectionNameBytes:
		return s.projection, s.projection != nil
	case elementNameBytes:
		return appendElement(nil, node), node.Vector != nil
	case attributesNameBytes:
		return readOnlyBytes(node.Attributes), node.Attributes != ""
	default:
		return nil, s.graph.Has(e)
	}
}

// Parts implements keyspace.OrderedObject.
func (s *Set) Parts(from []byte, f func(name, val []byte) bool) {
	visit := func(name, val []byte) bool { return bytes.Compare(name, from) < 0 || f(name, val) }
	if !visit(nil, s.header().encode()) || s.projection != nil && !visit(projectionName, s.projection) {
		return
	}
	var element []byte
	first, _ := parseName(from)
	for id := range s.graph.IDs(first.High) {
		node := s.graph.Node(id)
		element = appendElement(element[:0], node)
		if node.Vector != nil && !visit(s.partName(id, elementNameBytes), element) ||
			node.Attributes != "" && !visit(s.partName(id, attributesNameBytes), readOnlyBytes(node.Attributes)) ||
			!s.visitEdges(id, visit) {
			return
		}
	}
}

// visitEdges calls visit for the edges from an ID to lower ones. It stops and returns false if visit does.
func (s *Set) visitEdges(id uint32, visit func(name, val []byte) bool) bool {
	for layer := range s.graph.Layers(id) {
		for _, low := range s.graph.Neighbors(id, layer) {
			if low < id && !visit(appendEdgeName(s.nameScratch[:0], hnsw.Edge{High: id, Low: low, Layer: layer}), nil) {
				return false
			}
		}
	}
	return true
}

// Consistent implements keyspace.ConsistentObject.
func (s *Set) Consistent() bool {
	return s.graph.Consistent() && (s.inputDim != 0) == (s.projection != nil)
}

// Put implements keyspace.NamedObject. The header must be the first part of a new set.
func (s *Set) Put(name, val []byte) (ok bool) {
	e, ok := parseName(name)
	if !ok || len(name) != headerNameBytes && !s.space.Valid() {
		return false
	}
	defer s.charge()
	switch len(name) {
	case headerNameBytes:
		h, ok := decodeHeader(val)
		return ok && s.setHeader(h)
	case projectionNameBytes:
		return s.putProjection(val)
	case elementNameBytes:
		return s.putElement(e.High, val)
	case attributesNameBytes:
		s.setAttributes(e.High, string(val))
	default:
		s.graph.Link(e)
	}
	return true
}

func (s *Set) putProjection(val []byte) bool {
	if size, ok := vector.ProjectionSize(s.inputDim, s.space.Dim); !ok || len(val) != size {
		return false
	}
	s.willChange(projectionName)
	s.projection = bytes.Clone(val)
	return true
}

func (s *Set) putElement(id uint32, val []byte) bool {
	end := 1 + s.space.Size()
	if len(val) < end || val[0] > hnsw.MaxLevel {
		return false
	}
	s.setElement(id, string(val[end:]), bytes.Clone(val[1:end]), int(val[0]))
	return true
}

// Drop implements keyspace.NamedObject.
func (s *Set) Drop(name []byte) {
	e, ok := parseName(name)
	if !ok {
		return
	}
	switch len(name) {
	case projectionNameBytes:
		s.willChange(projectionName)
		s.projection = nil
	case elementNameBytes:
		s.dropElement(e.High)
	case attributesNameBytes:
		s.setAttributes(e.High, "")
	case edgeNameBytes:
		s.graph.Unlink(e)
	}
	s.charge()
}
