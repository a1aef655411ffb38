package explain_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/explain"
)

func TestExplanationIsLimited(t *testing.T) {
	field := strings.Repeat("f", 10_000)
	h := calltest.New(t, 2, "i SCHEMA "+field+" TEXT")
	got := h.Do(explain.Parse, "FT.EXPLAIN i @"+field+":("+strings.Repeat("x|", 10_000)+"x)")
	if !strings.Contains(got, "would exceed 4 MiB") {
		t.Errorf("got %.100s", got)
	}
}

func TestNormalizedScoreIsExplainedWithTheHighestOfAllNodes(t *testing.T) {
	const command = "FT.SEARCH i fo* WITHSCORES EXPLAINSCORE SCORER BM25STD.NORM"
	one, three := newIndex(t, 1).Do(call.ParseSearch, command), newIndex(t, 3).Do(call.ParseSearch, command)
	if one != three || !strings.HasPrefix(one, "[4 k2 [1 [Final BM25STD.NORM: 1.00 = Original Score: 1.66 / Max") {
		t.Errorf("got %s\nand %s", one, three)
	}
}

func FuzzEachValidQueryCanBeDescribed(f *testing.F) {
	f.Add(`(fo* ~"red fox" -x | %hume% @g:{g0|g1*} @n:[(0 9])=>[KNN 2 @v $p]`)
	f.Add("@t:(red|a\\\nb)=>{$weight:2} @v:[VECTOR_RANGE 9 $p]")
	h := newIndex(f, 2)
	f.Fuzz(func(t *testing.T, query string) {
		run := func(parse call.Parser, command, options string) bool {
			args := append(calltest.Split(t, command), []byte(query))
			out, err := h.Run(parse, append(args, calltest.Split(t, "DIALECT 2 PARAMS 2 p 0 "+options)...))
			return err == nil && len(reply.SkipValue(out)) == 0
		}
		isValid := run(call.ParseSearch, "FT.SEARCH i", "")
		isExplained := run(explain.ParseCLI, "FT.EXPLAINCLI i", "")
		isProfiled := run(explain.ParseProfile, "FT.PROFILE i SEARCH QUERY", "WITHSCORES EXPLAINSCORE HIGHLIGHT")
		if isExplained != isValid || isProfiled != isValid {
			t.Errorf("valid: %t, explained: %t, profiled: %t", isValid, isExplained, isProfiled)
		}
	})
}
