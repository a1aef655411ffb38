package hnsw

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/data/vector"
)

// fixture is a graph of random vectors that are scattered around some centers.
type fixture struct {
	Graph
	space   vector.Space
	rand    *rand.Rand
	centers [][]float64
	spread  float64
}

func newFixture(space vector.Space, m, centers int, spread float64) *fixture {
	f := &fixture{space: space, rand: rand.New(rand.NewPCG(1, 2)), spread: spread}
	f.Space, f.M, f.Observer = space, m, Unobserved{}
	for range centers {
		center := make([]float64, space.Dim)
		for i := range center {
			center[i] = f.rand.NormFloat64()
		}
		f.centers = append(f.centers, center)
	}
	return f
}

func (f *fixture) vector() vector.Vector {
	values := make([]float32, f.space.Dim)
	for i, x := range f.centers[f.rand.IntN(len(f.centers))] {
		values[i] = float32(x + f.spread*f.rand.NormFloat64())
	}
	return f.space.Encode(values)
}

func (f *fixture) add(n int) {
	for range n {
		id := uint32(f.Len())
		f.SetNode(id, Node{Vector: f.vector(), Level: f.LevelOf(f.rand.Uint64())})
		f.Connect(id, 100)
	}
}

func (f *fixture) remove(n int) {
	for range n {
		id, last := uint32(f.rand.IntN(f.Len())), uint32(f.Len()-1)
		f.Disconnect(id)
		if id != last {
			f.SetNode(id, *f.Node(last))
			f.MoveEdges(last, id)
		}
		f.SetNode(last, Node{})
	}
}

func (f *fixture) results(q Query, work int) []Match {
	s := f.Search(q)
	defer s.Close()
	for !s.Run(work) {
		continue
	}
	return slices.Clone(s.Results())
}

// recall returns the share of the results that are as near as those of an exact search.
func (f *fixture) recall(filter func(uint32) (bool, int)) float64 {
	const queries, count = 100, 10
	found := 0
	for range queries {
		q := Query{Vector: f.vector(), Count: count, EF: 50, Filter: filter}
		got := f.results(q, math.MaxInt)
		q.Exact = true
		limit := f.results(q, math.MaxInt)[count-1].Distance()
		found += len(slices.DeleteFunc(got, func(m Match) bool { return m.Distance() > limit }))
	}
	return float64(found) / (queries * count)
}

// check verifies the invariants of a consistent graph.
func (f *fixture) check(t *testing.T) {
	t.Helper()
	ends := 0
	for id := range f.IDs(0) {
		node := f.Node(id)
		if node.Vector == nil || f.Layers(id) > node.Level+1 || f.Entry() >= uint32(f.Len()) {
			t.Fatalf("node %d of %d is %+v, with %d layers and entry %d", id, f.Len(), node, f.Layers(id), f.Entry())
		}
		for layer := range f.Layers(id) {
			neighbors := f.Neighbors(id, layer)
			if ends += len(neighbors); len(neighbors) > f.Capacity(layer) || !slices.IsSorted(neighbors) {
				t.Fatalf("node %d has the neighbors %v in layer %d", id, neighbors, layer)
			}
			for _, other := range neighbors {
				if other == id || !slices.Contains(f.Neighbors(other, layer), id) {
					t.Fatalf("the edge from %d to %d in layer %d is not mutual", id, other, layer)
				}
			}
		}
	}
	if ends != 2*f.Edges() {
		t.Fatalf("%d edges have %d ends", f.Edges(), ends)
	}
}

func TestRecall(t *testing.T) {
	for name, f := range map[string]*fixture{
		"scattered": newFixture(vector.Space{Quantization: vector.Int8, Dim: 32}, 16, 1, 100),
		"clustered": newFixture(vector.Space{Quantization: vector.Float32, Dim: 32}, 16, 40, 0.2),
		"binary":    newFixture(vector.Space{Quantization: vector.Binary, Dim: 256}, 16, 20, 1),
		"small M":   newFixture(vector.Space{Quantization: vector.Int8, Dim: 4}, MinM, 1, 100),
		"identical": newFixture(vector.Space{Quantization: vector.Int8, Dim: 32}, 16, 1, 0),
	} {
		t.Run(name, func(t *testing.T) {
			expect := func(when string, filter func(uint32) (bool, int)) {
				f.check(t)
				if recall := f.recall(filter); recall < 0.95 {
					t.Errorf("%s, the recall is %.3f", when, recall)
				}
			}
			f.add(4000)
			expect("after additions", nil)
			expect("with a filter", func(id uint32) (bool, int) { return f.Node(id).Level > 0, 1 })
			f.remove(3400)
			expect("after removals", nil)
			f.add(1000)
			expect("after more additions", nil)
			f.remove(f.Len())
			if f.bytes != 0 || f.Edges() != 0 {
				t.Errorf("the empty graph has %d bytes and %d edges", f.bytes, f.Edges())
			}
		})
	}
}

func TestSuspendingChangesNothing(t *testing.T) {
	f := newFixture(vector.Space{Quantization: vector.Int8, Dim: 8}, 8, 1, 100)
	f.add(500)
	for _, exact := range []bool{false, true} {
		q := Query{Vector: f.vector(), Count: 20, Exact: exact}
		if got, want := f.results(q, 1), f.results(q, math.MaxInt); !slices.Equal(got, want) || !slices.IsSorted(got) {
			t.Errorf("got %v, want %v in ascending order", got, want)
		}
	}
}

func TestSmallGraphsStayConsistent(t *testing.T) {
	f := newFixture(vector.Space{Quantization: vector.Binary, Dim: 3}, MinM, 1, 100)
	for range 1000 {
		f.add(f.rand.IntN(30))
		f.check(t)
		f.remove(f.rand.IntN(f.Len() + 1))
		f.check(t)
	}
}

func TestMatchesAreOrderedByDistance(t *testing.T) {
	previous := Match(math.MinInt64)
	for i, d := range []float32{float32(math.Inf(-1)), -2, -1, -1e-45, 0, 1e-45, 1, float32(math.Inf(1))} {
		id := uint32(MaxNodes - 1 - i)
		m := match(id, d)
		if m <= previous || m.Distance() != d || m.ID() != id {
			t.Errorf("the distance %g gives %x, which follows %x", d, m, previous)
		}
		previous = m
	}
}

func BenchmarkGraph(b *testing.B) {
	f := newFixture(vector.Space{Quantization: vector.Int8, Dim: 128}, 16, 40, 1)
	f.add(4000)
	b.Run("search", func(b *testing.B) {
		for b.Loop() {
			f.results(Query{Vector: f.vector(), Count: 10, EF: 100}, math.MaxInt)
		}
	})
	b.Run("replace", func(b *testing.B) {
		for b.Loop() {
			f.remove(1)
			f.add(1)
		}
	})
}
