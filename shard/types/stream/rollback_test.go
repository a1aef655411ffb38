package stream

import (
	"fmt"
	"regexp"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/shadow"
	"pgregory.net/rapid"
)

// drawCommand returns a random command on one of two keys.
func drawCommand(t *rapid.T) []string {
	pick := func(choices ...string) string { return rapid.SampledFrom(choices).Draw(t, "word") }
	id := func() string { return fmt.Sprint(rapid.IntRange(0, 40).Draw(t, "id")) }
	key, group, consumer := pick("a", "b"), pick("g", "h", "g\x00"), pick("x", "y", "")
	switch rapid.IntRange(0, 20).Draw(t, "command") {
	case 0, 1, 2, 3:
		return []string{"XADD", key, "MAXLEN", pick("3", "50"), pick("*", "*", id()), pick("f", "e"), id(), "g", "v"}
	case 4:
		return []string{"XDEL", key, id(), id()}
	case 5:
		return []string{"XTRIM", key, pick("MAXLEN", "MINID"), id()}
	case 6:
		return []string{"XGROUP", "CREATE", key, group, pick("0", "$", id()), "MKSTREAM"}
	case 7:
		return []string{"~xreadgroup", key, pick(">", ">", id()), pick("0", "1", "5"), group, consumer}
	case 8:
		return []string{"XACK", key, group, id(), id(), id()}
	case 9:
		return []string{"XCLAIM", key, group, consumer, "0", id(), id(), "FORCE"}
	case 10:
		return []string{"XAUTOCLAIM", key, group, consumer, "0", id(), "COUNT", "3"}
	case 11:
		return []string{"XGROUP", pick("DESTROY", "DELCONSUMER", "CREATECONSUMER"), key, group, consumer}
	case 12:
		return []string{"XNACK", key, group, pick("SILENT", "FAIL", "FATAL"), "IDS", "2", id(), id(), "FORCE"}
	case 13:
		return []string{"~xreadgroup", key, ">", pick("0", "2"), group, consumer, "CLAIM", pick("0", "10")}
	case 14:
		return []string{"XDELEX", key, pick("DELREF", "ACKED"), "IDS", "2", id(), id()}
	case 15:
		return []string{"XACKDEL", key, group, pick("DELREF", "ACKED"), "IDS", "2", id(), id()}
	case 16:
		return []string{"XTRIM", key, "MAXLEN", pick("0", "2"), pick("DELREF", "ACKED")}
	case 17, 18:
		return []string{"XADD", key, "IDMP", pick("p", "q"), pick("1", "2", "3", "4"), "*", "f", "v"}
	case 19:
		return []string{"XCFGSET", key, "IDMP-MAXSIZE", pick("1", "2", "100")}
	default:
		return []string{"XSETID", key, id(), "ENTRIESADDED", "100"}
	}
}

// layout matches the XINFO fields that describe how entries are divided into nodes, which rollback need not restore.
var layout = regexp.MustCompile(`radix-tree-keys :\d+ \S+ radix-tree-nodes :\d+`)

func contents(h *enginetest.Harness) string {
	return layout.ReplaceAllString(h.Do("XINFO STREAM a FULL COUNT 0")+"\n"+h.Do("XINFO STREAM b FULL COUNT 0")+"\n"+
		h.Snapshot(), "")
}

// TestRecordAndRollback verifies that after any sequence of commands, a replica that applies the records matches the
// primary, and rollback restores the original state.
func TestRecordAndRollback(t *testing.T) {
	outer := t
	rapid.Check(t, func(t *rapid.T) {
		replica := shadow.New(&keyspace.Makers{keyspace.Stream: Type.Maker}, func(diff string) { t.Fatal(diff) })
		h := enginetest.New(outer, Commands, func(o *engine.Options) { o.Shadow = replica })
		h.Config.StreamMaxEntries = rapid.IntRange(1, 9).Draw(t, "entriesPerNode")
		step := func() {
			args := drawCommand(t)
			if args[1] == "DESTROY" {
				args = args[:4]
			}
			h.Now += 3
			h.DoArgs(args...)
		}
		for range rapid.IntRange(0, 25).Draw(t, "before") {
			step()
		}
		before := contents(h)
		var j keyspace.Journal
		h.Journal = &j
		for range rapid.IntRange(1, 25).Draw(t, "steps") {
			step()
		}
		h.Journal = nil
		h.Engine.KS.Rollback(&j)
		replica.Compare()
		if got := contents(h); got != before {
			t.Fatalf("after rollback\n%.3000s\nbefore\n%.3000s", got, before)
		}
	})
}

// TestIdempotentIDsExpire verifies that an idempotent ID is forgotten after the stream's duration, and that any XADD
// frees it.
func TestIdempotentIDsExpire(t *testing.T) {
	h := enginetest.New(t, Commands)
	h.Config.StreamDedupSeconds = 2
	first := h.Do("XADD s IDMP p i * f v")
	h.Now += 1999
	h.Expect("XADD s IDMP p i * f v", first)
	h.Now++
	if h.Do("XADD s IDMP p i * f v") == first {
		t.Error("the idempotent ID has not expired")
	}
	h.Now += 2000
	h.Do("XADD s * f v")
	if s := h.Engine.KS.Object(h.Record("s")).(*Stream); len(s.producers.list) > 0 || s.producers.bytes != 0 {
		t.Errorf("%d producers and %d bytes remain", len(s.producers.list), s.producers.bytes)
	}
}

// Changes to consumer groups count toward the save points, although WATCH ignores them.
func TestGroupChangesAreCounted(t *testing.T) {
	h := enginetest.New(t, Commands)
	h.Do("XADD s 1 f v")
	h.Do("XADD s 2 f v")
	for _, step := range []struct {
		line    string
		changes uint64
	}{
		{"XGROUP CREATE s g 0", 1}, {"XGROUP CREATECONSUMER s g c", 1}, {"~xreadgroup s > 0 g c", 1},
		{"~xreadgroup s > 0 g c", 0}, {"~xreadgroup s 0 0 g c", 0}, {"XCLAIM s g c 0 1 2", 2},
		{"XNACK s g FAIL IDS 1 1", 1}, {"XACK s g 1 2 3", 2}, {"XGROUP SETID s g 0", 1}, {"XGROUP DESTROY s g", 1},
	} {
		before := h.Engine.Changes
		h.Do(step.line)
		if got := h.Engine.Changes - before; got != step.changes {
			t.Errorf("%s: %d changes, want %d", step.line, got, step.changes)
		}
	}
}
