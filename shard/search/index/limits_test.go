package index

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/work"
)

// numbered repeats a format with the numbers below n.
func numbered(format string, n int) string {
	var b strings.Builder
	for i := range n {
		fmt.Fprintf(&b, format, i)
	}
	return b.String()
}

func TestLargeDocumentsAreRefused(t *testing.T) {
	x := newTestIndex(t, "PAYLOAD_FIELD p SCHEMA a TEXT NOSTEM b TEXT tags TAG INDEXEMPTY")
	half := strings.Repeat("x", MaxTextBytes/2+1)
	for name, fields := range map[string][]string{
		"bytes":          {"a", half, "b", half},
		"payload":        {"a", half, "p", half},
		"words":          {"a", strings.Repeat("x ", MaxTokens+1)},
		"distinct words": {"a", numbered("%d ", MaxValues+1)},
		"tags":           {"tags", strings.Repeat(",", MaxValues)},
	} {
		_, err := Analyze(x.def, "key", document.NewHash(fields...))
		if err == nil || err.Error() != errTooLarge.Error() {
			t.Errorf("too many %s: got %v", name, err)
		}
	}
}

func TestFieldsShareALimitOnWork(t *testing.T) {
	nulls, err := document.ParseJSON("[" + strings.Repeat("null,", 100_000) + "null]")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		keyType, path string
		doc           document.Document
	}{
		{"HASH", "n", document.NewHash("n", strings.Repeat("0", 100_000))},
		{"JSON", "$", nulls},
		{"JSON", "$..none", nulls},
	} {
		x := newTestIndex(t, "ON "+c.keyType+" SCHEMA "+numbered(c.path+" AS f%d NUMERIC ", 1000))
		if _, err := Analyze(x.def, "key", c.doc); err == nil || !strings.Contains(err.Error(), "too much work") {
			t.Errorf("%s: got %v", c.path, err)
		}
	}
}

// allowance is a supervisor that allows some pauses and some memory.
type allowance struct{ pauses, bytes int }

var errNoTime, errNoMemory = errors.New("no time"), errors.New("no memory")

func (a *allowance) Pause() error {
	a.pauses--
	if a.pauses < 0 {
		return errNoTime
	}
	return nil
}

func (a *allowance) Reserve(bytes int) error {
	a.bytes -= bytes
	if a.bytes < 0 {
		return errNoMemory
	}
	return nil
}

func TestExpensiveQueriesEndWithTheirBudget(t *testing.T) {
	x := newTestIndex(t, "SCHEMA text TEXT tag TAG n NUMERIC place GEO")
	x.insert(x.analyze("repetitive", document.NewHash("text", strings.Repeat("x ", 100_000))))
	x.insert(x.analyze("long", document.NewHash("tag", strings.Repeat("x", 1<<20))))
	for i := range 3000 {
		n := fmt.Sprint(i)
		x.insert(x.analyze(n, document.NewHash("text", "all word"+n, "n", n, "place", "1,1")))
	}
	for text, want := range map[string]error{
		`"` + strings.Repeat("x ", 1000) + `"`:            errNoMemory,
		strings.Repeat("wo* ", 1000):                      errNoMemory,
		strings.Repeat("x ", 1000):                        errNoTime,
		strings.Repeat("*zz* ", 1000):                     errNoTime,
		strings.Repeat("%%%wordzzzz%%% ", 1000):           errNoTime,
		strings.Repeat("~none ", 1000):                    errNoTime,
		strings.Repeat("@n:[0 2000] ", 1000):              errNoTime,
		strings.Repeat("@place:[1 1 1 km] ", 300):         errNoTime,
		"@tag:{w'*" + strings.Repeat("?", 1<<19) + "y*'}": errNoTime,
	} {
		_, err := x.run(x.request(text), &work.Budget{Supervisor: &allowance{pauses: 200, bytes: 1 << 20}})
		if err != want {
			t.Errorf("%.40s: got %v, want %v", text, err, want)
		}
	}
}

// TestErrorAtAnyPoint checks that a query never returns a partial result.
func TestErrorAtAnyPoint(t *testing.T) {
	x := newTestIndex(t, "SCHEMA text TEXT n NUMERIC")
	for i := range 5 {
		x.insert(x.analyze(fmt.Sprint(i), document.NewHash("text", "red cats run", "n", fmt.Sprint(i))))
	}
	req := x.request(`("red cats" ru*)=>{$slop:1} -@n:[1 1] | %dog%`)
	req.Scorer, req.Limit = TFIDF, 2
	want := fmt.Sprint(x.mustRun(req))
	for n := range work.Slice {
		for _, a := range []*allowance{{pauses: 0, bytes: 1 << 20}, {pauses: 10, bytes: n}} {
			budget := &work.Budget{Supervisor: a}
			_ = budget.Spend(n)
			result, err := x.run(req, budget)
			if (err != nil) != (a.pauses < 0 || a.bytes < 0) || err == nil && fmt.Sprint(result) != want {
				t.Fatalf("with %+v left: got %v, %v", a, result, err)
			}
		}
	}
}

func TestStatisticsAreLimited(t *testing.T) {
	x := newTestIndex(t, "SCHEMA tag TAG")
	x.insert(x.analyze("key", document.NewHash("tag", numbered("%01024d,", MaxStatisticsBytes/1024))))
	req := x.request("@tag:{00*}")
	if _, err := x.run(req, nil); err != errTooManyTerms {
		t.Errorf("got %v", err)
	}
	req.Scorer = DisMax
	if result := x.mustRun(req); result.Total != 1 {
		t.Errorf("without statistics: got %v", result)
	}
}
