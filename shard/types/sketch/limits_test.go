package sketch_test

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

func TestSmallChangeLogsLittle(t *testing.T) {
	h := newHarness(t)
	recorder := keyspace.NewRecorder(h.Engine.KS)
	for _, line := range []string{
		"CMS.INITBYDIM c 500000 5", "CMS.INCRBY c a 1",
		"TOPK.RESERVE k 1000 200000 5 0.9", "TOPK.ADD k a", "TOPK.INCRBY k a 100000",
		"TDIGEST.CREATE d COMPRESSION 50000", "TDIGEST.ADD d 1", "TDIGEST.RESET d",
	} {
		h.Do(line)
		logged := len(recorder.Drain())
		t.Logf("%s logs %d bytes", line, logged)
		if logged == 0 || logged > 512 {
			t.Fail()
		}
	}
}

// TestRepeatedEditsJournalLittle sends commands that edit a small value a million times.
func TestRepeatedEditsJournalLittle(t *testing.T) {
	for create, add := range map[string]string{
		"CMS.INITBYDIM k 2 1000": "CMS.INCRBY k", "TOPK.RESERVE k 9 2 1000 1": "TOPK.INCRBY k",
	} {
		h := newHarness(t)
		h.Do(create)
		initial := h.Snapshot()
		h.Journal = &keyspace.Journal{}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		h.Do(add + strings.Repeat(" a 1", 1000) + " b 1 c 1")
		runtime.ReadMemStats(&after)
		h.Engine.KS.Rollback(h.Journal)
		if allocated := after.TotalAlloc - before.TotalAlloc; allocated > 16<<20 || h.Snapshot() != initial {
			t.Errorf("%s allocates %d bytes, or is not undone", add, allocated)
		}
	}
}

func TestRefusedRequestsChangeNothing(t *testing.T) {
	const tooMuchWork, tooLarge = "too much work", "Insufficient memory"
	h := newHarness(t)
	h.Config.MaxBulkLen = 1 << 20
	h.Do("CMS.INITBYDIM deep 1 100000")
	h.Do("TOPK.RESERVE long 40000")
	h.Do("TOPK.RESERVE slow 1 1 100 0.999999")
	longKey := strings.Repeat("k", 200_000)
	h.Do("TOPK.RESERVE " + longKey + " 1000")
	h.Config.MaxMemory = 1
	before, name := h.Snapshot(), strings.Repeat("x", 1<<20)
	for _, c := range []struct{ line, want string }{
		{"CMS.INITBYDIM k 1000000 1", tooLarge},
		{"CMS.INITBYDIM k 100000 1", "OOM"},
		{"CMS.INCRBY deep" + strings.Repeat(" a 1", 1000), tooMuchWork},
		{"CMS.QUERY deep " + name, tooMuchWork},
		{"TOPK.RESERVE k 4294967295", tooLarge},
		{"TOPK.RESERVE k 131073", "topk data structure: k must be at most 131072"},
		{"TOPK.RESERVE k 1 4294967295 4294967295 1", tooLarge},
		{"TOPK.QUERY long" + strings.Repeat(" a", 20000), tooMuchWork},
		{"TOPK.INCRBY slow a 100000 b 100000", tooMuchWork},
		{"TOPK.ADD " + longKey + strings.Repeat(" a", 1000), tooMuchWork},
		{"TOPK.INCRBY slow a 1 b -1", "*2 -TopK: increment"},
		{"TOPK.ADD slow a " + name, "would exceed"},
		{"TDIGEST.CREATE k COMPRESSION 20000", "allocation failed"},
		{"TDIGEST.CREATE k COMPRESSION 80001", "allocation failed: compression must be at most 80000"},
		{"TDIGEST.CREATE k COMPRESSION 9223372036854775807", "allocation failed"},
	} {
		if got := h.Do(c.line); !strings.Contains(got, c.want) {
			t.Errorf("%.60s: got %.100q, want an error with %q", c.line, got, c.want)
		}
	}
	if h.Snapshot() != before {
		t.Error("a value has changed")
	}
}

func TestSlowCommandsLeaveTheEventLoop(t *testing.T) {
	h, many := newHarness(t), strings.Repeat(" 1", 1000)
	h.Do("CMS.INITBYDIM c 1 10000")
	h.Do("TOPK.RESERVE k 1000 1 10000 0.9")
	h.Do("TDIGEST.CREATE d COMPRESSION 200")
	h.Do("TDIGEST.ADD d" + many)
	before := h.Snapshot()
	for _, line := range []string{
		"CMS.INITBYDIM new 1000000 1", "CMS.INCRBY c a 1", "CMS.QUERY c a", "TOPK.ADD k a", "TOPK.COUNT k a",
		"TOPK.LIST k", "TDIGEST.ADD d" + many, "TDIGEST.CDF d 1", "TDIGEST.TRIMMED_MEAN d 0 1",
	} {
		args, out := bytes.Fields([]byte(line)), &reply.Writer{}
		info, _ := h.Table.Resolve(args)
		h.Engine.Handle(&engine.Request{
			Cmd: info, Slot: slot.Of(args[1]), Key: 1, Args: args, Out: out, Now: h.Now, MaxElements: 1000,
		})
		if !h.Engine.Abandoned() || len(out.Buf) > 0 || h.Snapshot() != before {
			t.Errorf("%.40s has run, and replies %q", line, out.Buf)
		}
	}
}
