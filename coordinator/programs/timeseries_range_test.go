package programs

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/aggregate"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// rangeGenerator makes random series with timestamps below span, and queries for them.
type rangeGenerator struct {
	*rand.Rand
	span int
	// forModule avoids the cases in which docs/compatibility.md says that the module differs.
	forModule bool
}

func newRangeGenerator(seed int, forModule bool) rangeGenerator {
	return rangeGenerator{rand.New(rand.NewPCG(uint64(seed), 0)), 30 << (seed % 4), forModule}
}

func (g rangeGenerator) pick(choices ...any) string { return fmt.Sprint(choices[g.IntN(len(choices))]) }

// series returns the commands that create the series k. Sometimes a rule fills it, so that LATEST has a sample.
func (g rangeGenerator) series() []string {
	lines := []string{"DEL k source", "TS.CREATE k CHUNK_SIZE " + g.pick(48, 128, 4096) + g.pick("", " UNCOMPRESSED")}
	key := g.pick("k", "k", "source")
	if key != "k" {
		lines = append(lines, "TS.CREATE source", "TS.CREATERULE source k AGGREGATION max 1")
	}
	times := g.Perm(g.span)[:g.IntN(g.span>>g.IntN(4))]
	slices.Sort(times)
	scale, nans := []float64{1, 10, 10, 1e308}[g.IntN(4)], g.IntN(3)
	for i, time := range times {
		value := g.pick(g.IntN(10), (2*g.Float64()-0.5)*scale)
		if isInner := i > 0 && i < len(times)-1; g.IntN(3) < nans && (isInner || !g.forModule) {
			value = "nan"
		}
		lines = append(lines, fmt.Sprint("TS.ADD ", key, " ", time, " ", value))
	}
	if nans == 0 {
		lines = append(lines, "TS.ALTER k RETENTION "+g.pick(0, g.IntN(g.span)))
	}
	return lines
}

func (g rangeGenerator) query() string {
	from := g.IntN(g.span)
	line := g.pick("TS.RANGE k ", "TS.REVRANGE k ") + g.pick("-", 0, from, from) + " " +
		g.pick("+", g.span, from+g.IntN(g.span/2), from) + g.pick("", "", fmt.Sprint(" COUNT ", 1+g.IntN(9)))
	if !g.forModule || strings.HasPrefix(line, "TS.RANGE") || strings.Contains(line, "+") {
		line += g.pick("", " LATEST")
	}
	if g.IntN(5) > 0 {
		line += g.aggregation()
	}
	if g.forModule && strings.Contains(line, "TWA") {
		return line
	}
	times := strings.Trim(fmt.Sprint(g.Perm(g.span)[:1+g.IntN(g.span)]), "[]")
	return line + g.pick("", "", " FILTER_BY_VALUE 1 5") + g.pick("", "", " FILTER_BY_TS "+times)
}

func (g rangeGenerator) aggregation() string {
	funcs := make([]string, 1+g.IntN(3))
	for i := range funcs {
		f := aggregate.Min + aggregate.Func(g.IntN(int(aggregate.CountAll)))
		funcs[i] = g.pick(f, f, f, f, aggregate.TWA)
	}
	text := fmt.Sprint(" AGGREGATION ", strings.Join(funcs, ","), " ", 1+g.IntN(g.span>>g.IntN(5))) +
		g.pick("", " BUCKETTIMESTAMP "+g.pick("-", "~", "+")) + g.pick("", " EMPTY")
	hasEmptyRows := strings.HasSuffix(text, "EMPTY") || strings.Contains(text, "COUNT")
	if g.forModule && slices.Contains(funcs, "TWA") && hasEmptyRows {
		return strings.Replace(text, "+", "~", 1) + g.pick("", " ALIGN -")
	}
	return text + g.pick("", " ALIGN "+g.pick("-", "+", g.IntN(g.span)))
}

func TestSlicedRangesEqualWholeRanges(t *testing.T) {
	whole, sliced := newLargeNode(t), newLargeNode(t)
	for seed := range 100 {
		g := newRangeGenerator(seed, false)
		for _, line := range g.series() {
			sliced.expect(line, whole.do(line))
		}
		for range 30 {
			sliced.env.Chunks.MaxInline = 1 + g.IntN(20)
			line := g.query()
			if got, want := sliced.doIn(g.pick("coordinated", "remote"), line), whole.do(line); got != want {
				t.Fatalf("seed %d: %s:\n got %s\nwant %s", seed, line, got, want)
			}
		}
	}
}

func TestRandomRangesEqualTheModule(t *testing.T) {
	conn, n := redistest.Dial(t, target.StartRedis8WithModules(t).Addr), newLargeNode(t)
	for seed := range 300 {
		g := newRangeGenerator(seed, true)
		n.proto = uint8(reply.RESP2 + g.IntN(2))
		conn.Raw("HELLO", fmt.Sprint(n.proto))
		for _, line := range g.series() {
			conn.Raw(strings.Fields(line)...)
			n.do(line)
		}
		for range 50 {
			line := g.query()
			want := flattenReply(&reply.Writer{Buf: conn.Raw(strings.Fields(line)...)})
			if got := n.do(line); got != want {
				t.Fatalf("seed %d: %s:\n got %s\nwant %s\nof %s", seed, line, got, want, n.do("TS.RANGE k - +"))
			}
		}
	}
}

// newExtremeSeries returns a node with a small reply limit, whose series k spans all timestamps.
func newExtremeSeries(t testing.TB) *largeNode {
	n := &largeNode{localNode: newLocalNode(t, 2)}
	n.config.MaxReply = 1 << 20
	n.do("TS.CREATE k")
	n.do("TS.MADD k 0 1 k 5 nan k 80000 1e308 k 80001 1e308 k 9223372036854775807 2")
	return n
}

func TestEmptyBucketsStopAtTheReplyLimit(t *testing.T) {
	n := newExtremeSeries(t)
	for _, line := range []string{
		"TS.RANGE k 0 80000 AGGREGATION sum 1 EMPTY", "TS.REVRANGE k - + AGGREGATION twa 1 EMPTY",
		"EVAL return #redis.pcall('TS.RANGE','k',0,80000,'AGGREGATION','min,max',1,'EMPTY')",
	} {
		if got := n.doIn("remote", line); got != "-"+string(reply.ErrTooLarge) {
			t.Errorf("%s: got %.100s", line, got)
		}
	}
	n.expect("TS.RANGE k 80001 + COUNT 2 AGGREGATION count 1 EMPTY", "*2 *2 :80001 +1 *2 :80002 +0")
}

func TestLongRangesLeaveTheEventLoop(t *testing.T) {
	n := newExtremeSeries(t)
	for i := range 1000 {
		n.do(fmt.Sprint("TS.ADD k ", 10+i, " 1"))
	}
	n.env.Chunks.MaxInline = 50
	for _, options := range []string{
		"- +", "- + FILTER_BY_VALUE 7 8", "- + AGGREGATION max 99999", "2000 3000 AGGREGATION twa 1 EMPTY",
	} {
		args, rounds := bytes.Fields([]byte("TS.RANGE k "+options)), 0
		inline := n.runner.Inline(&saga.Call{Cmd: n.env.Table.Lookup(args[0]), Args: args, Out: &reply.Writer{}})
		n.onRequest = func() { rounds++ }
		n.doIn("remote", "TS.RANGE k "+options)
		if inline || rounds < 5 {
			t.Errorf("%s: inline is %t, and there were %d rounds", options, inline, rounds)
		}
	}
}

// FuzzRangeArguments checks that any query has one well-formed reply, which does not depend on the size of the slices.
// In the input, M stands for the largest timestamp if it is a word.
func FuzzRangeArguments(f *testing.F) {
	for _, seed := range []string{
		"- + AGGREGATION twa,avg M BUCKETTIMESTAMP + EMPTY ALIGN 7", "M M AGGREGATION twa 1 EMPTY LATEST",
		"0 M AGGREGATION last,twa 2 EMPTY COUNT 9 ALIGN + FILTER_BY_TS M 5", "9 3 AGGREGATION twa 20 EMPTY",
		"0 0 FILTER_BY_VALUE -inf 1 AGGREGATION twa,countnan M EMPTY", "- + AGGREGATION count COUNT",
	} {
		f.Add(seed)
	}
	n := newExtremeSeries(f)
	f.Fuzz(func(t *testing.T, options string) {
		n.t = t
		options = regexp.MustCompile(`\bM\b`).ReplaceAllString(options, "9223372036854775807") + " COUNT 500"
		for _, line := range []string{"TS.RANGE k " + options, "TS.REVRANGE k " + options} {
			n.env.Chunks.MaxInline = engine.InlineElements
			n.checkSingleReply(t, bytes.Fields([]byte(line)))
			want := n.doIn("coordinated", line)
			n.env.Chunks.MaxInline = 1
			if got := n.doIn("coordinated", line); got != want {
				t.Fatalf("%s:\n got %.300s\nwant %.300s", line, got, want)
			}
		}
	})
}

func BenchmarkRangeOf10000Samples(b *testing.B) {
	n, random := newLocalNode(b, 1), rand.New(rand.NewPCG(1, 1))
	for i := range 10_000 {
		n.do(fmt.Sprintf("TS.ADD k %d %.2f", 1000*i, 100*random.Float64()))
	}
	for name, options := range map[string]string{"raw": "", "avg": "AGGREGATION avg 60000"} {
		args, out := bytes.Fields([]byte("TS.RANGE k - + "+options)), new(reply.Writer)
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				out.Buf = out.Buf[:0]
				n.inline(&saga.Call{Cmd: n.env.Table.Lookup(args[0]), Args: args, Out: out})
			}
		})
	}
}
