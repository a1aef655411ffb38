package persist_test

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// write runs random operations, and returns the position that the log has reached.
func (n *node) write(count int) uint64 {
	for range count {
		n.RandomOp()
	}
	n.Log.Flush()
	return n.Log.Last()
}

// restart shuts the node down cleanly and starts it again.
func (n *node) restart() {
	n.t.Helper()
	if err := n.store.Close(); err != nil {
		n.t.Fatal(err)
	}
	n.committed = n.Log.Last()
	n.start()
}

// TestRollback verifies that a rollback discards the records beyond its limit, that they stay discarded after
// later restarts, and that it keeps what is written afterwards.
func TestRollback(t *testing.T) {
	for seed := range uint64(4) {
		n := &node{t: t, rand: rand.New(rand.NewPCG(seed, 3)), fs: vfs.NewMemory()}
		n.start()
		for range 2 {
			n.write(100)
			if seed%2 == 0 {
				n.checkpoint()
			}
			limit := n.write(100)
			n.write(200)
			n.records = slices.DeleteFunc(n.records, func(r recordBatch) bool { return r.end > limit })
			n.limits = map[topology.IncarnationID]uint64{persist.OwnLog: limit}
			n.restart()
			n.limits = nil
			n.write(100)
			n.restart()
			if !n.store.CheckpointDue(0, 0) {
				t.Error("no checkpoint is due after a rollback")
			}
		}
		n.checkpoint()
		n.restart()
		if n.store.CheckpointDue(0, 0) {
			t.Error("the journal still needs a rollback after the checkpoint")
		}
		_ = n.store.Close()
	}
}

func TestRollbackBeforeCheckpointIsRefused(t *testing.T) {
	n := populatedNode(t, 1)
	limit := n.Log.Last()
	n.write(100)
	n.checkpoint()
	if err := n.store.Close(); err != nil {
		t.Fatal(err)
	}
	n.limits = map[topology.IncarnationID]uint64{persist.OwnLog: limit}
	if _, _, err := persist.Open(n.options(n.fs)); err == nil {
		t.Fatal("Open has rolled back to a position that the journal no longer contains")
	}
	n.limits, n.committed = nil, n.Log.Last()
	n.start() // The attempt has changed nothing.
	_ = n.store.Close()
}
