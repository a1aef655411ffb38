package hnsw

import (
	"math"
	"sync"

	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/vector"
)

// Query describes a search.
type Query struct {
	Vector vector.Vector
	// Space, if not nil, measures the distances from Vector instead of the space of the graph.
	Space Space
	// Count is the highest number of results. It must be positive.
	Count int
	// EF is the number of best matches from which the search keeps exploring. Higher values improve the recall.
	EF int
	// Exact compares the query with every node instead of following edges.
	Exact bool
	// Filter, if not nil, reports whether a node may be a result, and how much work that decision took.
	Filter func(id uint32) (accepted bool, work int)
	// MaxExpansions, if not 0, limits the number of nodes whose neighbors are visited. Without it, a search whose
	// filter accepts fewer than EF nodes visits the whole graph.
	MaxExpansions int
}

// exactFactor is the multiple of EF up to which a graph is searched exactly, because following the edges would visit
// most of its nodes anyway.
const exactFactor = 8

// bytesPerWork is the number of bytes of a vector that take as long to compare as it takes to visit a node.
const bytesPerWork = 256

// DistanceWork returns the cost of visiting one node. A unit of work takes about 50 ns.
func (g *Graph) DistanceWork() int { return 1 + g.Space.Size()/bytesPerWork }

// Search is a search that can be suspended.
type Search struct {
	graph        *Graph
	query        Query
	phase        phase
	work         int
	distanceWork int // of the graph

	layer      int
	expansions int // the number of nodes that have been expanded, or scanned in an exact search
	visited    idSet
	frontier   heap    // complements of the visited nodes that have not been expanded
	best       heap    // at most EF accepted nodes
	results    []Match // shares the memory of best, whose elements are sorted in place
}

type phase uint8

const (
	scanning phase = iota
	exploring
	sorting
	finished
)

// searches recycles the buffers of searches, which are as large as a graph.
var searches = sync.Pool{New: func() any { return new(Search) }}

// Search starts a search of a graph that is not empty. The graph must not change before the search is closed or
// dropped.
func (g *Graph) Search(q Query) *Search {
	q.Count = min(q.Count, g.nodes)
	q.EF = max(q.EF, q.Count)
	if q.Exact || g.nodes <= exactFactor*q.EF {
		q.EF = q.Count
		return g.newSearch(q)
	}
	return g.Explore(q)
}

// Explore is like Search, but always follows edges, and requires an EF of at least Count. The graph may change while
// the search is suspended, provided that the nodes that the filter accepts stay. A removal can end the search early.
func (g *Graph) Explore(q Query) *Search {
	s := g.newSearch(q)
	s.explore(g.descend(s.query.Space, q.Vector, 0), 0)
	return s
}

func (g *Graph) newSearch(q Query) *Search {
	if q.Space == nil {
		q.Space = g.Space
	}
	s := searches.Get().(*Search)
	*s = Search{graph: g, query: q, visited: s.visited, frontier: s.frontier[:0], best: s.best[:0]}
	s.distanceWork = g.DistanceWork()
	return s
}

// Close recycles the search and its results.
func (s *Search) Close() {
	s.graph, s.query = nil, Query{}
	searches.Put(s)
}

// descend walks greedily through the layers above the given one, and returns the nearest node that it has found.
func (g *Graph) descend(space Space, v vector.Vector, layer int) Match {
	nearest := g.measure(space, v, g.entry)
	for above := g.at(g.entry).Level; above > layer; {
		start, neighbors := nearest, g.Neighbors(nearest.ID(), above)
		g.prefetch(neighbors)
		for _, id := range neighbors {
			nearest = min(nearest, g.measure(space, v, id))
		}
		if nearest == start {
			above--
		}
	}
	return nearest
}

func (g *Graph) measure(space Space, v vector.Vector, id uint32) Match {
	return match(id, space.Distance(v, g.at(id).Vector))
}

// prefetch starts loading the vectors of nodes, so that the cache misses overlap.
func (g *Graph) prefetch(ids []uint32) {
	for _, id := range ids {
		data.PrefetchStart(g.at(id).Vector)
	}
}

// explore makes the search follow the edges of a layer from the given node.
func (s *Search) explore(start Match, layer int) {
	s.phase, s.layer = exploring, layer
	s.visited.reset()
	s.visited.grow(s.graph.idLimit())
	s.visited.add(start.ID())
	s.frontier.push(^start)
	s.offer(start)
}

// Work returns the work that the search has done so far; see Graph.DistanceWork.
func (s *Search) Work() int { return s.work }

// Run continues the search for approximately the given amount of work, and reports whether it has finished. The
// results do not depend on how often the search is suspended.
func (s *Search) Run(work int) (done bool) {
	s.visited.grow(s.graph.idLimit())
	for end := s.work + min(work, math.MaxInt-s.work); s.phase != finished && s.work < end; {
		switch s.phase {
		case scanning:
			s.scanNext()
		case exploring:
			s.expandNext()
		default:
			s.sortNext()
		}
	}
	return s.phase == finished
}

// Results returns the matches of a finished search, nearest first.
func (s *Search) Results() []Match { return s.results[:min(len(s.results), s.query.Count)] }

// improves reports whether m would be among the best matches.
func (s *Search) improves(m Match) bool { return len(s.best) < s.query.EF || m < s.best[0] }

// offer adds a match that improves the best matches, unless the filter rejects it.
func (s *Search) offer(m Match) {
	if s.query.Filter != nil {
		accepted, work := s.query.Filter(m.ID())
		s.work += work
		if !accepted {
			return
		}
	}
	if len(s.best) < s.query.EF {
		s.best.push(m)
	} else {
		s.best.replaceTop(m)
	}
}

func (s *Search) scanNext() {
	if m := s.graph.measure(s.query.Space, s.query.Vector, uint32(s.expansions)); s.improves(m) {
		s.offer(m)
	}
	s.work += s.distanceWork
	if s.expansions++; s.expansions == s.graph.nodes {
		s.startSorting()
	}
}

// expandNext visits the neighbors of the nearest node of the frontier.
func (s *Search) expandNext() {
	if len(s.frontier) == 0 || len(s.best) == s.query.EF && ^s.frontier[0] > s.best[0] ||
		s.query.MaxExpansions > 0 && s.expansions == s.query.MaxExpansions {
		s.startSorting()
		return
	}
	g := s.graph
	fresh := s.visited.add(g.Neighbors((^s.frontier.pop()).ID(), s.layer)...)
	g.prefetch(fresh)
	for _, id := range fresh {
		if m := g.measure(s.query.Space, s.query.Vector, id); s.improves(m) {
			s.frontier.push(^m)
			s.offer(m)
		}
	}
	s.expansions++
	s.work += 1 + len(fresh)*s.distanceWork
}

func (s *Search) startSorting() { s.phase, s.results = sorting, s.best }

// sortNext moves the farthest match of the heap to its final position.
func (s *Search) sortNext() {
	if len(s.best) == 0 {
		s.phase = finished
		return
	}
	farthest := s.best.pop()
	s.results[len(s.best)] = farthest
	s.work++
}
