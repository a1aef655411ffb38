package call_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/work"
)

func search(h *calltest.Harness, arguments string) string {
	return h.Do(call.ParseSearch, "FT.SEARCH i "+arguments)
}

// randomIndex returns the same documents for any number of parts. They have many ties and missing fields.
func randomIndex(t testing.TB, parts, documents int) *calltest.Harness {
	h := calltest.New(t, parts, "i PAYLOAD_FIELD p SCHEMA t TEXT t AS sorted TAG SORTABLE n NUMERIC g GEO "+
		"v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2")
	r := rand.New(rand.NewPCG(1, 2))
	for i := range documents {
		fields := []string{
			"t", strings.Repeat("red ", r.IntN(3)) + strings.Repeat("sky ", r.IntN(3)) + "end",
			"n", fmt.Sprint(r.IntN(50)), "v", string(rune('A' + r.IntN(50))), "p", strings.Repeat("p", r.IntN(200)),
		}
		missing := 2 * r.IntN(len(fields)/2)
		h.AddHash(fmt.Sprint("k", i), slices.Delete(fields, missing, missing+2)...)
	}
	return h
}

func TestReplyDoesNotDependOnParts(t *testing.T) {
	one, three := randomIndex(t, 1, 1000), randomIndex(t, 3, 1000)
	for _, query := range []string{"*", "red|sky", "'red=>[KNN 300 @v $q]'"} {
		for _, order := range []string{"", "SORTBY n", "SORTBY t DESC", "SORTBY sorted"} {
			for _, options := range []string{
				"LIMIT 0 0", "LIMIT 3 4 WITHSCORES SCORER BM25STD.NORM RETURN 1 n",
				"LIMIT 20 700 WITHSCORES WITHPAYLOADS WITHSORTKEYS",
			} {
				arguments := query + " PARAMS 2 q a DIALECT 2 " + order + " " + options
				one.Resp3, three.Resp3 = !one.Resp3, !one.Resp3
				if got, want := search(three, arguments), search(one, arguments); got != want || got[0] == '-' {
					t.Errorf("%s:\n got %.300s\nwant %.300s", arguments, got, want)
				}
			}
		}
	}
}

func TestSortingByDocumentsEqualsSortingByColumn(t *testing.T) {
	h := randomIndex(t, 2, 1200)
	for _, options := range []string{"ASC", "DESC LIMIT 300 10", "DESC LIMIT 0 2000"} {
		const common = "* NOCONTENT WITHSORTKEYS SORTBY "
		if got, want := search(h, common+"t "+options), search(h, common+"sorted "+options); got != want {
			t.Errorf("%s:\n got %.300s\nwant %.300s", options, got, want)
		}
	}
}

func TestLargeResultsArePaged(t *testing.T) {
	const documents, size = 60, 100 << 10
	h, value := calltest.New(t, 2, "i SCHEMA t TAG NOINDEX"), strings.Repeat("x", size)
	var rows []string
	for i := range documents {
		key := fmt.Sprintf("k%02d", i)
		h.AddHash(key, "t", value)
		rows = append(rows, fmt.Sprintf("%s [t %s]", key, value))
	}
	for _, c := range []struct {
		options             string
		rows, rounds, loads int
	}{
		{"LIMIT 0 1", 1, 1, 2},
		{"LIMIT 0 10", 10, 2, 10},
		{"LIMIT 0 99", documents, 4, documents},
		{"LIMIT 0 99 SORTBY t", documents, 6, 2 * documents},
	} {
		got := search(h, "* "+c.options)
		if got != fmt.Sprintf("[%d %s]", documents, strings.Join(rows[:c.rows], " ")) {
			t.Errorf("%s: got %.100s", c.options, got)
		}
		if h.Rounds != c.rounds || h.Loads != c.loads || h.LargestResponse > call.PageBytes+size {
			t.Errorf("%s: %d rounds, %d loads, a response of %d bytes", c.options, h.Rounds, h.Loads, h.LargestResponse)
		}
	}
}

// countdown is a work.Supervisor that fails exactly once, after this many calls.
type countdown int

const errStopped reply.Error = "stopped"

func (c *countdown) Reserve(int) error { return c.Pause() }

func (c *countdown) Pause() error {
	*c--
	if *c == -1 {
		return errStopped
	}
	return nil
}

func TestEveryErrorOfTheBudgetEndsTheSearch(t *testing.T) {
	h := randomIndex(t, 2, 700)
	for _, arguments := range []string{"* SORTBY t", "* SORTBY n LIMIT 0 700"} {
		for calls, left := countdown(0), countdown(-1); left < 0; calls++ {
			left, h.Budget = calls, &work.Budget{Supervisor: &left}
			if got := search(h, arguments); (left < 0) != (got == "-stopped") {
				t.Fatalf("%s with an error after %d calls: got %.100s", arguments, calls, got)
			}
		}
	}
}

func TestPathsShareOneLimitForEachDocument(t *testing.T) {
	h := calltest.New(t, 1, "i ON JSON SCHEMA $.t TEXT")
	h.AddJSON("k", "["+strings.Repeat("1,", 50_000)+"1]")
	for paths, want := range map[int]string{1: "[1 k []]", 100: "-ERR the path needs too much work for this document"} {
		arguments := fmt.Sprint("* RETURN ", paths)
		for i := range paths {
			arguments += fmt.Sprint(" $..missing", i)
		}
		if got := search(h, arguments); got != want {
			t.Errorf("%d paths: got %.100s", paths, got)
		}
	}
}

func TestUnsupportedOptionsAreRefusedByName(t *testing.T) {
	h := randomIndex(t, 1, 0)
	for _, name := range []string{
		"LANGUAGE chinese", "EXPANDER custom",
	} {
		if got := search(h, "* "+name); got != "-ERR "+name+" is not supported" {
			t.Errorf("%s: got %s", name, got)
		}
	}
}

// FuzzSearch checks that any arguments lead to one well-formed reply, which does not depend on the number of parts.
func FuzzSearch(f *testing.F) {
	for _, seed := range []string{
		"red,WITHSCORES,WITHPAYLOADS,WITHSORTKEYS,SORTBY,t,DESC,LIMIT,1,3,RETURN,4,n,t,AS,u",
		"*=>[KNN 4 @v $q AS d],PARAMS,2,q,a,DIALECT,2,SORTBY,d,TIMEOUT,0,FILTER,n,(1,inf",
		"red sky,SLOP,1,INORDER,VERBATIM,INKEYS,2,k1,k2,INFIELDS,1,t,LANGUAGE,dutch,SCORER,HAMMING,PAYLOAD,p",
		"*,NOCONTENT,GEOFILTER,g,1,2,3,km,FORMAT,STRING",
	} {
		f.Add(seed, false)
	}
	one, three := randomIndex(f, 1, 20), randomIndex(f, 3, 20)
	f.Fuzz(func(t *testing.T, arguments string, resp3 bool) {
		args := bytes.Split([]byte("FT.SEARCH,i,"+arguments), []byte(","))
		one.Resp3, three.Resp3 = resp3, resp3
		want, err := one.Run(call.ParseSearch, args)
		if err != nil {
			if text, ok := err.(reply.Error); !ok || strings.ContainsAny(string(text), "\r\n") {
				t.Fatalf("%#v is not a valid reply", err)
			}
			return
		}
		got, err := three.Run(call.ParseSearch, args)
		if err != nil || !bytes.Equal(got, want) || len(reply.SkipValue(got)) > 0 {
			t.Fatalf("got %q (%v), want %q", got, err, want)
		}
	})
}

func BenchmarkSearch(b *testing.B) {
	h, args := randomIndex(b, 1, 1000), calltest.Split(b, "FT.SEARCH i '@n:[7 7]' LIMIT 0 10 DIALECT 2")
	for b.Loop() {
		if _, err := h.Run(call.ParseSearch, args); err != nil {
			b.Fatal(err)
		}
	}
}
