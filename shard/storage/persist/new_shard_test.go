package persist_test

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// A checkpoint round must also cover a shard that is added while it runs.
func TestShardAddedDuringCheckpointSurvivesCrash(t *testing.T) {
	n := &node{t: t, rand: rand.New(rand.NewPCG(1, 1)), fs: vfs.NewMemory()}
	n.start()
	for range 400 {
		n.RandomOp()
	}
	n.ResolveAll(true)
	list := shard.NewList(slices.Clone(n.Shards[:shards-1])...)
	addShard := sync.OnceValue(func() uint64 {
		list.Append(n.Shards[shards-1])
		return 0
	})
	if err := n.store.Checkpoint(t.Context(), list, nil, addShard); err != nil {
		t.Fatal(err)
	}
	defer n.store.Close()
	n.Log.Flush()
	n.committed, n.fs = n.Log.Committed(), n.fs.AfterProcessExit()
	n.start()
	n.store.Close()
}
