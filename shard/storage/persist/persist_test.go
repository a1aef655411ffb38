package persist_test

import (
	"bytes"
	"flag"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const shards = 3

// For a longer run, use: go test ./shard/storage/persist -seeds 1000
var seeds = flag.Uint64("seeds", 12, "how many histories TestRestarts tries")

// node is a set of shards with a disk, which can crash and restart.
type node struct {
	t     *testing.T
	rand  *rand.Rand
	fs    *vfs.Memory
	store *persist.Store
	*nodetest.Harness
	epoch uint64
	// records holds every batch of records that has been in the log. committed is the last commit position that the
	// node reported.
	records   []recordBatch
	committed uint64
	// restoredPrepared counts the prepared transactions that the shards have restored.
	restoredPrepared int
	limits           map[topology.IncarnationID]uint64 // see Options.Limits
	shortOfSpace     bool                              // see availableBytes
}

type recordBatch struct {
	end  uint64
	data []byte
}

func (n *node) options(fs vfs.FS) persist.Options {
	return persist.Options{FS: fs, Log: changelog.New(), Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler),
		Policy: persist.Always, SegmentSize: 20_000, Limits: n.limits, AvailableBytes: n.availableBytes}
}

// start starts the node from the contents of its disk.
func (n *node) start() {
	n.t.Helper()
	o := n.options(n.fs)
	store, restored, err := persist.Open(o)
	if err != nil {
		n.t.Fatal(err)
	}
	n.store = store
	if end := o.Log.Last(); end < n.committed {
		n.t.Fatalf("the log ends at %d, but was committed up to %d", end, n.committed)
	}
	n.records = slices.DeleteFunc(n.records, func(r recordBatch) bool { return r.end > o.Log.Last() })
	o.Log.AddReader(func(r *changelog.Reader, data []byte, end uint64) {
		n.records = append(n.records, recordBatch{end, slices.Clone(data)})
		r.Commit(end)
	})
	if n.epoch > 0 {
		n.check(restored, o.Log.Last())
	}
	n.epoch++
	n.Harness = nodetest.New(n.t, n.rand, o.Log, shards, func(i int, c *enginetest.Harness) {
		if data, ok := restored.Shards[i]; ok {
			// The epoch may be older than n.epoch-1 if power was lost before the Opened record was durable.
			if data.Epoch >= n.epoch {
				n.t.Fatalf("shard %d has epoch %d, want less than %d", i, data.Epoch, n.epoch)
			}
			c.Engine.Adopt(data.KS, topology.Base{}, c.Now)
			if err := c.Engine.RestorePrepared(); err != nil {
				n.t.Fatal(err)
			}
			n.restoredPrepared += c.Engine.SagaCount()
		} else if n.committed > 0 {
			n.t.Fatalf("shard %d is missing", i)
		}
		c.Engine.Open(n.epoch)
	})
}

// expected returns the keys and transaction tables that result from the records up to position end.
func (n *node) expected(end uint64) (keyspaces []*keyspace.Keyspace) {
	for range shards {
		ks := keyspace.New(0, slot.Count, 1)
		ks.Advance(enginetest.StartTime)
		n.t.Cleanup(ks.Close)
		keyspaces = append(keyspaces, ks)
	}
	apply := func(p *changelog.Part) error {
		in := keyspace.NewImport(keyspaces[p.Shard], shard.Makers())
		defer in.Finish()
		return in.Apply(p.Operations)
	}
	for _, r := range n.records {
		if r.end > end {
			break
		}
		if err := changelog.Each(r.data, func(r *changelog.Record) error {
			if r.Kind == changelog.Changes {
				return r.Parts(apply)
			}
			return nil
		}); err != nil {
			n.t.Fatal(err)
		}
	}
	return keyspaces
}

// check compares the state that the node recovered from disk with what was in its log.
func (n *node) check(restored *persist.Restored, last uint64) {
	n.t.Helper()
	end := uint64(0) // position of the last record before the restart
	for _, r := range n.records {
		if r.end <= last {
			end = r.end
		}
	}
	keyspaces := n.expected(end)
	if n.committed == 0 && len(restored.Shards) < shards { // the shards' Opened records had not been committed yet
		return
	}
	for i, ks := range keyspaces {
		if diff := restored.Shards[i].KS.FirstDifference(ks, math.MaxInt); diff != "" {
			n.t.Fatalf("shard %d: %s", i, diff)
		}
		got, want := restored.Shards[i].KS.Txns.AppendSnapshot(nil), ks.Txns.AppendSnapshot(nil)
		if !bytes.Equal(got, want) {
			n.t.Fatalf("shard %d: transaction tables = %x, want %x", i, got, want)
		}
	}
}

// checkpoint runs a checkpoint round while the node keeps writing.
func (n *node) checkpoint() {
	err := n.store.Checkpoint(n.t.Context(), shard.NewList(n.Shards...), nil, func() uint64 {
		for range 20 {
			n.RandomOp()
		}
		return 0
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// TestRestarts restarts a node after clean shutdowns, crashes and power losses. The node must recover everything that
// was committed and nothing that was not logged. That includes prepared transactions and decisions.
func TestRestarts(t *testing.T) {
	slowtest.Skip(t)
	restoredPrepared := 0
	for seed := range *seeds {
		n := &node{t: t, rand: rand.New(rand.NewPCG(seed, 1)), fs: vfs.NewMemory()}
		n.start()
		for range 5 {
			for range 1 + n.rand.IntN(4) {
				for range n.rand.IntN(400) {
					n.RandomOp()
				}
				n.Log.Flush()
				if n.rand.IntN(3) == 0 {
					n.checkpoint()
				}
			}
			n.Log.Flush()
			committed, old := n.Log.Committed(), n.store
			switch n.rand.IntN(3) {
			case 0: // clean shutdown
				committed = n.Log.Last()
				if err := n.store.Close(); err != nil {
					t.Fatal(err)
				}
			case 1: // power loss
				n.fs = n.fs.AfterPowerLoss(n.rand.Uint64())
				defer old.Close()
			case 2: // kill -9
				n.fs = n.fs.AfterProcessExit()
				defer old.Close()
			}
			n.committed = committed
			n.start()
		}
		restoredPrepared += n.restoredPrepared
	}
	if restoredPrepared == 0 {
		t.Error("too little coverage: no prepared transaction was restored")
	}
}
