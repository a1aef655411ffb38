package programs

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/types/timeseries"
)

// A series that is renamed between the lookup and the lock is missed, so the query must look it up again.
func TestQueryFindsARenamedSeries(t *testing.T) {
	const roundsPerLookup = 3
	for renames := range maxOptimisticLookups + 1 {
		n := newLocalNode(t, 8)
		n.do("TS.ADD k0 1 5 LABELS a b")
		requests, lockedAll := 0, false
		n.onRequest = func() {
			if i := requests / roundsPerLookup; requests%roundsPerLookup == 1 && i < renames {
				n.expect(fmt.Sprintf("RENAME k%d k%d", i, i+1), "+OK")
			}
			requests++
			lockedAll = lockedAll || slices.ContainsFunc(n.engines, (*engine.Engine).IndexBlocked)
		}
		got := n.runRemote(2, words("TS.MGET FILTER a=b")).reply
		if want := fmt.Sprintf("*1 *3 $2 k%d *0 *2 :1 +5", renames); got != want {
			t.Errorf("got %s, want %s", got, want)
		}
		if lockedAll != (renames == maxOptimisticLookups) {
			t.Errorf("after %d renames, the query has locked all keys: %v", renames, lockedAll)
		}
	}
}

func TestQueryNoticesChangedLabels(t *testing.T) {
	n := newTimedNode(t)
	n.do("TS.CREATE x LABELS a b")
	n.do("TS.CREATE y LABELS a b hidden 1")
	n.before(2, func() { n.exec(nil, "TS.ALTER x LABELS a b hidden 1", "TS.ALTER y LABELS a b") })
	n.expectCall(words("TS.QUERYINDEX a=b hidden="), "*1 $1 y", 0)
}

func TestQueryIgnoresPartialMatches(t *testing.T) {
	n := newTimedNode(t)
	n.do("TS.CREATE x LABELS a b c d")
	n.before(2, func() { n.do("TS.CREATE y LABELS a b c other") })
	if got := n.runRemote(2, words("TS.QUERYINDEX a=b c=d")).kinds; slices.Contains(got[3:], "run 8") {
		t.Errorf("the query was repeated: %v", got)
	}
}

func TestQuerySeesEqualExpiriesTogether(t *testing.T) {
	n := newTimedNode(t)
	n.env.Chunks.PerStep = 1
	n.exec(nil, "TS.CREATE x LABELS a b", "TS.CREATE y LABELS a b", "PEXPIRE x 2000", "PEXPIRE y 2000")
	n.before(3, func() { n.pass(2000) })
	n.expectCall(words("TS.QUERYINDEX a=b"), "*0", 1)
}

func TestFilterLimits(t *testing.T) {
	const tooLarge = "-ERR TSDB: a filter can have at most 128 expressions, 10000 values and 256 KiB"
	n := newLocalNode(t, 1)
	n.expect("TS.QUERYINDEX"+strings.Repeat(" a=b", 128), "*0")
	n.expect("TS.QUERYINDEX"+strings.Repeat(" a=b", 129), tooLarge)
	n.expect("TS.QUERYINDEX a="+strings.Repeat("b", 256<<10), tooLarge)
	n.expect("TS.QUERYINDEX a=(b"+strings.Repeat(",b", 10_000)+")", tooLarge)
}

func TestLongFilterVisitsShardsInTurn(t *testing.T) {
	n := newLocalNode(t, 8)
	n.env.Chunks.MaxInline = maxFilterBytesPerRound
	n.do("TS.CREATE x LABELS a b")
	got := n.runRemote(2, words("TS.QUERYINDEX a=(c"+strings.Repeat("c", maxFilterBytesPerRound/3)+",b)"))
	if got.reply != "*1 $1 x" || !slices.Contains(got.kinds, "run 2") {
		t.Errorf("got %s after the rounds %v", got.reply, got.kinds)
	}
}

func TestLargeQueriesDoNotRunInline(t *testing.T) {
	n := newLocalNode(t, 8)
	n.env.Chunks.MaxInline, n.env.Chunks.PerStep = 50, 7
	n.do("TS.CREATE wide LABELS" + strings.Repeat(" many labels", 300))
	for i := range 60 {
		n.do(fmt.Sprint("TS.ADD ", i, " 1 1 LABELS many series"))
		n.do(fmt.Sprint("TS.ADD long ", i, " 1 LABELS many samples"))
	}
	for line, want := range map[string]string{
		"TS.QUERYINDEX many=labels missing!=":                       "*0",
		"TS.MGET FILTER many=series":                                "*60 *3 $1 0 ",
		"TS.MRANGE - + FILTER many=samples GROUPBY many REDUCE sum": "*1 *3 $12 many=samples *0 *60 ",
	} {
		args := words(line)
		if n.runner.Inline(&saga.Call{Cmd: n.env.Table.Lookup(args[0]), Args: args, Now: n.now, Out: &reply.Writer{}}) {
			t.Errorf("%s has run inline", line)
		}
		if got := n.runCoordinated(2, args).reply; !strings.HasPrefix(got, want) {
			t.Errorf("%s: got %s, want the prefix %s", line, got, want)
		}
	}
}

// The module has one index for all databases, so this cannot be a recorded case.
func TestQueriesUseTheSelectedDatabase(t *testing.T) {
	n := newLocalNode(t, 8)
	n.exec(nil, "TS.CREATE x LABELS a b", "TS.CREATE y LABELS a b", "MOVE y 1")
	n.expect("TS.QUERYINDEX a=b", "*1 $1 x")
	n.do("SWAPDB 0 1")
	n.expect("TS.QUERYINDEX a=b", "*1 $1 y")
}

// FuzzLabelQuery compares the index with a scan of all series, and inline queries with coordinated ones.
func FuzzLabelQuery(f *testing.F) {
	f.Add("WITHLABELS", "a=(1,2) b!=2")
	f.Add("SELECTED_LABELS a c COUNT 1", "a=1 b= c!=")
	f.Add("LATEST AGGREGATION max 2", "a=(1,2,x=y) b!=() GROUPBY a REDUCE var.s")
	n := newLocalNode(f, 4)
	var all [][]timeseries.Label
	for i, line := range []string{"a 1", "a 1 b 2", "a 2 b 1", "a 1 a 2 a 1 c 3", "a x=y", ""} {
		n.do(fmt.Sprint("TS.ADD ", i, " ", i/2, " 1 LABELS ", line))
		all = append(all, nil)
		for pair := range slices.Chunk(strings.Fields(line), 2) {
			all[i] = append(all[i], timeseries.Label{Name: pair[0], Value: pair[1]})
		}
	}
	f.Fuzz(func(t *testing.T, options, expressions string) {
		if len(words(expressions)) == 0 || len(options+expressions) > 1000 {
			return
		}
		n.t = t
		for _, name := range []string{"TS.MGET ", "TS.MRANGE 0 9 ", "TS.MREVRANGE 0 9 "} {
			args := words(name + options + " FILTER " + expressions)
			if inline, remote := n.run(args), n.runRemote(2, args).reply; inline != remote {
				t.Errorf("%s: got %s inline, but %s from a coordinator", args, inline, remote)
			}
		}
		if filter, err := timeseries.ParseFilter(words(expressions)); err == "" {
			var keys []string
			for i, labels := range all {
				if filter.Matches(labels) {
					keys = append(keys, fmt.Sprint(" $1 ", i))
				}
			}
			n.expect("TS.QUERYINDEX "+expressions, fmt.Sprint("*", len(keys), strings.Join(keys, "")))
		}
	})
}
