package hnsw

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/vector"
)

// A change cannot be suspended, so its work is limited instead. The limits are far above what the usual values of M and
// EF need.
const (
	// MaxBuildEF is the highest EF that Connect honors.
	MaxBuildEF = 1024
	// The search for candidates and the choice among them each compute at most maxDistances distances in a layer,
	// and compare at most maxComparedBytes.
	maxDistances     = 1 << 15
	maxComparedBytes = 128 << 20
)

func (g *Graph) distanceLimit() int { return min(maxDistances, maxComparedBytes/g.Space.Size()) }

// ConnectWork estimates the work of Connect; see DistanceWork.
func (g *Graph) ConnectWork(ef int) int {
	return min(g.nodes, min(ef, MaxBuildEF)*g.M, g.distanceLimit()) * g.DistanceWork()
}

// Connect gives edges to a node that has none, choosing among its ef nearest nodes. Unless the node is the only one, it
// must not be the entry point.
func (g *Graph) Connect(id uint32, ef int) {
	if g.nodes == 1 {
		g.SetEntry(id)
		return
	}
	node, top := g.at(id), g.at(g.entry).Level
	start := g.descend(g.Space, node.Vector, node.Level)
	for layer := min(node.Level, top); layer >= 0; layer-- {
		e := g.edit(layer)
		start = e.connect(id, start, g.buildEF(ef))
	}
	if node.Level > top {
		g.SetEntry(id)
	}
}

func (g *Graph) buildEF(ef int) int { return min(max(ef, g.M), MaxBuildEF) }

// Plan holds a new node and the candidates for its neighbors.
type Plan struct {
	node       Node
	candidates [][]Match // for each layer
}

// Plan searches for the ef nearest nodes of a node that is yet to be added. That is most of the work of Connect, and
// changes nothing.
func (g *Graph) Plan(node Node, ef int) Plan {
	p := Plan{node: node}
	if g.nodes == 0 {
		return p
	}
	p.candidates = make([][]Match, min(node.Level, g.at(g.entry).Level)+1)
	start := g.descend(g.Space, node.Vector, node.Level)
	for layer := range slices.Backward(p.candidates) {
		s := g.searchLayer(node.Vector, start, layer, g.buildEF(ef))
		p.candidates[layer], start = slices.Clone(s.Results()), s.Results()[0]
		s.Close()
	}
	return p
}

// Insert adds the node of a plan under an unused ID, and connects it. The graph must not have changed since Plan.
func (g *Graph) Insert(id uint32, p Plan) {
	g.SetNode(id, p.node)
	for layer, candidates := range p.candidates {
		e := g.edit(layer)
		e.choose(id, candidates)
	}
	if p.node.Level >= len(p.candidates) {
		g.SetEntry(id)
	}
}

// searchLayer returns a finished search for the ef nearest nodes in one layer. Its work is limited.
func (g *Graph) searchLayer(v vector.Vector, start Match, layer, ef int) *Search {
	s := g.newSearch(Query{Vector: v, Count: ef, EF: ef})
	s.explore(start, layer)
	done := s.Run(g.distanceLimit() * g.DistanceWork())
	if !done && s.phase == exploring {
		s.startSorting()
	}
	s.Run(ef + 1)
	return s
}

// editor changes the edges of one layer.
type editor struct {
	*Graph
	layer     int
	allowance int     // the number of distances that may still be computed
	ranked    []Match // buffer for rank
}

func (g *Graph) edit(layer int) editor {
	return editor{Graph: g, layer: layer, allowance: g.distanceLimit()}
}

func (e *editor) neighbors(id uint32) []uint32 { return e.Neighbors(id, e.layer) }

func (e *editor) hasRoom(id uint32) bool { return len(e.neighbors(id)) < e.Capacity(e.layer) }

// isSparse reports whether a node has so few edges that it must not lose any.
func (e *editor) isSparse(id uint32) bool { return len(e.neighbors(id)) <= e.Capacity(e.layer)/4 }

// canLink reports whether two IDs are different and not yet neighbors.
func (e *editor) canLink(a, b uint32) bool { return a != b && !e.Has(edge(a, b, e.layer)) }

// between returns node b with its distance from node a.
func (e *editor) between(a, b uint32) Match {
	e.allowance--
	return e.measure(e.Space, e.at(a).Vector, b)
}

// rank returns the given nodes by their distance from a node. The result is valid until the next call.
func (e *editor) rank(from uint32, ids []uint32) []Match {
	e.prefetch(ids)
	e.ranked = e.ranked[:0]
	for _, id := range ids {
		e.ranked = append(e.ranked, e.between(from, id))
	}
	slices.Sort(e.ranked)
	return e.ranked
}

// connect searches the layer from start, adds edges to a node, and returns the nearest node found.
func (e *editor) connect(id uint32, start Match, ef int) Match {
	s := e.searchLayer(e.at(id).Vector, start, e.layer, ef)
	defer s.Close()
	e.choose(id, s.Results())
	return s.Results()[0]
}

// choose links a node to some of the candidates, which are sorted by their distance from it. It prefers candidates that
// lie in different directions, because those edges keep distant clusters connected.
func (e *editor) choose(id uint32, candidates []Match) {
	var chosen, skipped []Match
	for _, c := range candidates {
		switch {
		case !e.hasRoom(id):
			return
		case !e.canLink(id, c.ID()):
		case !e.isCovered(c, chosen) && e.makeRoom(c.ID(), match(id, c.Distance())):
			e.Link(edge(id, c.ID(), e.layer))
			chosen = append(chosen, c)
		default:
			skipped = append(skipped, c)
		}
	}
	for _, c := range skipped {
		if e.wantsRedundantEdge(id) && e.hasRoom(c.ID()) {
			e.Link(edge(id, c.ID(), e.layer))
		}
	}
	for _, c := range skipped {
		if e.isSparse(id) && e.canLink(id, c.ID()) && (e.allowance > 0 || len(e.neighbors(id)) == 0) {
			e.splice(id, c.ID())
		}
	}
}

// wantsRedundantEdge reports whether a new node should also be linked to a candidate that is nearer to one of its
// chosen neighbors than to the node itself.
func (e *editor) wantsRedundantEdge(id uint32) bool {
	if e.FewEdges {
		return e.isSparse(id)
	}
	return len(e.neighbors(id)) < e.M
}

// isCovered reports whether a node is closer to one of the others than its own distance says, or is a duplicate of
// one. A search can then reach it by way of that other node.
func (e *editor) isCovered(m Match, others []Match) bool {
	v := e.at(m.ID()).Vector
	for _, other := range others {
		if e.allowance <= 0 {
			break
		}
		e.allowance--
		w := e.at(other.ID()).Vector
		if d := e.Space.Distance(v, w); d < m.Distance() || e.Space.Coincide(v, w, d) {
			return true
		}
	}
	return false
}

// makeRoom reports whether a node can accept a new neighbor. If the node is full, it loses its farthest edge that is
// covered by a nearer one or, failing that, its farthest edge if the newcomer is nearer.
func (e *editor) makeRoom(id uint32, newcomer Match) bool {
	if e.hasRoom(id) || e.allowance <= 0 {
		return e.hasRoom(id)
	}
	ranked, victim := e.rank(id, e.neighbors(id)), newcomer
	for i, m := range slices.Backward(ranked) {
		if e.isSparse(m.ID()) {
			continue
		}
		if e.isCovered(m, ranked[:i]) {
			victim = m
			break
		}
		if m.Distance() > victim.Distance() {
			victim = m
		}
	}
	if victim != newcomer {
		e.Unlink(edge(id, victim.ID(), e.layer))
	}
	return victim != newcomer
}

// splice inserts a node into one of the edges of a full node. No other node loses an edge or a path.
func (e *editor) splice(id, full uint32) {
	for _, m := range e.rank(id, e.neighbors(full)) {
		if e.canLink(id, m.ID()) {
			e.Unlink(edge(full, m.ID(), e.layer))
			e.Link(edge(id, full, e.layer))
			e.Link(edge(id, m.ID(), e.layer))
			return
		}
	}
}
