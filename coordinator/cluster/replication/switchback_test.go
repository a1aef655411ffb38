package replication

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// A full sync must include a shard that is being served for a third node, its preferred primary, unless the shard is
// marked under-replicated. The catalog would otherwise reject the replica as incomplete.
func TestBorrowedShardIsSynced(t *testing.T) {
	p := newPair(t, 1)
	topo := *p.topo.Load()
	topo.Epoch, topo.Assignments = topo.Epoch+1, slices.Clone(topo.Assignments)
	topo.Assignments[0].PreferredPrimary = 3
	p.topo.Advance(&topo)
	p.replica.releaseUnneeded(&topo)
	p.work(1000)
	p.primary.ApplyTopology(&topo)
	p.workUntil("the replica to be in sync", p.synced)
	p.awaitCommit()
	if !t.Failed() {
		p.promoteAndCompare()
	}
}

// A shard that is about to reopen, as the parent of a split does, must not be switched over, because reopening it would
// undo the seal.
func TestShardOfEarlierEpochIsNotSwitchedOver(t *testing.T) {
	p := newPair(t, 1)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(true)
	topo := *p.topo.Load()
	topo.Epoch, topo.Assignments = topo.Epoch+1, slices.Clone(topo.Assignments)
	topo.Assignments[0].Epoch++
	p.topo.Advance(&topo)

	p.primary.mu.Lock()
	r := p.primary.remote[topology.Replica{Member: 2, IncarnationID: 2}]
	p.primary.mu.Unlock()
	if err := r.switchover(t.Context(), r.link.Load(), []int{0}, false); !errors.Is(err, errNotOpen) {
		t.Errorf("got %v, want %v", err, errNotOpen)
	}
}
