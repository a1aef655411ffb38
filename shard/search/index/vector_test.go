package index

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
)

// pointIndex is an index of points on a line. The document i has the points i and 1000+i, and the number i modulo 10.
type pointIndex struct {
	*Index
	t    *testing.T
	view View
}

func newPointIndex(t *testing.T, algorithm string) *pointIndex {
	def, err := schema.Parse(bytes.Fields([]byte("idx ON JSON SCHEMA $.n AS n NUMERIC $.v[*] AS v VECTOR " +
		algorithm + " 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2")))
	if err != nil {
		t.Fatal(err)
	}
	l := &pointIndex{New(def), t, View{Entries: roaring.New(), Now: 10}}
	for i := range 600 {
		l.add(l.record(fmt.Sprint(i), fmt.Sprintf(`{"n":%d,"v":[[%d],[%d]]}`, i%10, 1000+i, i)))
	}
	return l
}

func (l *pointIndex) record(key, text string) *Record {
	doc, err := document.ParseJSON(text)
	if err != nil {
		l.t.Fatal(err)
	}
	r, err := Analyze(l.def, key, doc)
	if err != nil {
		l.t.Fatal(err)
	}
	return r
}

func (l *pointIndex) add(r *Record) { l.view.Entries.Add(l.Add(r, None)) }

func (l *pointIndex) link() {
	for link := l.PlanLink(); link != nil; link = l.PlanLink() {
		l.ApplyLink(link)
	}
}

// expect runs a query in which $p is the point 100, and compares the total and the nearest hits.
func (l *pointIndex) expect(text, want string) {
	params := map[string][]byte{"p": l.def.Field("v").Vector.Element.Append(nil, 100)}
	q, err := query.Parse(l.def, text, query.Options{Dialect: 2, Params: params})
	if err != nil {
		l.t.Fatal(err)
	}
	result, err := l.Match(&Request{Query: q, Order: Order{By: ByDistance}, Limit: 3}, l.view, Statistics{}, nil)
	words := []string{fmt.Sprint(result.Total)}
	for _, hit := range result.Hits {
		words = append(words, fmt.Sprint(hit.Key, hit.Distances))
	}
	if got := strings.Join(words, " "); got != want || err != nil {
		l.t.Errorf("%s: got %s (error %v), want %s", text, got, err, want)
	}
}

func TestVectorQueries(t *testing.T) {
	const yield = "=>{$YIELD_DISTANCE_AS: d}"
	for _, algorithm := range []string{"FLAT", "HNSW"} {
		l := newPointIndex(t, algorithm)
		l.add(l.record("none", `{"n":20}`))
		l.Add(l.record("hidden", `{"v":[[100]]}`), None)
		expired := l.record("expired", `{"v":[[100]]}`)
		expired.extras = &extras{fieldExpiries: map[int]int64{1: l.view.Now}}
		l.add(expired)
		for range 2 {
			l.expect("*=>[KNN 2 @v $p]", "2 100[0] 101[1]")
			l.expect("*=>[KNN 0 @v $p]", "0")
			l.expect("*=>[KNN 9223372036854775807 @v $p]", "600 100[0] 101[1] 99[1]")
			l.expect("@n:[2 20]=>[KNN 5 @v $p]", "5 99[1] 102[4] 98[4]")
			l.expect("@n:[3 3]=>[KNN 2 @v $p HYBRID_POLICY ADHOC_BF]", "2 103[9] 93[49]")
			l.expect("@v:[VECTOR_RANGE 25 $p]"+yield, "11 100[0] 101[1] 99[1]")
			l.expect("@v:[VECTOR_RANGE 1e30 $p]"+yield, "600 100[0] 101[1] 99[1]")
			l.expect("@v:[VECTOR_RANGE 0 $p]"+yield+" | @n:[20 20]", "2 100[0] none[NaN]")
			l.expect("(-@v:[VECTOR_RANGE 4 $p])=>[KNN 2 @v $p]", "2 103[9] 97[9]")
			l.expect("(@v:[VECTOR_RANGE 1 $p]"+yield+" @n:[1 9])=>[KNN 9 @v $p]", "2 101[1 1] 99[1 1]")
			l.link()
		}
	}
}

func TestVectorUpdates(t *testing.T) {
	l := newPointIndex(t, "HNSW")
	l.link()
	same, moved := l.record("0", `{"n":0,"v":[[1000],[0]]}`), l.record("0", `{"n":0,"v":[[1000],[1]]}`)
	if !l.Equal(0, same) || l.Equal(0, moved) {
		t.Error("Equal does not compare the vectors")
	}
	l.view.Entries.AddMany([]ID{l.Add(same, 0), l.Add(moved, 0)})
	if n := l.Size().Unlinked; n != 1 {
		t.Errorf("%d entries are unlinked, want only the one whose vector has changed", n)
	}
	for _, id := range l.view.Entries.ToArray() {
		l.Remove(id)
	}
	if l.Size() != (Size{}) || l.PlanLink() != nil {
		t.Errorf("the empty index has the size %+v, or work to do", l.Size())
	}
}
