package hnsw

import (
	"math"
	"slices"
)

// Disconnect removes all edges of a node, and links its former neighbors to each other instead. Afterward the node is
// not the entry point, unless it is the only one.
func (g *Graph) Disconnect(id uint32) { g.disconnect(id, false) }

// Remove disconnects and deletes a node. It takes more care than Disconnect to keep distant clusters connected, which
// matters to searches with a low EF once most nodes have been replaced.
func (g *Graph) Remove(id uint32) {
	g.disconnect(id, true)
	g.SetNode(id, Node{})
}

func (g *Graph) disconnect(id uint32, keepPaths bool) {
	if g.entry == id && g.nodes > 1 {
		g.SetEntry(g.successor(id))
	}
	// Layer 0 comes last, because its repair may search the layers above, which must no longer lead to the node.
	for layer := g.Layers(id) - 1; layer >= 0; layer-- {
		e, former := g.edit(layer), slices.Clone(g.Neighbors(id, layer))
		for _, neighbor := range former {
			g.Unlink(edge(id, neighbor, layer))
		}
		unpaired := former
		if keepPaths {
			unpaired = e.keepPaths(id, former)
		}
		e.pairUp(unpaired)
		e.bridge(former)
	}
}

// successor returns the node that replaces the entry point, which is its neighbor with the highest level.
func (g *Graph) successor(entry uint32) uint32 {
	best := g.nodeAfter(entry)
	for layer := range g.Layers(entry) {
		for _, id := range g.Neighbors(entry, layer) {
			if g.at(id).Level > g.at(best).Level || g.Layers(best) == 0 {
				best = id
			}
		}
	}
	return best
}

// nodeAfter returns the next ID that has a node, in cyclic order.
func (g *Graph) nodeAfter(id uint32) uint32 {
	for {
		id = (id + 1) % uint32(g.idLimit())
		if g.at(id).Vector != nil {
			return id
		}
	}
}

// keepPaths gives each former neighbor of a node an edge to one that was nearer to that node, unless it has one. It
// returns the neighbors that have not gained an edge.
func (e *editor) keepPaths(removed uint32, former []uint32) (unpaired []uint32) {
	var nearer []uint32
	for _, m := range e.rank(removed, former) {
		id, nearest := m.ID(), -1
		if !slices.ContainsFunc(nearer, func(other uint32) bool { return !e.canLink(id, other) }) {
			nearest = e.nearestLinkable(id, nearer)
		}
		if nearest < 0 {
			unpaired = append(unpaired, id)
		} else {
			e.Link(edge(id, nearer[nearest], e.layer))
			unpaired = slices.DeleteFunc(unpaired, func(other uint32) bool { return other == nearer[nearest] })
		}
		nearer = append(nearer, id)
	}
	return unpaired
}

// pairUp replaces the edge that each of the nodes has lost with an edge to the nearest of the others that has lost one.
func (e *editor) pairUp(nodes []uint32) {
	e.prefetch(nodes)
	for waiting := slices.Clone(nodes); len(waiting) > 1; {
		id := waiting[0]
		waiting = waiting[1:]
		if i := e.nearestLinkable(id, waiting); i >= 0 {
			e.Link(edge(id, waiting[i], e.layer))
			waiting = slices.Delete(waiting, i, i+1)
		}
	}
}

// bridge gives the sparse nodes more edges to the others or, if that is not enough, to the results of a search. Without
// it, removals would split a thin part of the graph.
func (e *editor) bridge(nodes []uint32) {
	for _, id := range nodes {
		for e.isSparse(id) && e.allowance > 0 {
			i := e.nearestLinkable(id, nodes)
			if i < 0 {
				break
			}
			e.Link(edge(id, nodes[i], e.layer))
		}
		if e.isSparse(id) && e.allowance > 0 && e.layer == 0 && e.nodes > e.Capacity(0) {
			e.allowance -= e.ConnectWork(e.M) / e.DistanceWork()
			e.connect(id, e.descend(e.Space, e.at(id).Vector, 0), min(e.Capacity(0), MaxBuildEF))
		}
	}
}

const minCandidates = 2

// nearestLinkable returns the index of the nearest candidate to which a node can be linked, or -1 if there is none.
// Once the allowance is spent, it considers only the first minCandidates.
func (e *editor) nearestLinkable(id uint32, candidates []uint32) int {
	index, nearest := -1, Match(math.MaxInt64)
	for i, candidate := range candidates {
		if i >= minCandidates && e.allowance <= 0 {
			break
		}
		if m := e.between(id, candidate); m < nearest && e.hasRoom(candidate) && e.canLink(id, candidate) {
			index, nearest = i, m
		}
	}
	return index
}
