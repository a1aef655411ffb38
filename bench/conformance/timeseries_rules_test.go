package conformance

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
)

var ruleFuncs = strings.Fields("twa min max sum avg count first last range std.p std.s var.p var.s countall")

// ruleCommands returns commands that give the series "source" a rule for each function, change it at random, and read
// the results.
func ruleCommands(r *rand.Rand, funcs ...string) (lines []string) {
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	add("FLUSHALL")
	add("TS.CREATE source CHUNK_SIZE 48 DUPLICATE_POLICY SUM")
	for i, f := range funcs {
		add("TS.CREATE d%d CHUNK_SIZE 48", i)
		add("TS.CREATERULE source d%d AGGREGATION %v %d %d", i, f, 1+r.IntN(20), r.IntN(30))
	}
	for now := 100; now < 300; now += 1 + r.IntN(1<<r.IntN(6)) {
		switch past := now - r.IntN(50); r.IntN(10) {
		case 0:
			add("TS.DEL source %d %d", past, past+r.IntN(40))
		case 1:
			add("TS.MADD source %d %d source %d 1", past, r.IntN(100), now)
		case 2:
			add("TS.INCRBY source %d TIMESTAMP %d", r.IntN(100), now)
		default:
			add("TS.ADD source %d %g", now, r.NormFloat64())
		}
		add("TS.RANGE d%d - + LATEST", r.IntN(len(funcs)))
	}
	return lines
}

// TestRulesMatchRanges checks that a destination always equals the aggregation of its source. It excludes TWA, because
// a late sample also affects the neighboring buckets, which neither Troupe nor Redis recomputes.
func TestRulesMatchRanges(t *testing.T) {
	slowtest.BeforeMerge(t)
	nodes, _ := startNodes(t, make([]string, 2))
	conn, r := redistest.Dial(t, nodes[0].Addr), rand.New(rand.NewPCG(1, 2))
	for _, f := range ruleFuncs[1:] {
		queries := map[string][]string{}
		for _, line := range ruleCommands(r, f, f, f) {
			args := strings.Fields(line)
			got := string(conn.Raw(args...))
			switch args[0] {
			case "TS.CREATERULE":
				queries[args[2]] = append([]string{"TS.RANGE", "source", "-", "+", "ALIGN", args[6]}, args[3:6]...)
			case "TS.RANGE":
				if want := string(conn.Raw(queries[args[1]]...)); got != want {
					t.Fatalf("%s\n got %q\nwant %q", queries[args[1]], got, want)
				}
			}
		}
	}
}

func TestRulesMatchRedis(t *testing.T) {
	theirs := redistest.Dial(t, target.StartRedis8WithModules(t).Addr)
	ours, r := redistest.Dial(t, target.Start(t, target.Options{Shadows: true}).Addr), rand.New(rand.NewPCG(1, 2))
	for round := range 260 {
		lines := ruleCommands(r, ruleFuncs[round%len(ruleFuncs)])
		if round%len(ruleFuncs) == 0 { // In Redis, a deletion can corrupt the open bucket of TWA.
			lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, "TS.DEL") })
		}
		for i, line := range lines {
			got, want := string(ours.Raw(strings.Fields(line)...)), string(theirs.Raw(strings.Fields(line)...))
			if got != want {
				t.Errorf("%s, and then %q\n got %q\nwant %q", lines[3], lines[max(4, i-5):i], got, want)
				break
			}
		}
	}
}

// TestRulesNeedPermissions is not a recorded case, because Redis deletes a rule whose other end a user may not access.
func TestRulesNeedPermissions(t *testing.T) {
	conn := redistest.Dial(t, target.Start(t, target.Options{}).Addr)
	for _, step := range [][2]string{
		{"TS.CREATE a", "+OK"}, {"TS.CREATE d", "+OK"}, {"TS.CREATERULE a d AGGREGATION sum 10", "+OK"},
		{"ACL SETUSER default resetkeys ~a %R~d", "+OK"},
		{"TS.ADD a 1 1", ":1"}, {"TS.MADD a 2 1 a 11 1", "-NOPERM"}, {"TS.GET d LATEST", "*2\r\n:0\r\n+1\r\n"},
		{"TS.DEL d - +", "-NOPERM"}, {"TS.ALTER d", "-NOPERM"}, {"TS.INCRBY d 1", "-NOPERM"},
		{"TS.DELETERULE a d", "-NOPERM"}, {"TS.CREATERULE d a AGGREGATION sum 1", "-NOPERM"},
		{"ACL SETUSER default resetkeys %W~a ~d", "+OK"},
		{"TS.ADD a 11 1", ":11"}, {"TS.GET d", "*2"}, {"TS.GET d LATEST", "-NOPERM"},
		{"TS.GET a", "-NOPERM"}, {"TS.RANGE a - +", "-NOPERM"}, {"TS.CREATERULE a d AGGREGATION sum 1", "-NOPERM"},
	} {
		if got := string(conn.Raw(strings.Fields(step[0])...)); !strings.HasPrefix(got, step[1]) {
			t.Errorf("%s: got %q, want %q", step[0], got, step[1])
		}
	}
}

// TestRulesRefuseLongKeys checks the limit that keeps a command from copying a long key once for each rule.
func TestRulesRefuseLongKeys(t *testing.T) {
	conn := redistest.Dial(t, target.Start(t, target.Options{}).Addr)
	conn.Raw("CONFIG", "SET", "ts-compaction-policy", "max:1s:0")
	conn.Raw("TS.ADD", "a", "1", "1")
	for _, line := range []string{"RENAME a #", "COPY a #", "TS.ADD # 1 1", "TS.CREATERULE a # AGGREGATION min 1"} {
		got := string(conn.Raw(strings.Fields(strings.ReplaceAll(line, "#", strings.Repeat("k", 4097)))...))
		if !strings.Contains(got, "at most 4096 bytes") || string(conn.Raw("DBSIZE")) != ":2\r\n" {
			t.Errorf("%s: got %q", line, got)
		}
	}
}
