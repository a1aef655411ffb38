package index

import (
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/document"
)

func liveHeapBytes() int {
	var stats runtime.MemStats
	runtime.GC()
	runtime.ReadMemStats(&stats)
	return int(stats.HeapAlloc)
}

// measure fills an index, and returns the bytes for a document on the heap, by Record.MemBytes and by Size.
func (x *testIndex) measure(documents int, doc func(i int) document.Document) (heap, records, size float64) {
	before, n := liveHeapBytes(), float64(documents)
	for i := range documents {
		r := x.analyze(fmt.Sprintf("doc:%09d", i), doc(i))
		x.insert(r)
		records += float64(r.MemBytes())
	}
	heap = float64(liveHeapBytes() - before)
	s := x.Size()
	return heap / n, records / n, float64(s.Bytes()) / n
}

func TestMemoryEstimates(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	vocabulary := rand.NewZipf(random, 1.1, 2, 10_000)
	prose := func() (s string) {
		for range 20 {
			s += fmt.Sprint(" word", vocabulary.Uint64())
		}
		return s
	}
	unique := func() string { return fmt.Sprint(random.Uint32()) }
	for _, c := range []struct {
		field  string
		value  func() string
		expiry int64
	}{
		{"TEXT", prose, 0},
		{"TEXT SORTABLE", prose, 0},
		{"TAG", unique, 0},
		{"TAG", func() string { return fmt.Sprint(random.IntN(10)) }, 0},
		{"TAG", func() string { return strings.Repeat(unique(), 50) }, 0},
		{"NUMERIC", unique, 0},
		{"NUMERIC", unique, 1},
		{"GEOSHAPE", func() string { return "POINT(" + unique() + " 1)" }, 0},
		{"GEOSHAPE FLAT", func() string { return "POLYGON((0 0,1 0,2 0,3 0,4 0,5 0,6 0,7 0,1 " + unique() + "))" }, 0},
	} {
		heap, records, size := newTestIndex(t, "SCHEMA f "+c.field).measure(5000, func(int) document.Document {
			doc := document.NewHash("f", c.value())
			doc.Expiry = c.expiry
			return doc
		})
		t.Logf("%s: %.0f bytes on the heap, %.0f by records, %.0f by size", c.field, heap, records, size)
		if records < 0.7*heap || records > 1.5*heap || size < 0.85*heap || size > 1.15*heap {
			t.Errorf("the estimates for %s are too far from the heap", c.field)
		}
	}
}
