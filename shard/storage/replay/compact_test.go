package replay

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/types/str"
)

func TestReplicaIsCompacted(t *testing.T) {
	const keys = 4000
	r, log := New(nil, false), changelog.New()
	defer r.Close()
	log.AddReader(func(_ *changelog.Reader, records []byte, end uint64) {
		if done, err := r.TryApplyInline(records, end); !done || err != nil {
			t.Errorf("TryApplyInline = %v, %v", done, err)
		}
	})
	h := enginetest.New(t, str.Commands, func(o *engine.Options) { o.Changelog, o.Closed = log.Shard(0), true })
	h.Engine.Open(1)
	for i := range keys {
		h.DoArgs("SET", fmt.Sprint(i), strings.Repeat("v", 500))
		h.Engine.FlushEffects()
	}
	for i := 0; i < keys; i += 2 {
		h.DoArgs("GETDEL", fmt.Sprint(i))
		h.Engine.FlushEffects()
	}
	log.Flush()

	r.Compact(h.Now)
	for hasMore := true; hasMore; {
		hasMore = r.Compact(h.Now + keyspace.CompactionDelay)
	}
	ks := r.ReadableKeyspace(0, 1)
	if ks.Arena.Unused() > ks.Arena.Used()/5 {
		t.Errorf("%d bytes are unused next to %d bytes of records", ks.Arena.Unused(), ks.Arena.Used())
	}
	for i := range slot.Count {
		if ks.Digest(i) != h.Engine.KS.Digest(i) {
			t.Fatalf("slot %d differs from the primary", i)
		}
	}
}
