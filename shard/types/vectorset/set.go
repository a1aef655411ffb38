package vectorset

import (
	"bytes"
	"unsafe"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/ranktree"
	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/zeebo/xxh3"
)

// Set is the value of a vector set key. Its methods report each change to the keyspace before they make it, and their
// callers call charge afterward.
type Set struct {
	keyspace.Link
	ks    *keyspace.Keyspace
	graph hnsw.Graph
	space vector.Space // of the graph
	// inputDim is the dimension of the vectors that the projection reduces, or 0 if there is no projection.
	inputDim   int
	projection vector.Projection

	// These fields follow from the graph.
	ids            map[string]uint32 // by name
	peakLen        int               // the most entries that ids has had, because a map does not shrink
	sorted         *ranktree.Tree    // the IDs by name, all with the score 0
	withAttributes int               // the number of elements that have attributes

	suspended   suspendedSearches
	nameScratch [edgeNameBytes]byte // see partName
}

var (
	_ keyspace.OrderedObject    = (*Set)(nil)
	_ keyspace.ConsistentObject = (*Set)(nil)
)

func newSet(ks *keyspace.Keyspace) *Set {
	s := &Set{ks: ks, ids: map[string]uint32{}}
	s.graph.Space, s.graph.Observer, s.sorted = &s.space, s, ranktree.New(s)
	return s
}

// missing stands for every key that does not exist. It is never modified.
var missing = newSet(nil)

// find returns the key's set, which is missing if the key does not exist. If the key holds another type, it writes the
// error.
func find(c *engine.Ctx) (s *Set, ok bool) {
	r, ok := c.FindKind(Kind)
	if r == 0 {
		return missing, ok
	}
	if s = c.KS.Object(r).(*Set); s.graph.Len() == 0 {
		return missing, true // An import, during which clients can only read, has stored just the header so far.
	}
	return s, true
}

// findElement is like find, and also looks up the element that argument 2 names. If there is no such element, it calls
// replyAbsent and ok is false.
func findElement(c *engine.Ctx, replyAbsent func(*reply.Writer)) (s *Set, id uint32, ok bool) {
	if s, ok = find(c); !ok {
		return nil, 0, false
	}
	if id, ok = s.ids[string(c.Args[2])]; !ok {
		replyAbsent(c.Out)
	}
	return s, id, ok
}

// Kind implements keyspace.Object.
func (*Set) Kind() keyspace.Kind { return Kind }

// Encoding implements keyspace.Object. Redis reports this encoding for every module's values.
func (*Set) Encoding() string { return "raw" }

// Len implements keyspace.Object. It counts the parts.
func (s *Set) Len() int {
	return 1 + min(len(s.projection), 1) + s.graph.Len() + s.withAttributes + s.graph.Edges()
}

// The approximate memory of an empty map, and that of an entry at the average load.
const mapBytes, mapEntryBytes = 256, 40

// MemBytes implements keyspace.Object.
func (s *Set) MemBytes() int64 {
	return data.HeapSize(unsafe.Sizeof(*s)) +
		int64(s.graph.MemBytes()+len(s.projection)+s.sorted.MemBytes()+mapBytes+s.peakLen*mapEntryBytes)
}

// Release implements keyspace.Object. A set has nothing in the arena, so the garbage collector frees all of it.
func (*Set) Release(int) bool { return true }

// charge reports the set's memory usage to its keyspace.
func (s *Set) charge() { s.ks.SetHeapBytes(&s.Link, s.MemBytes()) }

// changed ends a command that has changed the set.
func (s *Set) changed(c *engine.Ctx) {
	s.charge()
	c.Changed(noEvent, "")
}

// noEvent is the empty set of event classes, which no configuration enables.
const noEvent engine.Class = 0

// Member implements ranktree.Members.
func (s *Set) Member(id uint32) []byte { return readOnlyBytes(s.graph.Node(id).Name) }

// readOnlyBytes returns the bytes of a string without copying them.
func readOnlyBytes(s string) []byte { return unsafe.Slice(unsafe.StringData(s), len(s)) }

// add adds an element or replaces its vector, and returns its ID. It retains v. ef is as in hnsw.Graph.Connect.
func (s *Set) add(name []byte, v vector.Vector, ef int) (id uint32, added bool) {
	id, exists := s.ids[string(name)]
	switch {
	case !exists:
		id = uint32(s.graph.Len())
	case bytes.Equal(v, s.graph.Node(id).Vector):
		return id, false
	default:
		s.graph.Disconnect(id)
	}
	s.setElement(id, string(name), v, s.graph.LevelOf(xxh3.Hash(name)))
	s.graph.Connect(id, ef)
	return id, !exists
}

// remove removes an element. The last element takes over its ID, so that the IDs stay dense.
func (s *Set) remove(id uint32) {
	s.graph.Disconnect(id)
	last := uint32(s.graph.Len() - 1)
	moved := *s.graph.Node(last)
	s.setAttributes(last, "")
	s.dropElement(last)
	if id != last {
		s.setElement(id, moved.Name, moved.Vector, moved.Level)
		s.setAttributes(id, moved.Attributes)
		s.graph.MoveEdges(last, id)
	}
}

// setElement stores an element under an ID, whose attributes and edges stay as they are.
//
// If the name belongs to another ID, that element is dropped. This happens only when a batch of changes is applied in
// which the name has moved, and such a batch also sets or drops the other ID.
func (s *Set) setElement(id uint32, name string, v vector.Vector, level int) {
	if other, taken := s.ids[name]; taken {
		s.dropElement(other)
	}
	s.dropElement(id)
	s.willChange(s.partName(id, elementNameBytes))
	s.graph.SetNode(id, hnsw.Node{Vector: v, Name: name, Attributes: s.graph.Node(id).Attributes, Level: level})
	s.ids[name] = id
	s.sorted.Insert(0, id)
	s.peakLen = max(s.peakLen, len(s.ids))
}

// dropElement is the inverse of setElement.
func (s *Set) dropElement(id uint32) {
	if node := s.graph.Node(id); node.Vector != nil {
		s.willChange(s.partName(id, elementNameBytes))
		delete(s.ids, node.Name)
		s.sorted.Delete(0, s.Member(id))
		s.graph.SetNode(id, hnsw.Node{Attributes: node.Attributes})
	}
}

// setAttributes sets the attributes of an ID, or removes them if they are empty.
func (s *Set) setAttributes(id uint32, attributes string) {
	if node := *s.graph.Node(id); node.Attributes != attributes {
		s.willChange(s.partName(id, attributesNameBytes))
		s.withAttributes += min(len(attributes), 1) - min(len(node.Attributes), 1)
		node.Attributes = attributes
		s.graph.SetNode(id, node)
	}
}

// WillChangeEdge implements hnsw.Observer.
func (s *Set) WillChangeEdge(e hnsw.Edge) { s.willChange(appendEdgeName(s.nameScratch[:0], e)) }

// WillChangeEntry implements hnsw.Observer.
func (s *Set) WillChangeEntry() { s.willChange(nil) }

// willChange reports that a part is about to change.
func (s *Set) willChange(part []byte) {
	s.suspended.searches = nil
	s.ks.WillSetPart(s, part)
}
