package mirror_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// TestSplit narrows a shard during its full sync, and again afterwards.
func TestSplit(t *testing.T) {
	log, s := changelog.New(), mirror.New(shard.Makers())
	n := nodetest.New(t, rand.New(rand.NewPCG(1, 7)), log, 1, func(_ int, c *enginetest.Harness) { c.Engine.Open(1) })
	link := &directLink{t, s}
	log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		link.Enqueue(append(mirror.AppendRecordsHeader(nil, end, end), records...))
		r.Commit(end)
	})
	work := func() {
		for range 300 {
			n.Change(0)
		}
		log.Flush()
	}
	work()
	err := mirror.FullSync(t.Context(), n.Shards[0], link, func() uint64 {
		work()
		n.Narrow(0, 10_000)
		work()
		return 0
	}, false)
	if !errors.Is(err, shard.ErrShardMoved) {
		t.Fatalf("a full sync across a split returned %v, want ErrShardMoved", err)
	}
	if err := mirror.FullSync(t.Context(), n.Shards[0], link, nil, false); err != nil {
		t.Fatal(err)
	}
	work()
	n.Narrow(0, 5000)
	work()
	mirror.SendDigest(n.Shards[0], 6000, log, link)
	state, err := s.Finish()
	if err != nil {
		t.Fatal(err)
	}
	defer state.Close()
	if d := n.Clients[0].Engine.KS.FirstDifference(state.Shards[0].KS, math.MaxInt); d != "" {
		t.Error(d)
	}
}
