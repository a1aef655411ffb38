package replication

import (
	"slices"
	"testing"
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
