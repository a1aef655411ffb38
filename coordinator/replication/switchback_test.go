package replication

import (
	"slices"
	"testing"
)

// A shard whose preferred primary is a third node is included in a full sync once it is no longer marked
// under-replicated, because the catalog accepts no replica without it.
func TestBorrowedShardIsSynced(t *testing.T) {
	p := newPair(t, 1)
	d := *p.topo.Load()
	d.Epoch, d.Assignments = d.Epoch+1, slices.Clone(d.Assignments)
	d.Assignments[0].PreferredPrimary = 3
	p.topo.Advance(&d)
	p.replica.releaseUnneeded(&d)
	p.work(1000)
	p.primary.ApplyTopology(&d)
	p.until("the replica to be in sync", p.synced)
	p.awaitCommit()
	if !t.Failed() {
		p.promoteAndCompare()
	}
}
