package index

import (
	"reflect"
	"slices"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/search/document"
	"github.com/troupedb/troupe/shard/search/query"
)

func TestEqual(t *testing.T) {
	x := newTestIndex(t, "SCORE_FIELD score LANGUAGE_FIELD language PAYLOAD_FIELD payload "+
		"SCHEMA a TEXT b TEXT tag TAG n NUMERIC m NUMERIC s TEXT SORTABLE UNF")
	hash := document.NewHash
	expiring := hash()
	expiring.Expiry = 1
	classes := [][]document.Document{
		{hash(), hash("other", "1"), hash("a", "the")},
		{expiring},
		{hash("a", "cats running"), hash("a", "Cats, running!")},
		{hash("a", "cats running", "language", "russian")},
		{hash("a", "running cats")},
		{hash("b", "running cats")},
		{hash("tag", "x,y"), hash("tag", "Y, x, y")},
		{hash("n", "1"), hash("n", "1.0")},
		{hash("m", "1")},
		{hash("s", "x")},
		{hash("s", "X")},
		{hash("score", "0.5")},
		{hash("payload", "x")},
	}
	for i := range classes {
		id := x.insert(x.analyze("key", classes[i][0]))
		for j, class := range classes {
			for k, doc := range class {
				if got := x.Equal(id, x.analyze("key", doc)); got != (i == j) {
					t.Errorf("class %d, and document %d of class %d: got %t", i, k, j, got)
				}
			}
		}
	}
}

func collidingWords() (a, b string) {
	seen := map[uint32]string{}
	for n := uint64(1); a == ""; n++ {
		b = "x" + strconv.FormatUint(n*0x9e3779b97f4a7c15, 36)
		hash := hashTerm(words.key(b))
		a, seen[hash] = seen[hash], b
	}
	return a, b
}

func TestTermsWithTheSameHash(t *testing.T) {
	x := newTestIndex(t, "SCHEMA text TEXT NOSTEM")
	expect := func(word string, want int) {
		t.Helper()
		if got := x.mustRun(x.request(word)).Total; got != want {
			t.Errorf("%s has %d matches, want %d", word, got, want)
		}
	}
	a, b := collidingWords()
	first := x.insert(x.analyze("a", document.NewHash("text", a)))
	expect(b, 0)
	x.insert(x.analyze("b", document.NewHash("text", b)))
	expect(a, 1)
	x.Remove(first)
	expect(a, 0)
	expect(b, 1)
}

func TestExpansionsSurviveTheReuseOfATerm(t *testing.T) {
	x := newTestIndex(t, "SCHEMA text TEXT NOSTEM")
	x.insert(x.analyze("visible", document.NewHash("text", "help hello")))
	hidden := x.Add(x.analyze("hidden", document.NewHash("text", "helm")), None)
	req, view := x.request("*el*"), x.view
	view.Expansions = &Expansions{}
	stats, _ := x.Statistics(req, view, nil)
	x.Remove(hidden)
	x.Add(x.analyze("later", document.NewHash("text", "other")), None)
	got, err := x.Match(req, view, stats, nil)
	if want := x.mustRun(req); err != nil || len(view.Expansions.terms) != 1 || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, %v, want %+v", got, err, want)
	}
}

func TestTermMatcher(t *testing.T) {
	x := newTestIndex(t, "SCHEMA text TEXT tag TAG")
	id := x.insert(x.analyze("key", document.NewHash("text", "help hello cats", "tag", "red")))
	got, err := x.TermMatcher(x.request("cat | dog | he* | @tag:{red | blue}"), nil).Terms(id)
	if want := []string{"+cat", "hello", "help", "red"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}

// FuzzMatch checks that for any query and document, the candidates agree with the evaluation of the entry.
func FuzzMatch(f *testing.F) {
	f.Add(`"red cats" -%dog% | @tag:{r* | w'?e\*'} ~@n:[1 (2]`, "Red cats", true)
	f.Add(`(*ed ca*)=>{$slop:1;$inorder:true} @g:[1 89 20000 km] -ismissing(@t)`, "red\\ \xff,cats", true)
	f.Add(`@t|x:running -"a b" @n:[-inf +inf]`, "runs", false)
	f.Fuzz(func(t *testing.T, text, value string, isDialect2 bool) {
		x := newTestIndex(t, "SCHEMA t TEXT INDEXEMPTY INDEXMISSING SORTABLE tag TAG n NUMERIC g GEO")
		options := query.Options{Dialect: 1, Params: map[string][]byte{"p": []byte(value)}}
		if isDialect2 {
			options.Dialect = 2
		}
		q, err := query.Parse(x.def, text, options)
		r, documentErr := Analyze(x.def, "key", document.NewHash("t", value, "tag", value, "n", "1", "g", "1,1"))
		if err != nil || documentErr != nil {
			return
		}
		id, req := x.insert(r), &Request{Query: q}
		s := x.newSearch(req, x.view, scoring{scorer: Unscored}, nil)
		if got, want := x.mustRun(req).Total == 1, s.root.evaluate(s, x.entries.at(id), false).matches; got != want {
			t.Errorf("got %t, want %t", got, want)
		}
	})
}
