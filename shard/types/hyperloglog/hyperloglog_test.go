package hyperloglog_test

import (
	"slices"
	"strconv"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/hyperloglog"
	"github.com/troupedb/troupe/shard/types/str"
	"pgregory.net/rapid"
)

// TestRollback verifies that rollback restores sparse, dense and corrupt sketches byte for byte.
func TestRollback(t *testing.T) {
	rapid.Check(t, func(rt *rapid.T) {
		h := enginetest.New(t, slices.Concat(hyperloglog.Commands, str.Commands))
		h.Config.HLLSparseMax = 60
		run := func(label string) {
			for range rapid.IntRange(0, 12).Draw(rt, label) {
				key := rapid.SampledFrom([]string{"a", "b"}).Draw(rt, "key")
				element := strconv.Itoa(rapid.IntRange(0, 30).Draw(rt, "element"))
				switch rapid.IntRange(0, 7).Draw(rt, "command") {
				case 0:
					h.DoArgs("~pfcount", key)
				case 1:
					h.DoArgs("PFDEBUG", "TODENSE", key)
				case 2:
					h.DoArgs("APPEND", key, element)
				case 3:
					h.DoArgs("SETRANGE", key, element, element)
				default:
					h.DoArgs("PFADD", key, element, element+"x")
				}
			}
		}
		run("before")
		want := h.Snapshot()
		h.Journal = new(keyspace.Journal)
		run("under journal")
		h.Engine.KS.Rollback(h.Journal)
		if got := h.Snapshot(); got != want {
			rt.Fatalf("after rollback\n%s\nbefore\n%s", got, want)
		}
	})
}
