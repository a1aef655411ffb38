package replication

import (
	"slices"
	"testing"
)

// A shard that a third node has lent to the owner is copied too once it is not bare, as the catalog counts no partner without it.
func TestLentShardIsFilled(t *testing.T) {
	p := newPair(t, 1)
	d := *p.where.Load()
	d.Epoch, d.Assignments = d.Epoch+1, slices.Clone(d.Assignments)
	d.Assignments[0].PreferredPrimary = 3
	p.where.Advance(&d)
	p.partner.releaseUnneeded(&d)
	p.work(1000)
	p.owner.ApplyTopology(&d)
	p.until("the partner is in sync", p.synced)
	p.settle()
	if !t.Failed() {
		p.take()
	}
}
