package replication

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// onDisk makes the partner keep its copy in a folder.
func onDisk(dir string) func(*Options) {
	return func(o *Options) {
		o.Disk = DiskOptions{
			Dir: dir, Policy: func() persist.Policy { return persist.Never }, MinRewriteSize: func() int64 { return math.MaxInt64 },
			ShardsDurable: func(uint64) bool { return true }, AwaitRecoveryPoint: func(context.Context) error { return nil },
		}
	}
}

// TestCopyOnDisk: the files of a copy have all that is safe, also if they were written anew while it changed, after a failure of the
// disk too.
func TestReplicaOnDisk(t *testing.T) {
	for seed := range uint64(4) {
		dir := t.TempDir()
		p := newPair(t, seed, onDisk(dir))
		p.work(3000)
		p.primary.ApplyTopology(p.topo.Load())
		p.until("the partner is in sync", p.synced)
		k, c := diskManager{p.replica}, p.replica.findLocal(1)
		for round := range seed {
			p.work(500)
			c.whenApplied(func() {
				if round == 1 {
					k.handleError(c, errors.New("the disk is full"))
				}
				k.startRewrite(c)
			})
			for more := true; more; p.work(100) {
				c.whenApplied(func() { more = k.saveChunk(c) })
			}
			k.save(c, p.topo.Load())
		}
		p.work(500)
		p.awaitCommit()
		p.replica.Stop()
		if names, _ := filepath.Glob(filepath.Join(dir, "1", "*.copy")); len(names) != 1 {
			t.Errorf("seed %d: the files are %v", seed, names)
		}
		f, l, err := loadFiles(replicaDir(dir, 1), 0)
		if err = errors.Join(err, f.close()); err != nil {
			t.Fatal(err)
		}
		p.compare(l.Finish(nil, false).Finish())
	}
}

// TestOrigins: a node that ends before it has checkpoints of what it took over finds that among its copies.
func TestBaseLoader(t *testing.T) {
	dir := t.TempDir()
	p := newPair(t, 1, onDisk(dir))
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.work(1000)
	p.awaitCommit()
	p.promoteAndCompare()
	o, found := BaseLoader{Dir: dir, Logger: slog.Default()}, &replay.State{Shards: map[int]replay.Shard{}}
	defer o.Close()
	for n := range shards {
		found.Shards[n] = replay.Shard{KS: o.Base(n, 1)}
	}
	p.compare(found, nil)
}

// TestHandedStaysOnDisk: the files of a copy keep shards that were handed over to this node until it has checkpoints of them, also if they
// are written anew meanwhile. That is due at once, as the copy has become small.
func TestSwitchedOverShardStaysOnDisk(t *testing.T) {
	dir, durable := t.TempDir(), new(atomic.Bool)
	p := newPair(t, 1, onDisk(dir), func(o *Options) { o.Disk.ShardsDurable = func(uint64) bool { return durable.Load() } })
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.node.DecideAll(true)
	p.node.Shards[0].Call((*engine.Engine).Close)
	p.awaitCommit()
	handed, err := p.replica.AcceptSwitchover(1, []int{0})
	if err != nil || handed[0].KS == nil {
		t.Fatal("the shard is not handed over: ", err)
	}
	defer handed[0].KS.Close()
	k, c := diskManager{p.replica}, p.replica.findLocal(1)
	c.whenApplied(func() { k.startRewrite(c) })
	k.save(c, p.topo.Load())

	crashed := t.TempDir()
	c.whenApplied(func() { err = os.CopyFS(crashed, os.DirFS(dir)) })
	o := BaseLoader{Dir: crashed, Logger: slog.Default()}
	defer o.Close()
	ks := o.Base(0, 1)
	if err != nil || ks == nil {
		t.Fatal("the next process does not find the shard: ", err)
	}
	defer ks.Close()
	if d := ks.Differences(handed[0].KS, math.MaxInt); d != "" {
		t.Error(d)
	}

	durable.Store(true)
	k.save(c, p.topo.Load())
	if names, _ := filepath.Glob(filepath.Join(dir, "1", "*.copy")); len(names) != 1 {
		t.Errorf("with checkpoints the files are %v", names)
	}
}

// TestHandedWithoutLastRecord: the link may end before the owner's log says that a shard has left. The next process finds it all the same.
func TestSwitchoverWithoutFinalRecord(t *testing.T) {
	dir := t.TempDir()
	p := newPair(t, 1, onDisk(dir))
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.node.DecideAll(true)
	p.awaitCommit()
	handed, err := p.replica.AcceptSwitchover(1, []int{0})
	if err != nil || handed[0].KS == nil {
		t.Fatal("the shard is not handed over: ", err)
	}
	defer handed[0].KS.Close()
	p.replica.Stop()
	o := BaseLoader{Dir: dir, Logger: slog.Default()}
	defer o.Close()
	ks := o.Base(0, 1)
	if ks == nil {
		t.Fatal("the next process does not find the shard")
	}
	defer ks.Close()
	if d := ks.Differences(handed[0].KS, math.MaxInt); d != "" {
		t.Error(d)
	}
}

// TestHandedIsDurable: a shard is handed over only once the partner's files have it, and these are durable before it opens there. Else the
// new owner's log could outlive what it changes.
func TestSwitchoverIsDurable(t *testing.T) {
	p := newPair(t, 1, onDisk(t.TempDir()), func(o *Options) { o.Disk.Policy = func() persist.Policy { return persist.EverySecond } })
	p.work(100)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.node.DecideAll(true)
	d := *p.topo.Load()
	d.Epoch++
	p.topo.Advance(&d)
	k, c, fs := diskManager{p.replica}, p.replica.findLocal(1), vfs.NewMemory()
	c.whenApplied(func() {
		_ = c.disk.files.Close()
		c.disk.files.Spool, _ = persist.OpenSpool(fs, nil)
		c.standby.MarkUnsaved()
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*pollInterval)
	defer cancel()
	if err := p.primary.Switchover(ctx, 2, []int{0}, true); !errors.Is(err, context.DeadlineExceeded) || !p.synced() {
		t.Fatal("while the files lack the shard: ", err)
	}
	k.save(c, p.topo.Load())
	if k.unsavedShards(c) != 0 || fs.Syncs() == 0 {
		t.Error("the owner goes on before the files are durable")
	}
	before := fs.Syncs()
	handed, err := p.replica.AcceptSwitchover(1, []int{0})
	if err != nil {
		t.Fatal(err)
	}
	if handed[0].KS.Close(); fs.Syncs() == before {
		t.Error("the shard opens before its last changes are durable")
	}
}

// TestRewriteHoldsNothingUp: files are written anew just after shards have moved. Shards are handed over meanwhile, if the older files have them.
func TestRewriteDoesNotDelaySwitchover(t *testing.T) {
	p := newPair(t, 1, onDisk(t.TempDir()))
	p.work(100)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	d := *p.topo.Load()
	d.Self, d.Members = 2, []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}}
	d.Members[0].InSync[0] = topology.Replica{Member: 2, IncarnationID: 2}
	k, c := diskManager{p.replica}, p.replica.findLocal(1)
	for _, lacks := range []uint64{shards, 0} {
		c.whenApplied(func() {
			if c.disk.completeLayout = 0; lacks > 0 {
				c.standby.MarkUnsaved()
			}
			k.rewrite(c, &d)
		})
		if got := k.unsavedShards(c); got != lacks {
			t.Errorf("the files lack %d shards, not %d", got, lacks)
		}
		k.save(c, &d)
	}
}

// TestHandedIsNotReplaced: the owner hears that it may replace the copy only once what it has handed over is among the partner's own data on the disk.
func TestSwitchedOverReplicaIsNotReset(t *testing.T) {
	var durable atomic.Bool
	p := newPair(t, 1, onDisk(t.TempDir()), func(o *Options) { o.Disk.ShardsDurable = func(uint64) bool { return durable.Load() } })
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	handed, err := p.replica.AcceptSwitchover(1, []int{0})
	if err != nil {
		t.Fatal(err)
	}
	defer handed[0].KS.Close()
	p.replica.releaseUnneeded(p.topo.Load())
	l := p.primary.remote[topology.Replica{Member: 2, IncarnationID: 2}].link.Load()
	for _, want := range []uint64{0, p.topo.Load().Epoch} {
		if got, err := l.requestUint64(t.Context(), frameGetEpoch); got != want || err != nil {
			t.Errorf("secured %v: epoch %d, %v", durable.Load(), got, err)
		}
		durable.Store(true)
	}
}

// TestNewestOrigin: a shard may be in the copies of several processes that had it one after the other. The last one's data counts.
func TestBaseLoaderPrefersNewest(t *testing.T) {
	at := func(epoch uint64) map[int]replay.Shard {
		return map[int]replay.Shard{0: {Epoch: epoch, KS: keyspace.New(0, 1, 0)}}
	}
	for _, newest := range []*replay.State{{Shards: at(2)}, {HandedOff: at(2)}} {
		want := cmp.Or(newest.Shards[0].KS, newest.HandedOff[0].KS)
		o := BaseLoader{loaded: true, replicas: []*replay.State{{Shards: at(1)}, newest, {Shards: at(3)}}}
		got := o.Base(0, 2)
		if got != want {
			t.Error("the shard comes back without what its last owner has changed")
		}
		got.Close()
		o.Close()
	}
}

// TestFailedSyncStopsExchange: no shard is handed over to a partner whose files have not become durable, until it has new ones.
func TestFailedSyncBlocksSwitchover(t *testing.T) {
	p := newPair(t, 1, onDisk(t.TempDir()), func(o *Options) { o.Disk.Policy = func() persist.Policy { return persist.EverySecond } })
	p.work(100)
	p.primary.ApplyTopology(p.topo.Load())
	p.until("the partner is in sync", p.synced)
	p.node.DecideAll(true)
	d := *p.topo.Load()
	d.Epoch++
	p.topo.Advance(&d)
	k, c, fs := diskManager{p.replica}, p.replica.findLocal(1), vfs.NewMemory()
	c.whenApplied(func() {
		_ = c.disk.files.Close()
		c.disk.files.Spool, _ = persist.OpenSpool(fs, nil)
		c.standby.MarkUnsaved()
	})
	k.save(c, &d)
	fs.SetFail(func(op, _ string) error {
		if op == "sync" {
			return errors.New("input/output error")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*pollInterval)
	defer cancel()
	if err := p.primary.Switchover(ctx, 2, []int{0}, true); !errors.Is(err, context.DeadlineExceeded) || !p.synced() {
		t.Fatal("though the sync has failed: ", err)
	}
	if k.unsavedShards(c) == 0 {
		t.Fatal("a copy without files counts as saved")
	}
	c.whenApplied(func() { c.disk.failedAt = c.disk.failedAt.Add(-diskRetryDelay) })
	temporary := d
	temporary.Self, temporary.Assignments = 2, []topology.Assignment{{Primary: 1, PreferredPrimary: 2}}
	temporary.Members = []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}}
	if k.saveForSwitchback(&temporary); k.unsavedShards(c) != 0 {
		t.Error("a node whose disk works again does not get back what it has lent")
	}
}
