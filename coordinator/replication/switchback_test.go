package replication

import (
	"slices"
	"testing"
)

// A shard whose preferred primary is a third node is included in a full sync once it is no longer marked
// under-replicated, because the catalog accepts no replica without it.
func TestBorrowedShardIsSynced(t *testing.T) {
	p := newPair(t, 1)
	topo := *p.topo.Load()
	topo.Epoch, topo.Assignments = topo.Epoch+1, slices.Clone(topo.Assignments)
	topo.Assignments[0].PreferredPrimary = 3
	p.topo.Advance(&topo)
	p.replica.releaseUnneeded(&topo)
	p.work(1000)
	p.primary.ApplyTopology(&topo)
	p.until("the replica to be in sync", p.synced)
	p.awaitCommit()
	if !t.Failed() {
		p.promoteAndCompare()
	}
}
