package persist_test

import (
	"flag"
	"fmt"
	"log/slog"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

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

// More: go test ./shard/storage/persist -seeds 1000
var seeds = flag.Uint64("seeds", 12, "how many histories TestRestarts tries")

// node is a node with some shards and a disk, which dies and starts again.
type node struct {
	t     *testing.T
	rand  *rand.Rand
	fs    *vfs.Memory
	store *persist.Store
	*nodetest.Node
	epoch uint64
	// records are all that was ever in the log, by their ends, and safe is how far the node has said it to be safe.
	records   []records
	committed uint64
}

type records struct {
	end  uint64
	data []byte
}

func (n *node) options(fs vfs.FS) persist.Options {
	return persist.Options{FS: fs, Log: changelog.New(), Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler), Policy: persist.Always, SegmentSize: 20_000}
}

// start starts the node with what is on its disk.
func (n *node) start() {
	n.t.Helper()
	o := n.options(n.fs)
	store, found, err := persist.Open(o)
	if err != nil {
		n.t.Fatal(err)
	}
	n.store = store
	if end := o.Log.Last(); end < n.committed {
		n.t.Fatalf("the log ends at %d, and was safe up to %d", end, n.committed)
	}
	n.records = slices.DeleteFunc(n.records, func(r records) bool { return r.end > o.Log.Last() })
	o.Log.AddReader(func(r *changelog.Reader, data []byte, end uint64) {
		n.records = append(n.records, records{end, slices.Clone(data)})
		r.Commit(end)
	})
	if n.epoch > 0 {
		n.check(found, o.Log.Last())
	}
	for _, p := range found.Prepared { // as if the others had not prepared
		o.Log.RestorePrepared(p.Saga, p.Position)
		o.Log.Decide(p.Saga, false)
	}
	n.epoch++
	n.Node = nodetest.New(n.t, n.rand, o.Log, shards, func(i int, c *enginetest.Harness) {
		if data, ok := found.Shards[i]; ok {
			if data.Epoch >= n.epoch { // it may have lost its power before it opened under the last one
				n.t.Fatalf("shard %d has epoch %d, in %d", i, data.Epoch, n.epoch)
			}
			c.Engine.Adopt(data.KS, changelog.Retained, c.Now)
		} else if n.committed > 0 {
			n.t.Fatalf("shard %d is gone", i)
		}
		c.Engine.Open(n.epoch)
	})
}

// expected returns what the log's records up to a position make of the shards, and the sagas that they leave prepared.
func (n *node) expected(end uint64) (all []*keyspace.Keyspace, prepared []string) {
	for range shards {
		ks := keyspace.New(0, slot.Count, 1)
		ks.Advance(enginetest.StartTime)
		n.t.Cleanup(ks.Close)
		all = append(all, ks)
	}
	waiting := map[changelog.Saga][]changelog.Part{}
	var order []changelog.Saga
	apply := func(p *changelog.Part) error {
		in := keyspace.NewImport(all[p.Shard], shard.Makers())
		defer in.Finish()
		return in.Apply(p.Operations)
	}
	for _, r := range n.records {
		if r.end > end {
			break
		}
		if err := changelog.Each(r.data, func(r *changelog.Record) error {
			switch r.Kind {
			case changelog.Changes:
				return r.Parts(apply)
			case changelog.Prepared:
				order = append(order, r.Saga)
				waiting[r.Saga] = []changelog.Part{}
				return r.Parts(func(p *changelog.Part) error {
					waiting[r.Saga] = append(waiting[r.Saga], *p)
					return nil
				})
			case changelog.Committed:
				for _, p := range waiting[r.Saga] {
					if err := apply(&p); err != nil {
						return err
					}
				}
				delete(waiting, r.Saga)
			case changelog.Aborted:
				delete(waiting, r.Saga)
			}
			return nil
		}); err != nil {
			n.t.Fatal(err)
		}
	}
	for _, s := range order {
		if parts, waits := waiting[s]; waits {
			prepared = append(prepared, fmt.Sprintf("%d/%d", s.ID, len(parts)))
		}
	}
	return all, prepared
}

// check compares what a node has found on its disk with what was in its log.
func (n *node) check(found *persist.Restored, last uint64) {
	n.t.Helper()
	end := uint64(0) // the last record before the restart
	for _, r := range n.records {
		if r.end <= last {
			end = r.end
		}
	}
	all, prepared := n.expected(end)
	if n.committed == 0 && len(found.Shards) < shards { // not even their opening was safe
		return
	}
	for i, ks := range all {
		if how := found.Shards[i].KS.Differences(ks, math.MaxInt); how != "" {
			n.t.Fatalf("shard %d: %s", i, how)
		}
	}
	var got []string
	for _, p := range found.Prepared {
		got = append(got, fmt.Sprintf("%s/%d", p.Metadata, len(p.Parts)))
	}
	if !slices.Equal(got, prepared) {
		n.t.Fatalf("prepared are %v, not %v", got, prepared)
	}
}

// checkpoint makes a round of checkpoints, while the node works.
func (n *node) checkpoint() {
	err := n.store.Checkpoint(n.t.Context(), n.Shards, func() uint64 {
		for range 20 {
			n.RandomOp()
		}
		return 0
	})
	if err != nil {
		n.t.Fatal(err)
	}
}

// TestRestarts: a node that has ended in any way finds all that was safe, each saga whole or still prepared, and
// nothing else.
func TestRestarts(t *testing.T) {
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
			case 0: // an orderly end
				committed = n.Log.Last()
				if err := n.store.Close(); err != nil {
					t.Fatal(err)
				}
			case 1: // a loss of power
				n.fs = n.fs.AfterPowerLoss(n.rand.Uint64())
				defer old.Close()
			case 2: // kill -9
				n.fs = n.fs.AfterProcessExit()
				defer old.Close()
			}
			n.committed = committed
			n.start()
		}
	}
}
