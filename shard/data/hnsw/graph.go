// Package hnsw finds the approximate nearest neighbors of a vector in a hierarchical navigable small world graph. See
// Malkov and Yashunin, "Efficient and robust approximate nearest neighbor search using Hierarchical Navigable Small
// World graphs", 2018.
//
// Unlike in the paper, edges are undirected. A node can therefore be removed without a search for the nodes that point
// to it, and Redis, which refuses one-way links, can load the graph.
//
// A graph consists of nodes, edges and an entry point. Each of them can be set by itself and in any order, which is how
// a change is undone or copied to a replica. Searches and the methods that choose edges require a consistent graph:
//
//  1. The IDs of the nodes are 0 to Len()-1. Only Search requires this.
//  2. Both ends of every edge exist, and their levels are at least the edge's layer.
//  3. The entry point exists, unless the graph is empty.
//
// Nothing is random, and the neighbors of a node are sorted by ID. Graphs with the same contents therefore behave
// alike, however they were built. Methods that change nothing, such as searches and Plan, may run concurrently.
package hnsw

import (
	"iter"
	"math"
	"slices"
	"unsafe"

	"github.com/troupedb/troupe/shard/data/vector"
)

const (
	// MaxNodes is the number of valid IDs.
	MaxNodes = 1 << 28
	// MaxLevel is the highest level of a node.
	MaxLevel = 31
	// MinM and MaxM bound Graph.M.
	MinM, MaxM = 4, 4096

	// Nodes are stored in pages, so that growth never copies more than one page.
	pageNodes = 1024
)

// Node is a vector in a graph.
type Node struct {
	Vector vector.Vector
	// Name and Attributes mean nothing to the graph.
	Name, Attributes string
	// Level is the highest layer in which the node can have edges.
	Level int
}

// slot holds what is known about an ID.
type slot struct {
	Node             // Vector is nil if there is no node
	links [][]uint32 // the neighbors in each layer; the last layer is never empty
}

// Edge joins two nodes in one layer. Low is less than High.
type Edge struct {
	High, Low uint32
	Layer     int
}

func edge(a, b uint32, layer int) Edge { return Edge{max(a, b), min(a, b), layer} }

// Observer is told about changes before they are made. Nodes are not reported, because only the caller changes them.
type Observer interface {
	WillChangeEdge(e Edge)
	WillChangeEntry()
}

// Space compares the vectors of a graph.
type Space interface {
	// Size returns the length of a vector in bytes.
	Size() int
	// Distance is symmetric. It may be negative, but not NaN.
	Distance(a, b vector.Vector) float32
	// Coincide reports whether two vectors that have the given distance are duplicates.
	Coincide(a, b vector.Vector, distance float32) bool
}

// Unobserved is an Observer that does nothing.
type Unobserved struct{}

// WillChangeEdge implements Observer.
func (Unobserved) WillChangeEdge(Edge) {}

// WillChangeEntry implements Observer.
func (Unobserved) WillChangeEntry() {}

// Graph is an index of vectors. Set the exported fields before adding a node.
type Graph struct {
	Space Space
	// M is the number of neighbors that a node should have at most. Layer 0 allows twice as many.
	M        int
	Observer Observer
	// FewEdges gives a new node only as many redundant edges as it needs to stay well connected, instead of up to M. A
	// search with the same EF is then faster, and has a lower recall.
	FewEdges bool

	pages        [][]slot
	nodes, edges int
	entry        uint32
	bytes        int // the memory of the pages and of everything that they point to
}

// Len returns the number of nodes.
func (g *Graph) Len() int { return g.nodes }

// Consistent reports whether the IDs are dense, every edge joins two nodes, and the entry point exists. It does not
// check the layers of the edges, which cannot make a search fail.
func (g *Graph) Consistent() bool { return g.idLimit() == g.nodes && int(g.entry) < g.nodes }

// idLimit returns the number of IDs up to the highest one that has a node or an edge. The last slot is always in use.
func (g *Graph) idLimit() int {
	if n := len(g.pages); n > 0 {
		return (n-1)*pageNodes + len(g.pages[n-1])
	}
	return 0
}

// Edges returns the number of edges.
func (g *Graph) Edges() int { return g.edges }

// MemBytes returns the approximate number of bytes that the graph has allocated.
func (g *Graph) MemBytes() int { return g.bytes + cap(g.pages)*sliceBytes }

const (
	sliceBytes = int(unsafe.Sizeof([]byte(nil)))
	slotBytes  = int(unsafe.Sizeof(slot{}))
	idBytes    = 4
	// allocationUnit is the typical distance between the size classes of small allocations.
	allocationUnit = 16
)

func (n *Node) memBytes() int {
	rounded := func(size int) int { return (size + allocationUnit - 1) &^ (allocationUnit - 1) }
	return rounded(len(n.Vector)) + rounded(len(n.Name)) + rounded(len(n.Attributes))
}

// Entry returns the ID of the node at which searches start.
func (g *Graph) Entry() uint32 { return g.entry }

// SetEntry sets the node at which searches start.
func (g *Graph) SetEntry(id uint32) {
	g.Observer.WillChangeEntry()
	g.entry = id
}

// LevelOf returns the level for a node with a uniformly distributed hash. Each layer then holds one in M of the nodes
// of the layer below.
func (g *Graph) LevelOf(hash uint64) (level int) {
	for bound := math.MaxUint64 / uint64(g.M); hash < bound && level < MaxLevel; bound /= uint64(g.M) {
		level++
	}
	return level
}

// at returns the slot of an ID that is in use.
func (g *Graph) at(id uint32) *slot { return &g.pages[id/pageNodes][id%pageNodes] }

// unused stands for every slot that has not been allocated. It is never modified.
var unused slot

// find returns the slot of any ID, for reading.
func (g *Graph) find(id uint32) *slot {
	if page := int(id / pageNodes); page < len(g.pages) && int(id%pageNodes) < len(g.pages[page]) {
		return g.at(id)
	}
	return &unused
}

// allocate returns the slot of an ID below MaxNodes, for writing.
func (g *Graph) allocate(id uint32) *slot {
	g.pages = extend(g.pages, int(id/pageNodes)+1)
	if page, length := &g.pages[id/pageNodes], int(id%pageNodes)+1; length > cap(*page) {
		grown := make([]slot, length, min(max(length, 2*cap(*page)), pageNodes))
		copy(grown, *page)
		g.bytes += (cap(grown) - cap(*page)) * slotBytes
		*page = grown
	} else if length > len(*page) {
		*page = (*page)[:length]
	}
	return g.at(id)
}

// extend appends zero values until s has at least n elements.
func extend[T any](s []T, n int) []T { return append(s, make([]T, max(n-len(s), 0))...) }

// trim releases the unused slots at the end.
func (g *Graph) trim() {
	for len(g.pages) > 0 {
		page := &g.pages[len(g.pages)-1]
		switch last := len(*page) - 1; {
		case last < 0:
			g.bytes -= cap(*page) * slotBytes
			*page, g.pages = nil, g.pages[:len(g.pages)-1]
		case (*page)[last].Vector == nil && (*page)[last].Attributes == "" && (*page)[last].links == nil:
			*page = (*page)[:last]
		default:
			return
		}
	}
}

// Node returns a read-only view of a node, which is valid until the next change. Its Vector is nil if there is none.
func (g *Graph) Node(id uint32) *Node { return &g.find(id).Node }

// SetNode replaces a node without changing any edge. A nil Vector removes it. The graph retains the node's memory.
func (g *Graph) SetNode(id uint32, n Node) {
	s := g.allocate(id)
	if s.Vector != nil {
		g.nodes--
	}
	if n.Vector != nil {
		g.nodes++
	}
	g.bytes += n.memBytes() - s.memBytes()
	s.Node = n
	g.trim()
}

// IDs iterates in ascending order over the IDs, starting at from, that may have a node or an edge.
func (g *Graph) IDs(from uint32) iter.Seq[uint32] {
	return func(yield func(uint32) bool) {
		for page := int(from / pageNodes); page < len(g.pages); page++ {
			first := uint32(page) * pageNodes
			for id := max(first, from); id < first+uint32(len(g.pages[page])); id++ {
				if !yield(id) {
					return
				}
			}
		}
	}
}

// Layers returns the number of layers up to the highest one in which an ID has an edge.
func (g *Graph) Layers(id uint32) int { return len(g.find(id).links) }

// Neighbors returns a read-only view of a node's neighbors in ascending order, which is valid until the next change.
func (g *Graph) Neighbors(id uint32, layer int) []uint32 {
	if links := g.find(id).links; layer < len(links) {
		return links[layer]
	}
	return nil
}

// Capacity returns the number of neighbors beyond which the graph gives a node no more edges in a layer.
func (g *Graph) Capacity(layer int) int {
	if layer == 0 {
		return 2 * g.M
	}
	return g.M
}

// Has reports whether an edge exists.
func (g *Graph) Has(e Edge) bool {
	_, found := slices.BinarySearch(g.Neighbors(e.High, e.Layer), e.Low)
	return found
}

// Link adds an edge unless it exists.
func (g *Graph) Link(e Edge) {
	if !g.Has(e) {
		g.Observer.WillChangeEdge(e)
		g.addNeighbor(e.High, e.Low, e.Layer)
		g.addNeighbor(e.Low, e.High, e.Layer)
		g.edges++
	}
}

// Unlink removes an edge if it exists.
func (g *Graph) Unlink(e Edge) {
	if g.Has(e) {
		g.Observer.WillChangeEdge(e)
		g.removeNeighbor(e.High, e.Low, e.Layer)
		g.removeNeighbor(e.Low, e.High, e.Layer)
		g.edges--
		g.trim()
	}
}

// initialNeighbors is the room that a new list of neighbors has.
const initialNeighbors = 8

func (g *Graph) addNeighbor(id, neighbor uint32, layer int) {
	s := g.allocate(id)
	g.bytes -= s.linkBytes()
	if s.links = extend(s.links, layer+1); s.links[layer] == nil {
		s.links[layer] = make([]uint32, 0, initialNeighbors)
	}
	i, _ := slices.BinarySearch(s.links[layer], neighbor)
	s.links[layer] = slices.Insert(s.links[layer], i, neighbor)
	g.bytes += s.linkBytes()
}

func (g *Graph) removeNeighbor(id, neighbor uint32, layer int) {
	s := g.at(id)
	g.bytes -= s.linkBytes()
	i, _ := slices.BinarySearch(s.links[layer], neighbor)
	s.links[layer] = slices.Delete(s.links[layer], i, i+1)
	for n := len(s.links); n > 0 && len(s.links[n-1]) == 0; n-- {
		s.links = slices.Delete(s.links, n-1, n)
	}
	if len(s.links) == 0 {
		s.links = nil
	}
	g.bytes += s.linkBytes()
}

func (s *slot) linkBytes() int {
	n := cap(s.links) * sliceBytes
	for _, neighbors := range s.links {
		n += cap(neighbors) * idBytes
	}
	return n
}

// MoveEdges gives the edges of one node, and its role as the entry point, to an ID that has no edges.
func (g *Graph) MoveEdges(from, to uint32) {
	for layer := range g.Layers(from) {
		for _, neighbor := range slices.Clone(g.Neighbors(from, layer)) {
			g.Unlink(edge(from, neighbor, layer))
			g.Link(edge(to, neighbor, layer))
		}
	}
	if g.entry == from {
		g.SetEntry(to)
	}
}
