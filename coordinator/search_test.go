package coordinator

import (
	"fmt"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/saga"
)

// TestLargeSearchCallsLeaveTheEventLoop covers the commands whose cost depends on the size of their input.
func TestLargeSearchCallsLeaveTheEventLoop(t *testing.T) {
	slowtest.Skip(t)
	repeat := func(n int, format string) string {
		var text strings.Builder
		for i := range n {
			fmt.Fprintf(&text, format, i)
		}
		return text.String()
	}
	f := newFixture(t, 2)
	call := func(line string) *saga.Call { return f.call(strings.Fields(line)) }
	f.submit(call("FT.CREATE i SCHEMA t TEXT c TAG"))
	for _, key := range strings.Fields(repeat(10, "doc%d ")) {
		f.runSingleKey("HSET", key, "t", repeat(10_000, "w%d,"), "c", repeat(5000, key+"-%d,"))
	}
	for _, line := range []string{
		"FT.TAGVALS i c", "FT.SEARCH i w9999 RETURN 1 t SUMMARIZE HIGHLIGHT TIMEOUT 0",
		"FT.EXPLAIN i " + repeat(3000, "averylongword%d|") + "last",
		"FT.DICTADD d" + repeat(20_000, " word%d"), "FT.DICTDUMP d", "FT.DICTDEL d word1",
		"FT.SYNUPDATE i group" + repeat(1500, " a-synonym-%d"), "FT.SYNDUMP i",
		"FT.ALTER i SCHEMA ADD" + repeat(1000, " a-long-name-of-a-field-%d NUMERIC"), "FT.ALIASADD a i",
	} {
		for !f.runner.Inline(call("FT.INFO i")) { // A shard may still be finishing a message.
			runtime.Gosched()
		}
		first := call(line)
		if f.runner.Inline(first) {
			t.Errorf("%.40s ran inline, and replied %.100q", line, first.Out.Buf)
		} else if got := f.submit(call(line)); strings.HasPrefix(got, "-") {
			t.Errorf("%.40s: got %.200s", line, got)
		}
	}
}
