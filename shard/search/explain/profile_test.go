package explain_test

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/explain"
	"github.com/troupedb/troupe/shard/search/pipeline"
	"github.com/troupedb/troupe/shard/search/schema"
	"github.com/troupedb/troupe/shard/search/work"
)

type unlimited struct{}

func (unlimited) Pause() error      { return nil }
func (unlimited) Reserve(int) error { return nil }

func newIndex(t testing.TB, parts int) *calltest.Harness {
	h := calltest.New(t, parts, "i SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE UINT8 DIM 1 DISTANCE_METRIC L2")
	h.Budget = &work.Budget{Supervisor: unlimited{}}
	for i, text := range []string{"red fox", "red foxes run far from home", "fog", "home of the red fox"} {
		h.AddHash(fmt.Sprint("k", i), "t", text, "g", fmt.Sprint("g", i%2), "n", fmt.Sprint(i), "v", fmt.Sprint(i))
	}
	return h
}

var boilerplate = regexp.MustCompile(`((Total profile|Parsing|Pipeline creation) time|Time) \d+ |Warning .None. |` +
	`(Type|Term|Query type|Child iterators?|Number of reading operations|Results processed) |` +
	`(Iterators profile|Result processors profile|Estimated number of matches) `)

func TestProfileCountsClausesAndStages(t *testing.T) {
	for command, want := range map[string]string{
		"SEARCH QUERY 'fox -@g:{g0} @n:[0 9]' DIALECT 2 LIMIT 0 1": "[Shards [[[INTERSECT 2 [" +
			"[UNION UNION 3 [[TEXT +fox 1] [TEXT fox 2]]] [NOT 2 [TAG g0 1 2]] [NUMERIC Field n 3]]] " +
			"[[Index 2] [Scorer 2] [Sorter 1] [Loader 1]]]] Coordinator [[[Network 1] [Sorter 1]]]]]",
		"SEARCH LIMITED QUERY fo*|none LIMIT 0 0": "[UNION UNION 4 [" +
			"[UNION PREFIX - fo 4 The number of iterators in the union is 3] [EMPTY 0]]] [[Index 4]]",
		"SEARCH QUERY * SORTBY t LIMIT 0 3": "[[Index 4] [Sort Key Loader 4] [Sorter 3] [Loader 3]]",
		"AGGREGATE QUERY * LOAD 1 n FILTER @n>0 GROUPBY 1 @g APPLY 1 AS x SORTBY 1 @g MAX 1": "[WILDCARD 4] " +
			"[[Index 4] [Loader 4] [Filter 3] [Grouper 2]]]] " +
			"Coordinator [[[Network 1] [Merger 2] [Grouper 2] [Projector 2] [Sorter 1]]]",
		"HYBRID QUERY SEARCH fog VSIM @v $p KNN 2 K 2 PARAMS 2 p 0": "execution_time 0 [Shards [[" +
			"SEARCH [[TEXT fog 1 1] [[Index 1] [Scorer 1] [Sorter 1] [Loader 3]]] " +
			"VSIM [[VECTOR 2 [WILDCARD 4]] [[Index 2] [Sorter 2]]]]] " +
			"Coordinator [[[Network 1] [Hybrid Merger 3] [Pager/Limiter 3]]]]]",
		"HYBRID QUERY SEARCH": "-SEARCH argument is required",
		"INFO QUERY *":        "-No `SEARCH`, `AGGREGATE`, or `HYBRID` provided",
		"SEARCH QUERY " + strings.Repeat("x|", 2000) + "x": "The number of iterators in the union is 2001",
	} {
		got := boilerplate.ReplaceAllString(newIndex(t, 1).Do(explain.ParseProfile, "FT.PROFILE i "+command), "")
		if !strings.Contains(got, want) {
			t.Errorf("%.99s:\ngot  %s\nwant %s", command, got, want)
		}
	}
}

func TestProfileHasTheReplyOfItsQuery(t *testing.T) {
	h := newIndex(t, 3)
	h.Resp3 = true
	for _, c := range []struct {
		name, args string
		parse      call.Parser
	}{
		{"SEARCH", "'red home run' WITHSCORES SCORER TFIDF", call.ParseSearch},
		{"SEARCH", "'~fo* -fog' WITHSCORES SORTBY n DESC", call.ParseSearch},
		{"AGGREGATE", "fo* ADDSCORES APPLY matched_terms() AS terms", pipeline.ParseAggregate},
	} {
		want := "{Results " + h.Do(c.parse, "FT."+c.name+" i "+c.args) + " Profile {Shards [{Shard ID"
		got := h.Do(explain.ParseProfile, "FT.PROFILE i "+c.name+" QUERY "+c.args)
		if !strings.HasPrefix(got, want) || strings.Count(got, "Shard ID") != 3 || h.Budget.Profile() != nil {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

func TestProfileWithoutTimes(t *testing.T) {
	got := newIndex(t, 2).Do(func(def *schema.Index, args [][]byte, env call.Env) (call.Call, error) {
		env.Settings = new(call.DefaultSettings)
		env.Settings.ProfileClock = false
		return explain.ParseProfile(def, args, env)
	}, "FT.PROFILE i SEARCH QUERY fox")
	if strings.Contains(strings.ToLower(got), "time") || !strings.Contains(got, "[Type Sorter Results processed 3]") {
		t.Errorf("got %s", got)
	}
}
