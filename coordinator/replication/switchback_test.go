package replication

import (
	"slices"
	"testing"
)

// A shard that a third node has lent to the owner is copied too once it is not bare, as the catalog counts no partner without it.
func TestBorrowedShardIsSynced(t *testing.T) {
	p := newPair(t, 1)
	d := *p.topo.Load()
	d.Epoch, d.Assignments = d.Epoch+1, slices.Clone(d.Assignments)
	d.Assignments[0].PreferredPrimary = 3
	p.topo.Advance(&d)
	p.replica.releaseUnneeded(&d)
	p.work(1000)
	p.primary.ApplyTopology(&d)
	p.until("the partner is in sync", p.synced)
	p.awaitCommit()
	if !t.Failed() {
		p.promoteAndCompare()
	}
}
