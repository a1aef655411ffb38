// Package nearest indexes one vector field of a search index. It stores the vectors of each entry, and finds the
// entries that are near a query. The distance of an entry is that of its nearest vector.
//
// A FLAT field compares a query with every candidate. An HNSW field uses a graph to shorten that list. Adding or
// removing an entry takes constant time, because the graph catches up later, through PlanLink and Link.Apply. Until
// then, every search examines a new entry, and merely passes through the nodes of a removed one.
//
// Methods that change nothing may run concurrently.
package nearest

import (
	"bytes"
	"slices"
	"unsafe"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/vector"
)

// Config describes a field.
type Config struct {
	vector.Format
	HNSW bool
	// M is the number of neighbors of a node, and BuildEF the number of candidates for them. Both are adjusted to the
	// limits of package hnsw.
	M, BuildEF int
}

func (c Config) neighbors() int { return min(max(c.M, hnsw.MinM), hnsw.MaxM) }

// These are the approximate sizes of a value and of a node without its edges, including the references to them.
const (
	valueBytes = int(unsafe.Sizeof(value{})) + 24
	nodeBytes  = 128
	idBytes    = 4
)

// MemBytes estimates the memory of an entry with the given vectors, once they are linked.
func (c Config) MemBytes(vectors []byte) int {
	if len(vectors) == 0 {
		return 0
	}
	n := valueBytes + cap(vectors)
	if c.HNSW {
		n += len(vectors) / c.Size() * (nodeBytes + 2*c.neighbors()*idBytes)
	}
	return n
}

// value holds the vectors of a document. Its successive entries share the value until a vector changes.
type value struct {
	vectors []byte   // concatenated and immutable
	entries []uint32 // empty once the value has been removed
	nodes   []uint32 // for those of the first vectors that are in the graph
}

// Field is the index of a vector field. It has these invariants:
//
//  1. An entry is in present exactly if it has a value, and that value lists it.
//  2. An entry of an HNSW field is in unlinked exactly if one of its vectors has no node.
//  3. Every node belongs to a value that has an entry or is in graph.removed.
type Field struct {
	config            Config
	values            []*value // by entry
	present, unlinked roaring.Bitmap
	graph             *graph // nil for FLAT
	count, bytes      int    // of the vectors
}

// New returns an empty field.
func New(c Config) *Field {
	f := &Field{config: c}
	if c.HNSW {
		f.graph = newGraph(c)
	}
	return f
}

// Len returns the number of vectors.
func (f *Field) Len() int { return f.count }

// MemBytes estimates the memory of the entries.
func (f *Field) MemBytes() int { return f.bytes }

// Unlinked returns the number of entries that wait to be linked.
func (f *Field) Unlinked() int { return int(f.unlinked.GetCardinality()) }

// Vectors returns a read-only view of the vectors of any entry, or nil if it has none.
func (f *Field) Vectors(entry uint32) []byte {
	if uint(entry) >= uint(len(f.values)) || f.values[entry] == nil {
		return nil
	}
	return f.values[entry].vectors
}

// Add stores the concatenated vectors of a new entry, and retains them. If the entry previous exists and has the same
// vectors, both share their memory and their nodes.
func (f *Field) Add(entry uint32, vectors []byte, previous uint32) {
	var v *value
	switch {
	case len(vectors) == 0:
		return
	case bytes.Equal(vectors, f.Vectors(previous)):
		v = f.values[previous]
	default:
		v = &value{vectors: vectors}
		f.count += len(vectors) / f.config.Size()
		f.bytes += f.config.MemBytes(vectors)
	}
	v.entries = append(v.entries, entry)
	f.values = append(f.values, make([]*value, max(int(entry)+1-len(f.values), 0))...)
	f.values[entry] = v
	f.present.Add(entry)
	if f.config.HNSW && f.nextToLink(v) != nil {
		f.unlinked.Add(entry)
	}
}

// Remove removes the vectors of an entry, if it has any.
func (f *Field) Remove(entry uint32) {
	if f.Vectors(entry) == nil {
		return
	}
	v := f.values[entry]
	v.entries = slices.DeleteFunc(v.entries, func(e uint32) bool { return e == entry })
	f.values[entry] = nil
	f.present.Remove(entry)
	f.unlinked.Remove(entry)
	if len(v.entries) == 0 {
		f.count -= len(v.vectors) / f.config.Size()
		f.bytes -= f.config.MemBytes(v.vectors)
		f.releaseNodes(v)
	}
}
