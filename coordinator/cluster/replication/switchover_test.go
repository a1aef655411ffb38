package replication

import (
	"errors"
	"slices"
	"testing"
)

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

	if err := p.primary.Switchover(t.Context(), nil, []int{0}, false); !errors.Is(err, errNotOpen) {
		t.Errorf("got %v, want %v", err, errNotOpen)
	}
}
