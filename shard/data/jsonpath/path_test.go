package jsonpath

import (
	"errors"
	"math"
	"testing"

	"github.com/troupedb/troupe/shard/data/jsondoc"
)

const sample = `{"min":2,"l":[{"n":1,"s":"ab"},{"n":2,"t":[0.5,3.5]},{"n":3,"s":"a\"b"}]}`

// find returns the text of the matches of a path in sample.
func find(t *testing.T, path string, work int) (string, error) {
	var document jsondoc.Builder
	if err := document.Parse([]byte(sample), jsondoc.Mixed); err != nil {
		t.Fatal(err)
	}
	var p Path
	if err := p.Parse([]byte(path)); err != nil {
		return "", err
	}
	matches, err := (&Matcher{Work: work}).Find(&p, jsondoc.Root(document.Buf))
	printer := jsondoc.Printer{Limit: math.MaxInt}
	printer.List(matches)
	return string(printer.Buf), err
}

// The cases in bench/conformance compare many more paths with RedisJSON.
var examples = map[string]string{
	"min":                               "[2]",
	"$..n":                              "[1,2,3]",
	"$.l[-1,-9,9,0].n":                  "[3,1,1]",
	"$.l[::99999999999999999999].n":     "[1]",
	"$.l[1].t[1:]":                      "[3.5]",
	"$.l[?(@.n>=$.min&&@.s||@.n==1)].n": "[1,3]",
	"$.l[?@.t[*]>3].n":                  "[2]",
	`$.l[?@.s=~"^a[^b]"].n`:             "[3]",
}

func TestMatches(t *testing.T) {
	for path, want := range examples {
		if got, err := find(t, path, 10_000); got != want || err != nil {
			t.Errorf("%s: got %s, %v; want %s", path, got, err, want)
		}
	}
}

// TestWorkLimit verifies that a lack of work never yields a partial result.
func TestWorkLimit(t *testing.T) {
	for path, want := range examples {
		for work := range 1000 {
			if got, err := find(t, path, work); got != want && !errors.Is(err, ErrTooComplex) {
				t.Fatalf("%s with %d units of work: got %s, %v", path, work, got, err)
			}
		}
	}
}

func FuzzPath(f *testing.F) {
	for path := range examples {
		f.Add(path)
	}
	f.Fuzz(func(t *testing.T, path string) { _, _ = find(t, path, 10_000) })
}
