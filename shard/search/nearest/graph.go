package nearest

import (
	"bytes"

	"github.com/troupedb/troupe/shard/data/hnsw"
	"github.com/troupedb/troupe/shard/data/rng"
	"github.com/troupedb/troupe/shard/data/vector"
)

// graph is an HNSW graph whose nodes keep their IDs, so that a search can continue after a change.
type graph struct {
	hnsw.Graph
	querySpace space
	values     []*value // by node
	free       []uint32 // the IDs below len(values) that have no node
	removed    []*value // the values that have nodes but no entries
	live       int      // the number of nodes of all other values
	changes    uint64   // counts the nodes that have been added or removed
}

func newGraph(c Config) *graph {
	g := &graph{querySpace: space{c.Format}}
	g.Space, g.M, g.Observer, g.FewEdges = &g.querySpace, c.neighbors(), hnsw.Unobserved{}, true
	if c.Metric == vector.InnerProduct {
		g.Space = &invertedSpace{g.querySpace}
	}
	return g
}

// space implements hnsw.Space.
type space struct{ vector.Format }

func (s *space) Distance(a, b vector.Vector) float32 { return float32(s.Format.Distance(a, b)) }

func (*space) Coincide(a, b vector.Vector, _ float32) bool { return bytes.Equal(a, b) }

// invertedSpace chooses the edges for the inner product. By that product itself, the few longest vectors are the
// nearest to all others, and they have no room for that many edges.
type invertedSpace struct{ space }

func (s *invertedSpace) Distance(a, b vector.Vector) float32 {
	return float32(s.InvertedDistance(a, b))
}

// insert adds the node for the next vector of a value.
func (g *graph) insert(v *value, plan hnsw.Plan) {
	if len(g.free) == 0 {
		g.free, g.values = append(g.free, uint32(len(g.values))), append(g.values, nil)
	}
	id := pop(&g.free)
	g.Insert(id, plan)
	g.values[id], v.nodes = v, append(v.nodes, id)
	g.live++
	g.changes++
}

// dropNode takes one node of a removed value out of the graph.
func (g *graph) dropNode() {
	v := pop(&g.removed)
	id := pop(&v.nodes)
	if len(v.nodes) > 0 {
		g.removed = append(g.removed, v)
	}
	g.Remove(id)
	g.values[id], g.free = nil, append(g.free, id)
	g.changes++
}

// pop removes the last element of a stack, and clears its place.
func pop[T any](stack *[]T) (top T) {
	last := len(*stack) - 1
	top, (*stack)[last] = (*stack)[last], top
	*stack = (*stack)[:last]
	return top
}

// releaseNodes schedules the removal of the nodes of a value that has lost its last entry.
func (f *Field) releaseNodes(v *value) {
	if len(v.nodes) == 0 {
		return
	}
	g := f.graph
	g.removed = append(g.removed, v)
	g.live -= len(v.nodes)
	if g.live == 0 {
		f.graph = newGraph(f.config)
	}
}

// nextToLink returns the first vector of a value that has no node, or nil.
func (f *Field) nextToLink(v *value) vector.Vector {
	if rest := v.vectors[len(v.nodes)*f.config.Size():]; len(rest) > 0 {
		return rest[:f.config.Size()]
	}
	return nil
}

// Link is a planned change of a graph, which adds or removes one node.
type Link struct {
	field   *Field
	graph   *graph
	changes uint64 // of the graph, when the plan was made
	value   *value // gets a node; nil for a removal
	plan    hnsw.Plan
}

// PlanLink prepares the next change of the graph, or returns nil if the graph is up to date. It changes nothing.
// Removals come first, so that the graph grows only while all of its nodes are in use.
func (f *Field) PlanLink() *Link {
	g := f.graph
	switch {
	case g == nil:
		return nil
	case len(g.removed) > 0:
		return &Link{field: f, graph: g, changes: g.changes}
	case f.unlinked.IsEmpty() || g.Len() == hnsw.MaxNodes:
		return nil
	}
	v := f.values[f.unlinked.Minimum()]
	node := hnsw.Node{Vector: f.nextToLink(v), Level: g.LevelOf(rng.New(g.changes).Uint64())}
	return &Link{field: f, graph: g, changes: g.changes, value: v, plan: g.Plan(node, f.config.BuildEF)}
}

// Apply changes the graph. It does nothing if another Link or a removal has made the plan obsolete.
func (l *Link) Apply() {
	switch f, v := l.field, l.value; {
	case l.graph != f.graph || l.changes != f.graph.changes:
	case v == nil:
		f.graph.dropNode()
	case len(v.entries) > 0:
		f.graph.insert(v, l.plan)
		if f.nextToLink(v) == nil {
			for _, entry := range v.entries {
				f.unlinked.Remove(entry)
			}
		}
	}
}
