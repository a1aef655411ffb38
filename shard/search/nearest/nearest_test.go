package nearest

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/data/vector"
	"github.com/troupedb/troupe/shard/search/work"
)

const (
	none      = math.MaxUint32
	dim       = 16
	size      = 3600 // so large that the graph is searched even for a third of the entries
	k, testEF = 10, 20
)

// fixture is a field of random vectors that are scattered around some centers.
type fixture struct {
	*Field
	t        *testing.T
	rand     *rand.Rand
	perEntry int
	offset   float64 // is added to every component
}

func newFixture(t *testing.T, metric vector.Metric) *fixture {
	c := Config{Format: vector.Format{Metric: metric, Dim: dim}, HNSW: true, M: 16, BuildEF: 50}
	return &fixture{Field: New(c), t: t, rand: rand.New(rand.NewPCG(1, 2)), perEntry: 1}
}

// vectors returns n vectors of one cluster. Their lengths vary, which makes the inner product hard to search.
func (f *fixture) vectors(n int) (vectors []byte) {
	cluster := f.rand.Uint64N(30)
	for range n {
		var blob []byte
		center, scale := rand.New(rand.NewPCG(cluster, 0)), 1+f.rand.Float64()
		for range dim {
			blob = f.config.Element.Append(blob, scale*(f.offset+center.NormFloat64()+f.rand.NormFloat64()/2))
		}
		vectors = f.config.Append(vectors, blob)
	}
	return vectors
}

func (f *fixture) set(entries ...uint32) {
	for _, entry := range entries {
		f.Remove(entry)
		f.Add(entry, f.vectors(f.perEntry), none)
	}
}

func (f *fixture) link(limit int) {
	for l := f.PlanLink(); l != nil && limit > 0; l, limit = f.PlanLink(), limit-1 {
		l.Apply()
	}
}

// every returns the multiples of step below end.
func every(step, end uint32) (entries []uint32) {
	for entry := uint32(0); entry < end; entry += step {
		entries = append(entries, entry)
	}
	return entries
}

func (f *fixture) search(candidates []uint32) Search {
	return Search{Field: f.Field, Vector: f.vectors(1), Candidates: roaring.BitmapOf(candidates...)}
}

// distances returns the sorted distances of a shortlist.
func (f *fixture) distances(s Search, shortlist *roaring.Bitmap) (distances []float64) {
	for _, entry := range shortlist.ToArray() {
		if !s.Candidates.Contains(entry) {
			f.t.Fatalf("entry %d is not a candidate", entry)
		}
		d, _ := f.Distance(entry, s.Vector, nil)
		distances = append(distances, d)
	}
	slices.Sort(distances)
	return distances
}

// recall returns the share of the n nearest candidates that are in a shortlist.
func (f *fixture) recall(s Search, shortlist *roaring.Bitmap, exact []float64, n int) float64 {
	found, _ := slices.BinarySearch(f.distances(s, shortlist), math.Nextafter(exact[n-1], math.Inf(1)))
	return float64(min(found, n)) / float64(n)
}

func (f *fixture) expectRecall(when string, candidates []uint32) {
	f.t.Helper()
	const queries, inRange = 40, 50
	var ofNearest, ofRange float64
	scans := 0
	for range queries {
		s := f.search(candidates)
		exact := f.distances(s, s.All())
		nearest, _ := s.Nearest(testEF)
		within, _ := s.Within(exact[inRange-1])
		ofNearest += f.recall(s, nearest, exact, k) / queries
		ofRange += f.recall(s, within, exact, inRange) / queries
		scans += int(nearest.GetCardinality()) / len(exact)
	}
	f.t.Logf("%s: recall %.3f, in a range %.3f, %d exact searches", when, ofNearest, ofRange, scans)
	if min(ofNearest, ofRange) < 0.95 || scans > queries/10 {
		f.t.Errorf("%s, the recall is too low or the graph is not used", when)
	}
}

func TestRecall(t *testing.T) {
	metrics := map[string]vector.Metric{"L2": vector.L2, "IP": vector.InnerProduct, "cosine": vector.Cosine}
	for name, metric := range metrics {
		t.Run(name, func(t *testing.T) {
			f, all := newFixture(t, metric), every(1, size)
			f.set(all...)
			f.link(size / 2)
			f.expectRecall("with half of the vectors linked", all)
			f.link(size)
			f.expectRecall("with all vectors linked", all)
			for _, entry := range all {
				f.set(entry)
				f.link(2)
			}
			f.expectRecall("after every vector has been replaced", all)
			f.expectRecall("with a half hidden", every(2, size))
			f.expectRecall("with two thirds hidden", every(3, size))
			for _, entry := range all[size/3:] {
				f.Remove(entry)
			}
			f.expectRecall("with two thirds removed", all)
			f.link(size)
			f.expectRecall("after their nodes have been dropped", all)
			f.check()
		})
	}
}

func TestRecallWithSeveralVectors(t *testing.T) {
	f, all := newFixture(t, vector.L2), every(1, 600)
	f.perEntry = 5
	f.set(all...)
	f.link(math.MaxInt)
	f.expectRecall("with five vectors for each entry", all)
}

func TestRecallWhenLongVectorsDominate(t *testing.T) {
	f, all := newFixture(t, vector.InnerProduct), every(1, 2000)
	f.offset = 3
	f.set(all...)
	f.link(math.MaxInt)
	f.expectRecall("with vectors that all point in a similar direction", all)
}

func TestRecallAmongDuplicates(t *testing.T) {
	f, all := newFixture(t, vector.Cosine), every(1, 2000)
	f.set(all...)
	for _, entry := range every(2, 2000)[5:] {
		f.Remove(entry)
		f.Add(entry, f.Vectors(entry%10), none)
	}
	f.link(math.MaxInt)
	f.expectRecall("with 200 copies each of five vectors", all)
}

// onPause is a work.Supervisor.
type onPause func() error

func (f onPause) Pause() error    { return f() }
func (onPause) Reserve(int) error { return nil }

// pausingBudget returns a budget that pauses at the first opportunity.
func pausingBudget(pause onPause) *work.Budget {
	b := &work.Budget{Supervisor: pause}
	_ = b.Spend(work.Slice - 1)
	return b
}

func TestSearchSurvivesChanges(t *testing.T) {
	const ef, rounds, end = 60, 6, 5000
	f, candidates := newFixture(t, vector.L2), every(2, end)
	f.set(every(1, end)...)
	f.link(end)
	for round := range uint32(rounds) {
		f.set(candidates[:100]...)
		s, pauses := f.search(candidates), 0
		s.Vector = f.Vectors(candidates[round]) // This entry is linked during the pause.
		s.Budget = pausingBudget(func() error {
			pauses++
			for range 300 {
				f.set(1 + 2*f.rand.Uint32N(end*2/3))
			}
			f.link(math.MaxInt)
			return nil
		})
		shortlist, _ := s.Nearest(ef)
		if recall := f.recall(s, shortlist, f.distances(s, s.All()), k); recall < 1 || pauses == 0 {
			t.Errorf("the recall is %.1f after %d pauses", recall, pauses)
		}
	}
	s := f.search(candidates)
	s.Budget = pausingBudget(func() error { return errors.ErrUnsupported })
	if _, err := s.Within(1); err != errors.ErrUnsupported {
		t.Errorf("got %v, want the error of the pause", err)
	}
}

func TestUnchangedVectorsKeepTheirNodes(t *testing.T) {
	f := newFixture(t, vector.L2)
	f.set(0, 1)
	f.link(2)
	f.Add(2, slices.Clone(f.Vectors(0)), 0)
	f.Remove(0)
	if f.PlanLink() != nil {
		t.Error("the graph has to change")
	}
	f.Remove(1)
	f.Remove(2)
	if f.graph.Len() != 0 || f.MemBytes() != 0 {
		t.Errorf("the empty field has %d nodes and %d bytes", f.graph.Len(), f.MemBytes())
	}
}

func TestRandomChanges(t *testing.T) {
	for _, entries := range []uint32{3, 60} {
		f := newFixture(t, vector.InnerProduct)
		var delayed *Link
		for range 4000 {
			switch entry, other := f.rand.Uint32N(entries), f.rand.Uint32N(entries); f.rand.IntN(4) {
			case 0:
				f.perEntry = f.rand.IntN(4)
				f.set(entry)
			case 1:
				f.Remove(entry)
				f.Add(entry, f.Vectors(other), other)
			case 2:
				f.link(3)
			default:
				if delayed != nil {
					delayed.Apply()
				}
				delayed = f.PlanLink()
			}
			f.check()
		}
	}
}

// check verifies the invariants of Field, and that no edge leads to a missing node.
func (f *fixture) check() {
	g, live := f.graph, 0
	for i, v := range f.values {
		if f.present.ContainsInt(i) != (v != nil && slices.Contains(v.entries, uint32(i))) ||
			f.unlinked.ContainsInt(i) != (v != nil && f.nextToLink(v) != nil) {
			f.t.Fatalf("the bitmaps are wrong for entry %d with %+v", i, v)
		}
	}
	for i, v := range g.values {
		switch id := uint32(i); {
		case v == nil:
			if g.Node(id).Vector != nil || g.Layers(id) > 0 || g.Entry() == id {
				f.t.Fatalf("the free ID %d is in use", id)
			}
		case !slices.Contains(v.nodes, id) || slices.Contains(g.removed, v) != (len(v.entries) == 0):
			f.t.Fatalf("node %d belongs to %+v", id, v)
		case len(v.entries) > 0:
			live++
		}
	}
	if live != g.live {
		f.t.Fatalf("%d nodes are live, but %d are counted", live, g.live)
	}
}
