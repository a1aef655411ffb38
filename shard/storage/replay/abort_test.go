package replay

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

func TestAbortedMoveIsFreed(t *testing.T) {
	r, ks := New(&keyspace.Makers{}, true), keyspace.New(0, 1, 1)
	defer r.Close()
	defer ks.Close()
	log := changelog.New()
	log.AddReader(func(reader *changelog.Reader, records []byte, end uint64) {
		if err := r.Apply(slices.Clone(records), end); err != nil {
			t.Error(err)
		}
		reader.Commit(end)
	})
	s := log.Shard(0)
	s.LogMoveStarted(7, ks)
	s.LogMoveFinished(7)
	s.LogMoveAborted(7)
	log.Flush()
	if len(r.Arriving()) > 0 {
		t.Error("the replay still holds the move's data")
	}
}
