package replay

import (
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/ledger"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// A replica that is disconnected does not see its primary hand a shard off. The shard must still stop counting as data,
// because its keys are counted again on the new primary and that primary's replicas.
func TestShardServedElsewhereIsInTransit(t *testing.T) {
	var node ledger.Ledger
	r, log := New(nil, true), changelog.New()
	defer r.Close()
	r.ChargeTo(Accounts{Ledger: &node})
	log.AddReader(func(_ *changelog.Reader, records []byte, end uint64) {
		if err := r.Apply(records, end); err != nil {
			t.Error(err)
		}
	})
	ks, s := keyspace.New(0, 1, 1), log.Shard(3)
	defer ks.Close()
	s.Attach(ks)
	s.LogOpened(1, changelog.OpenInfo{From: changelog.Empty})
	log.Flush()

	for _, elsewhere := range []bool{true, false} {
		r.MarkServedElsewhere(func(int) bool { return elsewhere })
		applied := make(chan struct{})
		r.Do(3, func() { close(applied) })
		<-applied
		if (node.Transit.Load() > 0) != elsewhere || (node.Used() > 0) == elsewhere {
			t.Errorf("served elsewhere = %v: %d bytes of data, %d in transit",
				elsewhere, node.Used(), node.Transit.Load())
		}
	}
}
