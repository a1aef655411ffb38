package filter_test

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/types/cuckoo"
)

// TestHugeFilter grows a filter beyond 4 GiB, and rolls back changes there. It takes little memory, because neither the
// primary nor the replica touches the zeros.
func TestHugeFilter(t *testing.T) {
	h := enginetest.New(t, cuckoo.Type.Commands, func(o *engine.Options) { o.Memory = &engine.Memory{} })
	replica, log := newHarness(t), keyspace.NewRecorder(h.Engine.KS)
	replicate := func(count string) {
		t.Helper()
		ops := log.Drain()
		if len(ops) > 1000 {
			t.Errorf("logged %d bytes", len(ops))
		}
		apply(t, replica, ops)
		h.Expect("CF.COUNT k x", count)
		replica.Expect("CF.COUNT k x", count)
	}
	h.Expect("CF.RESERVE k 1073741824", "+OK")
	replicate(":0")
	h.Do("CF.INSERT k ITEMS" + strings.Repeat(" x", 17)) // Each table holds four.
	replicate(":17")
	h.Journal = &keyspace.Journal{}
	h.Do("CF.INSERT k ITEMS x x x x")
	h.Engine.KS.Rollback(h.Journal)
	replicate(":17")
	if size := len(value(replica, "k")); size>>30 != 5 {
		t.Errorf("the replica has %d bytes, want 5 GiB", size)
	}
}
