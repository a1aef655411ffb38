package index

import (
	"bytes"
	"testing"

	"github.com/RoaringBitmap/roaring/v2"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/query"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

// testIndex is an index with a view.
type testIndex struct {
	*Index
	t    testing.TB
	view View
}

// newTestIndex takes the arguments of FT.CREATE that follow the name.
func newTestIndex(t testing.TB, definition string) *testIndex {
	t.Helper()
	def, err := schema.Parse(bytes.Fields([]byte("index " + definition)))
	if err != nil {
		t.Fatal(err)
	}
	return &testIndex{Index: New(def), t: t, view: View{Entries: roaring.New()}}
}

func (x *testIndex) analyze(key string, doc document.Document) *Record {
	r, err := Analyze(x.def, key, doc)
	if err != nil {
		x.t.Fatal(err)
	}
	return r
}

// insert adds an entry to the index and to the view.
func (x *testIndex) insert(r *Record) ID {
	id := x.Add(r, None)
	x.view.Entries.Add(id)
	x.view.Length += x.Length(id)
	return id
}

func (x *testIndex) request(text string) *Request {
	q, err := query.Parse(x.def, text, query.Options{Dialect: 2})
	if err != nil {
		x.t.Fatalf("%.200s: %v", text, err)
	}
	return &Request{Query: q, Limit: All}
}

func (x *testIndex) run(req *Request, budget *work.Budget) (Result, error) {
	stats, err := x.Statistics(req, x.view, budget)
	if err != nil {
		return Result{}, err
	}
	return x.Match(req, x.view, stats, budget)
}

func (x *testIndex) mustRun(req *Request) Result {
	result, err := x.run(req, nil)
	if err != nil {
		x.t.Fatal(err)
	}
	return result
}
