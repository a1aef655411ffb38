package rdb_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/rdb"
)

// TestStreamFormatVersions loads a stream in three formats: Redis 5, which lacks the counters; Redis 7.0; and Redis
// 7.2, which adds each consumer's active time.
func TestStreamFormatVersions(t *testing.T) {
	h := enginetest.New(t, shard.Commands())
	h.Do("XADD key 1-1 a 1 b 2")
	h.Do("XADD key 1-2 a 1")
	h.Do("XGROUP CREATE key group 0")
	h.Do("~xreadgroup key > 1 group alice")
	value, cursor := new(rdb.Encoder).Value(nil, h.Engine.KS, h.Record("key"))
	value, _ = new(rdb.Encoder).More(value, cursor, 1<<20)
	const counters = "\x02\x01\x02\x01\x01\x00\x00\x02" // length, last ID, first ID, max deleted ID, entries added
	seen := string(value[strings.Index(string(value), "alice")+5:][:8])
	older := strings.Replace(string(value), counters, counters[:3], 1)
	older = strings.Replace(older, "\x05group\x01\x01\x01", "\x05group\x01\x01", 1)
	newer := strings.Replace(string(value), "alice"+seen, "alice"+seen+seen, 1)
	if len(older) != len(value)-6 || len(newer) != len(value)+8 {
		t.Fatalf("cannot derive the other formats from %q", value)
	}
	want := h.Do("XINFO STREAM key FULL")
	for kind, text := range map[byte]string{15: older, 19: string(value), 21: newer} {
		if err := restorePayload(h.Engine.KS, rdb.AppendFooter(append([]byte{kind}, text[1:]...)),
			h.Config); err != nil {
			t.Errorf("type %d: %v", kind, err)
		}
		if got := h.Do("XINFO STREAM key FULL"); got != want {
			t.Errorf("type %d:\n%s\nwant\n%s", kind, got, want)
		}
	}
}
