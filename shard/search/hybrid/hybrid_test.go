package hybrid

import (
	"bytes"
	"cmp"
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/search/call"
	"github.com/troupedb/troupe/shard/search/call/calltest"
)

// The vectors consist of bytes, so that they can be written as letters.
const definition = "idx SCHEMA t TEXT g TAG n NUMERIC v VECTOR FLAT 6 TYPE UINT8 DIM 2 DISTANCE_METRIC "

func words(reply string) []string {
	return strings.FieldsFunc(reply, func(c rune) bool { return strings.ContainsRune("[] ", c) })
}

// ranking returns the keys in a reply, each with the number that follows it at the given distance.
func ranking(t *testing.T, reply string, distance int) (keys []string, values []float64) {
	if reply[0] == '-' {
		t.Fatal(reply)
	}
	all := words(reply)
	for i, word := range all {
		if strings.HasPrefix(word, "doc:") {
			value, _ := strconv.ParseFloat(all[i+distance], 64)
			keys, values = append(keys, word), append(values, value)
		}
	}
	return keys, values
}

func TestEqualsFusionOfTwoQueries(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	pick := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	word := func() string { return pick("ash ", "elm ", "fir ", "oak ", "yew ", "") }
	point := func() string { return string([]rune{'a' + r.Int32N(12), 'a' + r.Int32N(12)}) }
	whole, divided := calltest.New(t, 1, definition+"L2"), calltest.New(t, 3, definition+"L2")
	for i := range 200 {
		fields := []string{"t", word() + word() + word() + word(), "g", pick("x", "y"), pick("v", "v", "w"), point()}
		whole.AddHash(fmt.Sprint("doc:", i), fields...)
		divided.AddHash(fmt.Sprint("doc:", i), fields...)
	}
	for range 300 {
		text := pick("ash", "elm|fir", "'oak yew'", "none") + " SCORER " + pick("BM25STD", "TFIDF", "BM25STD.NORM")
		filter, size, window := pick("@g:{x}", "@g:{x|y}", "@g:{z}", "fir"), 1+r.IntN(30), 1+r.IntN(30)
		method, separate := "KNN 2 K", fmt.Sprintf("(%s)=>[KNN %d @v $p AS d]", filter, size)
		if r.IntN(2) == 0 {
			method = "RANGE 2 RADIUS"
			separate = fmt.Sprintf("%s @v:[VECTOR_RANGE %d $p]=>{$YIELD_DISTANCE_AS: d}", filter, size)
		}
		params, combine := " PARAMS 2 p "+point(), pick("RRF 4 CONSTANT 7", "LINEAR 6 ALPHA 1 BETA 1")
		want := map[string]float64{}
		for search, args := range []string{text + " WITHSCORES NOCONTENT", "'" + separate + "' SORTBY d RETURN 1 d"} {
			command := fmt.Sprint("FT.SEARCH idx ", args, params, " DIALECT 2 LIMIT 0 ", window)
			keys, values := ranking(t, whole.Do(call.ParseSearch, command), 1+search)
			for i, key := range keys {
				switch {
				case strings.HasPrefix(combine, "RRF"):
					want[key] += 1 / float64(7+i+1)
				case search == byText:
					want[key] += values[i]
				default:
					want[key] += 1 / (1 + values[i])
				}
			}
		}
		command := fmt.Sprintf("FT.HYBRID idx SEARCH %s VSIM @v $p %s %d FILTER %s COMBINE %s WINDOW %d LIMIT 0 99%s",
			text, method, size, filter, combine, window, params)
		expectScores(t, whole, command, want)
		expectScores(t, divided, command, want)
	}
}

func expectScores(t *testing.T, h *calltest.Harness, command string, want map[string]float64) {
	order := slices.SortedFunc(maps.Keys(want), func(a, b string) int {
		return cmp.Or(cmp.Compare(want[b], want[a]), cmp.Compare(a, b))
	})
	keys, scores := ranking(t, h.Do(Parse, command), 2)
	isClose := func(key string, score float64) bool { return math.Abs(score-want[key]) < 1e-9 }
	if !slices.Equal(keys, order) || !slices.EqualFunc(keys, scores, isClose) {
		t.Fatalf("%s\ngot %v with %v\nwant %v with %v", command, keys, scores, order, want)
	}
}

func newSmallIndex(t testing.TB) *calltest.Harness {
	h := calltest.New(t, 2, definition+"L2")
	h.AddHash("a", "t", "oak", "g", "x", "n", "3", "v", "aa")
	h.AddHash("b", "g", "y", "v", "ab")
	h.AddHash("c", "t", "oak elm", "g", "y", "n", "1")
	return h
}

const both = "oak VSIM @v $p COMBINE RRF 2 CONSTANT 0 "

// cases maps what follows SEARCH to the total and the rows, or to the start of an error.
var cases = map[string]string{
	both:                                       "3 [[__key a __score 2] [__key b __score 0.5] [__key c __score 0.5]]",
	both + "NOSORT LIMIT 1 1":                  "3 [[__key b __score 0.5]]",
	both + "YIELD_SCORE_AS s LIMIT 0 1":        "3 [[__key a s 2]]",
	both + "LOAD 1 @n":                         "3 [[n 3] [] [n 1]]",
	both + "LOAD * LIMIT 1 1":                  "3 [[g y v ab]]",
	both + "LOAD 1 @n FILTER @__score>1":       "1 [[n 3]]",
	both + "LOAD 4 @__score @__key AS k":       "3 [[__score 2 k a] [__score 0.5 k b] [__score 0.5 k c]]",
	both + "SORTBY 1 @n LIMIT 0 1":             "3 [[__key c __score 0.5 n 1]]",
	both + "GROUPBY 1 @g REDUCE COUNT 0 AS c":  "2 [[g x c 1] [g y c 2]]",
	both + "APPLY 2*@__score AS d FILTER @d>1": "1 [[__key a __score 2 d 4]]",

	"@g:{y} YIELD_SCORE_AS s VSIM @v $p YIELD_SCORE_AS u LOAD 0":  "3 [[s 0 u 0.5] [u 1] [s 0]]",
	"no VSIM @v $p FILTER 3 @g:{y} POLICY ADHOC COMBINE LINEAR 0": "1 [[__key b __score 0.35]]",
	`elm VSIM @v $p FILTER @g:{x} FILTER '@__key>"a"' LOAD 1 @n`:  "1 [[n 1]]",
	"no VSIM @v $p KNN 2 K 1 SHARD_K_RATIO 0.5 LOAD 1 @n":         "1 [[n 3]]",
	"no VSIM @v $p FILTER none":                                   "0 []",

	"oak":                                    "-Unknown argument `PARAMS` in SEARCH",
	"oak VSIM @t $p":                         "-Expected a VECTOR field",
	"oak VSIM @v $q":                         "-No such parameter `q`",
	"oak VSIM @v $long":                      "-Error parsing vector similarity query",
	"oak VSIM @v $p KNN K 1":                 "-Invalid argument count",
	"oak VSIM @v $p KNN 9 K 1":               "-Expected arguments 9, but 8",
	"oak VSIM @v $p KNN 1 K":                 "-Missing value for K",
	"oak VSIM @v $p KNN 4 K 1 K 1":           "-Duplicate K",
	"oak VSIM @v $p KNN 2 RADIUS 1":          "-Unknown argument `RADIUS` in KNN",
	"oak VSIM @v $p RANGE 2 RADIUS -1":       "-Invalid RADIUS value",
	"oak VSIM @v $p RANGE 2 EPSILON 1":       "-Missing required argument RADIUS",
	"oak VSIM @v $p COMBINE LINEAR 2 BETA 1": "-Missing value for ALPHA",
	"oak VSIM @v $p YIELD_SCORE_AS n":        "-Property `n` already exists",
	"'-@v:[VECTOR_RANGE 1 $p]' VSIM @v $p":   "-Vector expressions are not allowed in FT.HYBRID SEARCH",
	both + "NOSORT SORTBY 1 @n":              "-NOSORT is not allowed with SORTBY",
	both + "DIALECT 2":                       "-DIALECT is not supported",
	both + "WITHCURSOR":                      "-ERR WITHCURSOR in FT.HYBRID is not supported",
}

func command(args string) string { return "FT.HYBRID idx SEARCH " + args + " PARAMS 4 p aa long aaa" }

func TestReplies(t *testing.T) {
	h := newSmallIndex(t)
	for args, want := range cases {
		if total, rows, _ := strings.Cut(want, " "); want[0] != '-' {
			want = "[total_results " + total + " results " + rows + " warnings [] execution_time 0]"
		}
		if got := h.Do(Parse, command(args)); !strings.HasPrefix(got, want) {
			t.Errorf("%s\ngot  %s\nwant %s", args, got, want)
		}
	}
	h.Resp3 = true
	const want = "{total_results 3 results [{__key a __score 2}] warnings [] execution_time 0}"
	if got := h.Do(Parse, command(both+"LIMIT 0 1")); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestNearerVectorsScoreHigher(t *testing.T) {
	for metric, far := range map[string]float64{"L2": 1.0 / 3, "IP": 0.5, "COSINE": 0.5} {
		h := calltest.New(t, 1, definition+metric)
		h.AddHash("doc:far", "v", "\x00\x01")
		h.AddHash("doc:near", "v", "\x01\x00")
		expectScores(t, h, `FT.HYBRID idx SEARCH * VSIM @v $p COMBINE LINEAR 4 ALPHA 0 BETA 1 PARAMS 2 p "\x01\x00"`,
			map[string]float64{"doc:near": 1, "doc:far": far})
	}
}

func TestLargeRowsArriveInPages(t *testing.T) {
	h := calltest.New(t, 2, definition+"L2")
	for i := range 9 {
		h.AddHash(fmt.Sprint(i), "t", "oak", "v", "aa", "large", strings.Repeat("x", call.PageBytes/2))
	}
	got := h.Do(Parse, command(both+"LOAD 1 @large APPLY strlen(@large) AS l GROUPBY 0 REDUCE SUM 1 @l AS sum"))
	if !strings.Contains(got, fmt.Sprint("sum ", 9*call.PageBytes/2)) || h.Loads != 9 || h.Rounds < 3 {
		t.Errorf("got %s after %d loads in %d rounds", got, h.Loads, h.Rounds)
	}
}

func FuzzHybrid(f *testing.F) {
	for args := range cases {
		f.Add(command(args))
	}
	h := newSmallIndex(f)
	f.Fuzz(func(t *testing.T, line string) {
		if args := bytes.Split([]byte(line), []byte(" ")); len(args) >= 2 {
			_, err := h.Run(Parse, args)
			if _, isReply := err.(reply.Error); err != nil && !isReply {
				t.Errorf("got the error %#v", err)
			}
		}
	})
}
