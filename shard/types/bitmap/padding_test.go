package bitmap_test

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/bitmap"
	"github.com/troupedb/troupe/shard/types/str"
)

// The harness checks that the records reproduce each string.
func TestPaddingIsRecordedAsALength(t *testing.T) {
	h := enginetest.New(t, slices.Concat(str.Commands, bitmap.Commands))
	recorder := keyspace.NewRecorder(h.Engine.KS)
	defer recorder.Close()
	for _, before := range []string{"GETDEL k", "SET k text", "SET k 7"} {
		for _, line := range []string{"SETRANGE k 5000000 @", "SETBIT k 40000000 1", "BITFIELD k SET u8 40000000 1"} {
			h.Do(before)
			recorder.Drain()
			h.Do(line)
			if n := len(recorder.Drain()); n > 256 {
				t.Errorf("%s after %s records %d bytes", line, before, n)
			}
			h.Expect("BITCOUNT k 4 -1", ":1")
			h.Do("SETRANGE k 2000000 stale") // The next string reuses this memory.
		}
	}
}
