package vectorset

import (
	"cmp"
	"math"

	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/storage/rdb/codec"
	"github.com/zeebo/xxh3"
)

// maxRDBNeighbors is the most neighbors that an element may have in one layer. Redis lets a node exceed its capacity.
const maxRDBNeighbors = 4 * hnsw.MaxM

// The estimated memory of an element in addition to its name, vector and attributes, that of each of its layers, and
// that of each of its neighbors.
const elementOverhead, layerOverhead, neighborOverhead = 160, 56, 6

// rdbReader reads one set. It numbers the elements in the order of their appearance.
type rdbReader struct {
	*codec.Decoder
	header
	hasAttributes bool

	ids        map[uint64]uint32 // by the IDs of the input
	nameHashes map[xxh3.Uint128]struct{}
	levels     []uint8
	// unmatched is the sum of the hashes of the edges that one end has listed and the other has not. An edge is stored
	// when its second end lists it, so the graph is consistent even if a forged input defeats this check.
	unmatched uint64

	edges    []hnsw.Edge // from the current element to earlier ones
	partName [edgeNameBytes]byte
	buffer   []byte
	vector   vector.Vector
}

func readRDB(d *codec.Decoder) {
	if d.ModuleVersion != 0 {
		d.FailModuleVersion()
		return
	}
	r := rdbReader{Decoder: d, ids: map[uint64]uint32{}, nameHashes: map[xxh3.Uint128]struct{}{}}
	for count := r.readHeader(); count > 0 && d.Err() == nil; count-- {
		r.readElement()
	}
	if r.unmatched != 0 {
		d.Fail("a vector set has a one-way link")
	}
	if d.Length() != codec.ModuleEnd {
		d.Fail("unexpected items after a vector set")
	}
	d.Put(nil, r.encode()) // The entry point is known only now.
}

// number reads a number that must not exceed limit. After an error it returns 0.
func (r *rdbReader) number(what string, limit int) int {
	n := r.ModuleNumber()
	if n > uint64(limit) {
		r.Fail("invalid %s %d in a vector set", what, n)
		return 0
	}
	return int(n)
}

// readHeader opens the value, and returns the number of its elements.
func (r *rdbReader) readHeader() (count int) {
	r.space.Dim, count = r.number("dimension", vector.MaxDim), r.number("size", hnsw.MaxNodes)
	settings, flags := r.number("M", math.MaxInt32), r.number("flags", flagProjection|flagAttributes)
	r.space.Quantization, r.m = vector.Quantization(settings), cmp.Or(settings>>mShift, defaultM)
	r.hasAttributes = flags&flagAttributes != 0
	if flags&flagProjection != 0 {
		r.inputDim = r.number("input dimension", vector.MaxDim)
	}
	if count == 0 || !r.valid() {
		r.Fail("a vector set is empty or has unsupported settings")
	}
	r.Open()
	r.Put(nil, r.encode())
	if flags&flagProjection != 0 {
		r.readProjection()
	}
	return count
}

func (r *rdbReader) readProjection() {
	matrix := r.ModuleText()
	if size, ok := vector.ProjectionSize(r.inputDim, r.space.Dim); !ok || len(matrix) != size {
		r.Fail("the projection of a vector set has %d bytes", len(matrix))
	}
	if r.Charge(len(matrix), len(matrix)) {
		r.Put(projectionName, matrix)
	}
}

// readElement adds the element before its other parts, because clients can read a set while it is being imported.
func (r *rdbReader) readElement() {
	id, node := uint32(len(r.levels)), hnsw.Node{Name: string(r.ModuleText())}
	if r.hasAttributes {
		node.Attributes = string(r.ModuleText())
	}
	r.nameHashes[xxh3.HashString128(node.Name)] = struct{}{}
	if len(r.nameHashes) <= int(id) {
		r.Fail("a vector set has a duplicate element")
	}
	r.buffer = append(r.buffer[:0], r.ModuleText()...)
	node.Level = r.readLinks(id)
	last := r.ModuleNumber()
	norm, valueRange := math.Float32frombits(uint32(last)), math.Float32frombits(uint32(last>>rangeShift))
	if r.vector = vector.Assemble(r.vector[:0], norm, valueRange, r.buffer); len(r.vector) != r.space.Size() {
		r.Fail("a vector of a vector set has the wrong size")
	}
	node.Vector = r.vector
	r.buffer = appendElement(r.buffer[:0], &node)
	r.put(appendPartName(r.partName[:0], id, elementNameBytes), r.buffer, elementOverhead+layerOverhead*(node.Level+1))
	if node.Attributes != "" {
		r.put(appendPartName(r.partName[:0], id, attributesNameBytes), readOnlyBytes(node.Attributes), 0)
	}
	for _, e := range r.edges {
		r.put(appendEdgeName(r.partName[:0], e), nil, 0)
	}
}

// readLinks reads the numbers of an element except for the last one. It sets r.edges and returns the level.
func (r *rdbReader) readLinks(id uint32) (level int) {
	numbers, inputID := r.number("count", math.MaxInt32), r.ModuleNumber()
	r.ids[inputID] = id
	if len(r.ids) <= int(id) {
		r.Fail("a vector set has a duplicate ID")
	}
	versionAndLevel := r.number("version", 1<<versionShift|hnsw.MaxLevel)
	version, level := versionAndLevel>>versionShift, versionAndLevel&(1<<versionShift-1)
	if level > hnsw.MaxLevel {
		r.Fail("invalid level %d in a vector set", level)
		return 0
	}
	if r.levels, r.edges = append(r.levels, uint8(level)), r.edges[:0]; r.levels[id] > r.levels[r.entry] {
		r.entry = id
	}
	for layer := range level + 1 {
		numbers -= r.readLayer(id, inputID, layer, version)
	}
	if numbers != fixedNumbers {
		r.Fail("an element of a vector set has the wrong number of items")
	}
	return level
}

// readLayer reads the neighbors of an element in one layer, and returns the number of items that it has read.
func (r *rdbReader) readLayer(id uint32, inputID uint64, layer, version int) (items int) {
	count := r.number("number of neighbors", maxRDBNeighbors)
	r.number("capacity", math.MaxInt32)
	for i := 0; i < count && r.Charge(0, neighborOverhead); i++ {
		otherID := r.ModuleNumber()
		switch other, seen := r.ids[otherID]; {
		case !seen:
			r.unmatched += hashEdge(inputID, otherID, layer)
		case other == id || int(r.levels[other]) < layer:
			r.Fail("a vector set has an invalid link")
		default:
			r.unmatched -= hashEdge(otherID, inputID, layer)
			r.edges = append(r.edges, hnsw.Edge{High: id, Low: other, Layer: layer})
		}
	}
	if version == 1 {
		r.ModuleNumber()
	}
	return 2 + count + version
}

func hashEdge(first, second uint64, layer int) uint64 {
	return rng.New(rng.New(rng.New(first).Uint64()^second).Uint64() ^ uint64(layer)).Uint64()
}

// put charges a part to the budget and adds it to the value.
func (r *rdbReader) put(name, val []byte, overhead int) {
	if r.Charge(len(name)+len(val), len(val)+overhead) {
		r.Put(name, val)
	}
}
