package history

import "slices"

// A graph has a node for each operation, numbered by its ID, followed by auxiliary nodes that only connect operations.
type graph struct {
	ops   int
	edges [][]edge // by source
}

type edge struct {
	to   int
	kind dependency
	key  string
}

func newGraph(ops int) *graph { return &graph{ops: ops, edges: make([][]edge, ops)} }

// addAuxiliary adds n auxiliary nodes and returns the number of the first one.
func (g *graph) addAuxiliary(n int) int {
	g.edges = append(g.edges, make([][]edge, n)...)
	return len(g.edges) - n
}

func (g *graph) add(from, to int, kind dependency, key string) {
	if from != to {
		g.edges[from] = append(g.edges[from], edge{to, kind, key})
	}
}

// maxCycleSearches limits the nodes of one component from which a shortest cycle is sought.
const maxCycleSearches = 64

// cycles returns a short cycle from each of at most limit strongly connected components. A cycle consists of the edges
// that lead to its operations, so a path through auxiliary nodes appears as its last edge.
func (g *graph) cycles(limit int) [][]edge {
	var all [][]edge
	components := g.components()
	for _, nodes := range components[:min(limit, len(components))] {
		member := make(map[int]bool, len(nodes))
		for _, n := range nodes {
			member[n] = true
		}
		var best []edge
		for _, start := range nodes[:min(maxCycleSearches, len(nodes))] {
			if start >= g.ops {
				break
			}
			if cycle := g.shortestCycle(start, member); best == nil || len(cycle) < len(best) {
				best = cycle
			}
		}
		all = append(all, best)
	}
	return all
}

// components returns the sorted nodes of each strongly connected component that has more than one, in the order of
// their first nodes. It uses Tarjan's algorithm.
func (g *graph) components() [][]int {
	var all [][]int
	var stack []int
	index, finished := make([]int, len(g.edges)), make([]bool, len(g.edges))
	visited := 0
	var visit func(n int) int
	visit = func(n int) int {
		visited++
		index[n] = visited
		low, base := visited, len(stack)
		stack = append(stack, n)
		for _, e := range g.edges[n] {
			if index[e.to] == 0 {
				low = min(low, visit(e.to))
			} else if !finished[e.to] {
				low = min(low, index[e.to])
			}
		}
		if low == index[n] {
			for _, member := range stack[base:] {
				finished[member] = true
			}
			if len(stack) > base+1 {
				all = append(all, slices.Sorted(slices.Values(stack[base:])))
			}
			stack = stack[:base]
		}
		return low
	}
	for n := range g.edges {
		if index[n] == 0 {
			visit(n)
		}
	}
	slices.SortFunc(all, slices.Compare)
	return all
}

// shortestCycle returns the cycle through start that has the fewest operations. member holds the component of start.
func (g *graph) shortestCycle(start int, member map[int]bool) []edge {
	type arrival struct {
		from int // an operation
		via  edge
	}
	reached := map[int]arrival{}
	queue := []int{start}
	var expand func(from, n int)
	expand = func(from, n int) {
		for _, e := range g.edges[n] {
			if _, ok := reached[e.to]; ok || !member[e.to] {
				continue
			}
			if reached[e.to] = (arrival{from, e}); e.to < g.ops {
				queue = append(queue, e.to)
			} else {
				expand(from, e.to)
			}
		}
	}
	for i := 0; i < len(queue); i++ {
		expand(queue[i], queue[i])
	}
	var cycle []edge
	for n := start; len(cycle) == 0 || n != start; n = reached[n].from {
		cycle = append(cycle, reached[n].via)
	}
	slices.Reverse(cycle)
	return cycle
}
