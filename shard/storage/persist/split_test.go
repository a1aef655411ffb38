package persist_test

import (
	"math"
	"math/rand/v2"
	"sync"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// TestSplit narrows a promoted shard during its first checkpoint, and again after it.
func TestSplit(t *testing.T) {
	n := &node{t: t, rand: rand.New(rand.NewPCG(1, 7)), fs: vfs.NewMemory()}
	o := n.options(n.fs)
	store, _, err := persist.Open(o)
	if err != nil {
		t.Fatal(err)
	}
	n.Harness = nodetest.New(t, n.rand, o.Log, 1, func(_ int, c *enginetest.Harness) {
		c.Engine.Adopt(c.Engine.KS.NewReplacement(1), topology.Base{Log: 1}, c.Now)
		c.Engine.Open(2)
	})
	for range 300 {
		n.Change(0)
	}
	if err := store.Checkpoint(t.Context(), shard.NewList(n.Shards...), nil, sync.OnceValue(func() uint64 {
		n.Narrow(0, 10_000)
		return 0
	})); err != nil {
		t.Fatal(err)
	}
	n.Narrow(0, 5000)
	if err := store.Close(); err != nil {
		t.Fatal(err)
	}
	store, restored, err := persist.Open(n.options(n.fs))
	if err != nil {
		t.Fatal(err)
	}
	defer store.Close()
	defer restored.Close()
	if epoch := restored.Shards[0].Epoch; epoch != 4 {
		t.Fatalf("the shard was restored at epoch %d, want 4", epoch)
	}
	if d := n.Clients[0].Engine.KS.FirstDifference(restored.Shards[0].KS, math.MaxInt); d != "" {
		t.Error(d)
	}
}
