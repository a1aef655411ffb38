package pipeline

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
	"github.com/troupedb/troupe/shard/search/work"
)

const definition = "i SCHEMA t TEXT SORTABLE g TAG n NUMERIC SORTABLE"

func fruits(t testing.TB, parts int) *calltest.Harness {
	h := calltest.New(t, parts, definition)
	h.AddHash("e", "t", "Plum")
	h.AddHash("d", "t", "Red cherry", "g", "y", "n", "2")
	h.AddHash("a", "t", "Red apple", "g", "x", "n", "3", "list", "p,q")
	h.AddHash("c", "t", "Fig", "g", "x", "n", "10")
	h.AddHash("b", "t", "Pear", "g", "y", "n", "2.0", "list", "q")
	return h
}

// generated returns an index whose documents have a field "pad" of the given size.
func generated(t testing.TB, parts, documents, padding int) *calltest.Harness {
	h := calltest.New(t, parts, definition)
	for i := range documents {
		h.AddHash(fmt.Sprint("doc:", i), "g", fmt.Sprint("g", i%45), "n", fmt.Sprint(float64(i*7919%1000)/7),
			"pad", strings.Repeat("x", padding))
	}
	return h
}

func aggregate(h *calltest.Harness, args string) string {
	return h.Do(ParseAggregate, "FT.AGGREGATE i "+args)
}

var examples = []struct{ args, want string }{
	{"red", "[2 [] []]"},
	{`'"apple red"|fig' LOAD 1 n`, "[1 [n 10]]"},
	{"* LIMIT 0 0", "[5]"},
	{"* LOAD 4 __key t AS title LIMIT 1 2", "[5 [__key b title Pear] [__key c title Fig]]"},
	{"pear LOAD * APPLY @n+1 AS m", "[1 [n 2 m 3 t Pear g y list q]]"},
	{"pear APPLY @t AS folded LOAD 1 t", "[1 [t Pear folded pear]]"},
	{"* APPLY @n*2 AS n LIMIT 0 1", "[5 [n 6]]"},
	{"* FILTER exists(@n) FILTER @n<5 LIMIT 0 1", "[3 [n 3]]"},
	{"* SORTBY 2 @n DESC LOAD 1 __key", "[5 [n 10 __key c] [n 3 __key a] [n 2 __key b] [n 2 __key d] [__key e]]"},
	{"* SORTBY 3 @g DESC @t LIMIT 1 2", "[5 [g y t red cherry] [g x t fig]]"},
	{"* SORTBY 1 @n MAX 3 GROUPBY 1 @g", "[2 [g x] [g y]]"},
	{"* GROUPBY 1 @g REDUCE SUM 1 @n AS s", "[3 [g nil s nan] [g x s 13] [g y s 4]]"},
	{"* GROUPBY 0 REDUCE MIN 1 n AS a REDUCE MAX 1 n AS b REDUCE AVG 1 n AS c", "[1 [a 2 b 10 c 4.25]]"},
	{"* GROUPBY 0 REDUCE STDDEV 1 n AS a REDUCE QUANTILE 2 n 0.75 AS b", "[1 [a 3.86221007542 b 3]]"},
	{"* GROUPBY 0 REDUCE TOLIST 1 n AS a REDUCE COUNT_DISTINCT 1 g AS b", "[1 [a [3 2 10] b 2]]"},
	{"* GROUPBY 0 REDUCE FIRST_VALUE 4 t BY n DESC AS a REDUCE FIRST_VALUE 1 g AS b", "[1 [a fig b x]]"},
	{"* GROUPBY 0 REDUCE RANDOM_SAMPLE 2 @n 9", "[1 [__generated_aliasrandom_samplen,9 [3 2 10 2]]]"},
	{"* GROUPBY 0 GROUPBY 0 REDUCE COUNT 0 AS c", "[1 [c 1]]"},
	{"nothing GROUPBY 0 REDUCE COUNT 0", "[0]"},
	{"apple|pear LOAD 1 list APPLY split(@list) AS l GROUPBY 1 @l REDUCE COUNT 0 AS c", "[2 [l p c 1] [l q c 2]]"},
	{"fig|plum VERBATIM APPLY matched_terms() AS m", "[2 [m [fig]] [m [plum]]]"},
	{"fig|red ADDSCORES SCORER BM25STD.NORM FILTER @__score==1", "[1 [__score 1]]"},
	{"* APPLY @g", "-Property `g` not loaded nor in pipeline"},
	{"* GROUPBY 1 @g SORTBY 1 @n", "-Property `n` not loaded nor in schema"},
}

func TestExamples(t *testing.T) {
	for _, parts := range []int{1, 2, 5} {
		h := fruits(t, parts)
		for _, e := range examples {
			if got := aggregate(h, e.args); got != e.want {
				t.Errorf("%s on %d parts:\n got %s\nwant %s", e.args, parts, got, e.want)
			}
		}
	}
}

func TestRowsAreInTheOrderOfTheirKeys(t *testing.T) {
	h, want := calltest.New(t, 1, definition), "]"
	for _, key := range []string{"k\xff", "k:long-and-equal:2", "k:long-and-equal:10", "k\x00", "k"} {
		h.AddHash(key, "n", "1")
		want = " [__key " + key + "]" + want
	}
	if got := aggregate(h, "* LOAD 1 __key"); got != "[5"+want {
		t.Errorf("got %q", got)
	}
}

func TestResp3(t *testing.T) {
	h := fruits(t, 2)
	h.Resp3 = true
	const want = "{attributes [] format STRING results [{extra_attributes {n 10} values []}] " +
		"total_results 1 warning []}"
	if got := aggregate(h, "fig LOAD 1 n"); got != want {
		t.Errorf("got %s", got)
	}
}

func TestPagesDoNotChangeReplies(t *testing.T) {
	const padding = 2000
	one, three := generated(t, 1, 3000, padding), generated(t, 3, 3000, padding)
	for _, args := range []string{
		"* LOAD 2 __key pad FILTER @n>9",
		"* LOAD 2 __key pad SORTBY 2 @g DESC LIMIT 2500 9",
		"* LOAD 1 pad GROUPBY 1 @g REDUCE QUANTILE 2 n 0.3 REDUCE COUNT_DISTINCT 1 n",
		"* LOAD 1 pad GROUPBY 1 @g REDUCE STDDEV 1 n REDUCE RANDOM_SAMPLE 2 n 3 REDUCE TOLIST 1 n",
	} {
		if got, want := aggregate(three, args), aggregate(one, args); got != want || got[0] != '[' {
			t.Errorf("%s:\n got %.200s\nwant %.200s", args, got, want)
		}
		if three.Rounds < 2 || one.LargestResponse > call.PageBytes+2*padding {
			t.Errorf("%s: %d rounds, and a page of %d bytes", args, three.Rounds, one.LargestResponse)
		}
	}
}

func TestNodesSendPartialGroups(t *testing.T) {
	// The remainder shows the last bits of the sum.
	const args = "* GROUPBY 1 @g REDUCE SUM 1 n AS s REDUCE AVG 1 n REDUCE MIN 1 n REDUCE COUNT 0 APPLY @s%0.000001"
	one, three := generated(t, 1, 3000, 1), generated(t, 3, 3000, 1)
	if got, want := aggregate(three, args), aggregate(one, args); got != want || got[0] != '[' {
		t.Errorf("got %s, want %s", got, want)
	}
	if one.LargestResponse > 45*100 {
		t.Errorf("a part sent %d bytes for 45 groups", one.LargestResponse)
	}
}

func TestLimitsAvoidLoads(t *testing.T) {
	h := generated(t, 2, 100, 1)
	for _, args := range []string{"* LOAD * APPLY 1 LIMIT 1 2", "* LOAD * SORTBY 2 @n DESC MAX 3"} {
		if got := aggregate(h, args); !strings.HasPrefix(got, "[100 [") || h.Loads != 2*3 {
			t.Errorf("%s: %s after %d loads", args, got, h.Loads)
		}
	}
}

// allowance is a work.Supervisor with fixed limits.
type allowance struct{ slices, bytes int }

var errNoTime, errNoMemory = errors.New("no time"), errors.New("no memory")

func (a *allowance) Pause() error {
	a.slices--
	if a.slices < 0 {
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

func TestExpensivePipelinesAreStopped(t *testing.T) {
	product := func(elements string) string {
		return fmt.Sprintf(`* APPLY 'split("%s")' AS a APPLY @a AS b APPLY @a AS c APPLY @a AS d GROUPBY 4 @a @b @c @d`,
			elements)
	}
	doubling := func(times int) string { return "fig" + strings.Repeat(` APPLY 'format("%s%s",@t,@t)' AS t`, times) }
	for _, c := range []struct {
		args string
		want error
	}{
		{product(strings.Repeat("x,", 200)), errNoTime},
		{product("a,b,c,d,e,f,g,h,i,j"), errNoMemory},
		{doubling(20), errNoMemory},
		{doubling(14) + strings.Repeat(" APPLY upper(@t)", 40) + " FILTER 0", errNoMemory},
		{doubling(14) + " FILTER '0==" + strings.Repeat("strlen(upper(@t))+", 40) + "1'", errNoMemory},
		{doubling(22) + strings.Repeat(" APPLY @t", 9), errLargeRow},
		{"*" + strings.Repeat(" APPLY 1", maxArguments), errTooLong},
		{"*" + strings.Repeat(" GROUPBY 0", maxGroupings+1), errTooLong},
	} {
		h := fruits(t, 2)
		h.Budget = &work.Budget{Supervisor: &allowance{slices: 500, bytes: 1 << 20}}
		if c.want == errLargeRow {
			h.Budget = nil
		}
		if got := aggregate(h, c.args); got != "-"+c.want.Error() {
			t.Errorf("%.60s: got %.60s, want %v", c.args, got, c.want)
		}
	}
}

func TestSortHoldsOnlyItsRange(t *testing.T) {
	h := generated(t, 1, 2000, 2000)
	h.Budget = &work.Budget{Supervisor: &allowance{slices: 500, bytes: 1 << 20}}
	got := aggregate(h, "* LOAD 2 __key pad SORTBY 2 @__key DESC")
	if !strings.HasPrefix(got, "[2000 [__key doc:999 ") {
		t.Errorf("got %.60s", got)
	}
}

// FuzzAggregate requires that one part and three give the same reply. If several rows are invalid, the errors may
// differ.
func FuzzAggregate(f *testing.F) {
	for _, e := range examples {
		f.Add(e.args)
	}
	one, three := fruits(f, 1), fruits(f, 3)
	f.Fuzz(func(t *testing.T, line string) {
		args := bytes.Split([]byte("FT.AGGREGATE i "+line), []byte(" "))
		want, wantErr := one.Run(ParseAggregate, args)
		got, err := three.Run(ParseAggregate, args)
		if _, ok := err.(reply.Error); ok != (wantErr != nil) || !bytes.Equal(got, want) {
			t.Fatalf("three parts give %q, %v, but one gives %q, %v", got, err, want, wantErr)
		}
	})
}

// fixedPage is a part that sends one arbitrary page.
type fixedPage struct {
	call.Parts
	page []byte
}

func (p *fixedPage) Round([][]byte) ([][]byte, error) {
	page := p.page
	p.page = nil
	return [][]byte{page}, nil
}

func FuzzPage(f *testing.F) {
	h := fruits(f, 1)
	c, err := ParseAggregate(h.Def, calltest.Split(f, "FT.AGGREGATE i * LOAD * SORTBY 1 @n"), call.Env{})
	if err != nil {
		f.Fatal(err)
	}
	parts, err := h.Start(c)
	if err != nil {
		f.Fatal(err)
	}
	pages, err := parts.Round([][]byte{pageRequest})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(pages[0])
	f.Fuzz(func(t *testing.T, page []byte) {
		if err := c.Coordinate(&fixedPage{parts, page}, nil, &reply.Writer{}); err != nil && err != call.ErrMalformed {
			t.Fatal(err)
		}
	})
}

func BenchmarkGroupBy(b *testing.B) {
	h := generated(b, 1, 100_000, 1)
	b.ReportAllocs()
	for b.Loop() {
		aggregate(h, "* GROUPBY 1 @g REDUCE COUNT 0 REDUCE AVG 1 @n")
	}
}
