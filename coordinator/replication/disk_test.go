package replication

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// onDisk makes the replica store its files in dir.
func onDisk(dir string) func(*Options) {
	return func(o *Options) {
		o.Disk = DiskOptions{
			Files: vfs.OS{}, Dir: dir,
			Policy: func() persist.Policy { return persist.Never }, MinRewriteSize: func() int64 {
				return math.MaxInt64
			},
			ShardsDurable: func(uint64) bool { return true }, AwaitRecoveryPoint: func(context.Context) error {
				return nil
			},
		}
	}
}

// switchOver tells the replica's node that it has become the primary of a shard, and returns the shard's data.
func (p *pair) switchOver(shard int) *keyspace.Keyspace {
	p.t.Helper()
	p.awaitCommit()
	topo := *p.topo.Load()
	topo.Self, topo.Assignments = 2, slices.Clone(topo.Assignments)
	topo.Assignments[shard] = topology.Assignment{
		Primary: 2, Epoch: 2, SinceEpoch: 2, PromotedFrom: 1, Base: topology.Base{Log: 1, Position: p.node.Log.Last()},
	}
	ks := p.replica.Promote(&topo, []int{shard})[shard].KS
	if ks == nil {
		p.t.Fatal("the shard was not switched over")
	}
	return ks
}

// TestReplicaOnDisk verifies that a replica's files hold all committed changes, even after rewrites under load and
// after a disk error.
func TestReplicaOnDisk(t *testing.T) {
	for seed := range uint64(4) {
		dir := t.TempDir()
		p := newPair(t, seed, onDisk(dir))
		p.work(3000)
		p.primary.ApplyTopology(p.topo.Load())
		p.workUntil("the replica to be in sync", p.synced)
		dm, replica := diskManager{p.replica}, p.replica.findLocal(1)
		for round := range seed {
			p.work(500)
			replica.whenApplied(func() {
				if round == 1 {
					dm.handleError(replica, errors.New("the disk is full"))
				}
				dm.startRewrite(replica)
			})
			for hasMore := true; hasMore; p.work(100) {
				replica.whenApplied(func() { hasMore = dm.saveChunk(replica) })
			}
			dm.save(replica, p.topo.Load())
		}
		p.work(500)
		p.awaitCommit()
		p.replica.Stop()
		if names, _ := filepath.Glob(filepath.Join(dir, "1", "*.copy")); len(names) != 1 {
			t.Errorf("seed %d: got files %v, want one", seed, names)
		}
		f, l, err := loadFiles(vfs.OS{}, replicaDir(dir, 1), 0, 0)
		if err = errors.Join(err, f.close()); err != nil {
			t.Fatal(err)
		}
		p.compare(l.IntoStandby().Finish())
	}
}

// TestBaseLoader verifies that a node finds the data of promoted shards in its replica files if it stopped before
// checkpointing them.
func TestBaseLoader(t *testing.T) {
	dir := t.TempDir()
	p := newPair(t, 1, onDisk(dir))
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.work(1000)
	p.awaitCommit()
	p.promoteAndCompare()
	loader := BaseLoader{Files: vfs.OS{}, Dir: dir, Logger: slog.Default()}
	found := &replay.State{Shards: map[int]replay.Shard{}}
	defer loader.Close()
	for n := range shards {
		found.Shards[n] = replay.Shard{KS: loader.Base(n, 1)}
	}
	p.compare(found, nil)
}

// TestSwitchedOverShardStaysOnDisk verifies that a replica's files keep a switched-over shard until it is checkpointed,
// even if the files are rewritten first. A rewrite is likely at that point, because the replica has just shrunk.
func TestSwitchedOverShardStaysOnDisk(t *testing.T) {
	dir, durable := t.TempDir(), new(atomic.Bool)
	p := newPair(t, 1, onDisk(dir), func(o *Options) {
		o.Disk.ShardsDurable = func(uint64) bool { return durable.Load() }
	})
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(true)
	extracted := p.switchOver(0)
	defer extracted.Close()
	dm, replica := diskManager{p.replica}, p.replica.findLocal(1)
	replica.whenApplied(func() { dm.startRewrite(replica) })
	dm.save(replica, p.topo.Load())

	crashed := t.TempDir()
	var err error
	replica.whenApplied(func() { err = os.CopyFS(crashed, os.DirFS(dir)) })
	o := BaseLoader{Files: vfs.OS{}, Dir: crashed, Logger: slog.Default()}
	defer o.Close()
	ks := o.Base(0, 1)
	if err != nil || ks == nil {
		t.Fatal("the shard is missing after a restart: ", err)
	}
	defer ks.Close()
	if diff := ks.FirstDifference(extracted, math.MaxInt); diff != "" {
		t.Error(diff)
	}

	durable.Store(true)
	dm.save(replica, p.topo.Load())
	if names, _ := filepath.Glob(filepath.Join(dir, "1", "*.copy")); len(names) != 1 {
		t.Errorf("after the checkpoint: got files %v, want one", names)
	}
}

// TestArrivingShardStaysOnDisk verifies that a replica's files hold a shard as soon as its move has committed, even if
// a rewrite became due during the move.
func TestArrivingShardStaysOnDisk(t *testing.T) {
	const move = 10
	dir := t.TempDir()
	p := newPair(t, 1, onDisk(dir))
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(true)
	var chunks [][]byte
	var err error
	p.node.Shards[0].TestingCall(func(e *engine.Engine) {
		e.BeginExport(move)
		e.Seal()
		for done := false; !done; {
			var chunk []byte
			if chunk, done = e.ExportChunk(move, 1000); chunk != nil {
				chunks = append(chunks, slices.Clone(chunk))
			}
		}
		e.Close()
		e.EndExport(false)
		e.BeginImport(move, shard.Makers())
		err = e.ImportChunk(chunks[0])
	})
	p.awaitCommit()

	dm, replica := diskManager{p.replica}, p.replica.findLocal(1)
	replica.whenApplied(func() { dm.rewrite(replica, p.topo.Load()) })
	dm.save(replica, p.topo.Load())

	p.node.Shards[0].TestingCall(func(e *engine.Engine) {
		for _, chunk := range chunks[1:] {
			err = errors.Join(err, e.ImportChunk(chunk))
		}
		err = errors.Join(err, e.EndImport(enginetest.StartTime))
		e.Open(2)
	})
	p.awaitCommit()
	crashed := t.TempDir()
	replica.whenApplied(func() { err = errors.Join(err, os.CopyFS(crashed, os.DirFS(dir))) })
	if err != nil {
		t.Fatal(err)
	}
	f, l, err := loadFiles(vfs.OS{}, replicaDir(crashed, 1), 0, 0)
	if err = errors.Join(err, f.close()); err != nil {
		t.Fatal(err)
	}
	loaded := l.IntoStandby()
	if epoch := loaded.Epochs()[0]; epoch != 2 {
		t.Fatalf("after a restart, the replica has the shard at epoch %d, want 2", epoch)
	}
	p.compare(loaded.Finish())
}

// TestSwitchoverWithoutFinalRecord verifies that a switched-over shard is found after a restart, even if the link
// closed before the primary's record of the switchover arrived.
func TestSwitchoverWithoutFinalRecord(t *testing.T) {
	dir := t.TempDir()
	p := newPair(t, 1, onDisk(dir))
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(true)
	p.awaitCommit()
	extracted := p.switchOver(0)
	defer extracted.Close()
	p.replica.Stop()
	loader := BaseLoader{Files: vfs.OS{}, Dir: dir, Logger: slog.Default()}
	defer loader.Close()
	ks := loader.Base(0, 1)
	if ks == nil {
		t.Fatal("the shard is missing after a restart")
	}
	defer ks.Close()
	if diff := ks.FirstDifference(extracted, math.MaxInt); diff != "" {
		t.Error(diff)
	}
}

// TestSwitchoverIsDurable verifies that a shard is switched over only once it is in the replica's files, and that the
// files are synced before the shard opens. Otherwise the new primary's log could survive a crash without the data that
// it modifies.
func TestSwitchoverIsDurable(t *testing.T) {
	p := newPair(t, 1, onDisk(t.TempDir()), func(o *Options) {
		o.Disk.Policy = func() persist.Policy { return persist.EverySecond }
	})
	p.work(100)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(true)
	topo := *p.topo.Load()
	topo.Epoch++
	p.topo.Advance(&topo)
	dm, replica, fs := diskManager{p.replica}, p.replica.findLocal(1), vfs.NewMemory()
	replica.whenApplied(func() {
		_ = replica.disk.files.Close()
		replica.disk.files.Spool, _ = persist.OpenSpool(fs, nil)
		replica.standby.MarkUnsaved()
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*pollInterval)
	defer cancel()
	if err := p.primary.Switchover(ctx, 2, []int{0}, true); !errors.Is(err, context.DeadlineExceeded) || !p.synced() {
		t.Fatal("switchover should wait while the files lack the shard: ", err)
	}
	dm.save(replica, p.topo.Load())
	if dm.unsavedShards(replica) != 0 || fs.Syncs() == 0 {
		t.Error("the replica reported its files as saved before syncing them")
	}
	before := fs.Syncs()
	extracted := p.switchOver(0)
	if extracted.Close(); fs.Syncs() == before {
		t.Error("the shard was returned before its last changes were synced")
	}
}

// TestRewriteDoesNotDelaySwitchover verifies that shards count as saved during a rewrite if the older files hold them.
// Rewrites often start right after shards have moved.
func TestRewriteDoesNotDelaySwitchover(t *testing.T) {
	p := newPair(t, 1, onDisk(t.TempDir()))
	p.work(100)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	topo := *p.topo.Load()
	topo.Self, topo.Members = 2, []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}}
	topo.Members[0].InSync[0] = topology.Replica{Member: 2, IncarnationID: 2}
	dm, replica := diskManager{p.replica}, p.replica.findLocal(1)
	for _, wantUnsaved := range []uint64{shards, 0} {
		replica.whenApplied(func() {
			if replica.disk.completeLayout = 0; wantUnsaved > 0 {
				replica.standby.MarkUnsaved()
			}
			dm.rewrite(replica, &topo)
		})
		if got := dm.unsavedShards(replica); got != wantUnsaved {
			t.Errorf("got %d unsaved shards, want %d", got, wantUnsaved)
		}
		dm.save(replica, &topo)
	}
}

// TestSwitchedOverReplicaIsNotReset verifies that a replica cannot be reset while it may hold the only durable copy of
// switched-over shards. It reports epoch 0 until those shards are in the new primary's own data directory.
func TestSwitchedOverReplicaIsNotReset(t *testing.T) {
	var durable atomic.Bool
	p := newPair(t, 1, onDisk(t.TempDir()), func(o *Options) {
		o.Disk.ShardsDurable = func(uint64) bool { return durable.Load() }
	})
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	extracted := p.switchOver(0)
	defer extracted.Close()
	p.replica.releaseUnneeded(p.topo.Load())
	l := p.primary.remote[topology.Replica{Member: 2, IncarnationID: 2}].link.Load()
	for _, want := range []uint64{0, p.topo.Load().Epoch} {
		if got, err := l.requestUint64(t.Context(), frameGetEpoch); got != want || err != nil {
			t.Errorf("durable %v: got epoch %d, %v", durable.Load(), got, err)
		}
		durable.Store(true)
	}
}

// TestBaseLoaderPrefersNewest verifies that the latest data is used if a shard is in the replicas of several successive
// primaries.
func TestBaseLoaderPrefersNewest(t *testing.T) {
	shardsAt := func(epoch uint64) map[int]replay.Shard {
		return map[int]replay.Shard{0: {Epoch: epoch, KS: keyspace.New(0, 1, 0)}}
	}
	for _, newest := range []*replay.State{{Shards: shardsAt(2)}, {HandedOff: shardsAt(2)}} {
		want := cmp.Or(newest.Shards[0].KS, newest.HandedOff[0].KS)
		loader := BaseLoader{
			loaded: true, replicas: []*replay.State{{Shards: shardsAt(1)}, newest, {Shards: shardsAt(3)}},
		}
		got := loader.Base(0, 2)
		if got != want {
			t.Error("the shard was restored without its last primary's changes")
		}
		got.Close()
		loader.Close()
	}
}

// TestFailedSyncBlocksSwitchover verifies that after a failed fsync, no shard is switched over to the replica until it
// has written new files.
func TestFailedSyncBlocksSwitchover(t *testing.T) {
	p := newPair(t, 1, onDisk(t.TempDir()), func(o *Options) {
		o.Disk.Policy = func() persist.Policy { return persist.EverySecond }
	})
	p.work(100)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(true)
	topo := *p.topo.Load()
	topo.Epoch++
	p.topo.Advance(&topo)
	dm, replica, fs := diskManager{p.replica}, p.replica.findLocal(1), vfs.NewMemory()
	replica.whenApplied(func() {
		_ = replica.disk.files.Close()
		replica.disk.files.Spool, _ = persist.OpenSpool(fs, nil)
		replica.standby.MarkUnsaved()
	})
	dm.save(replica, &topo)
	fs.SetFail(func(op, _ string) error {
		if op == "sync" {
			return errors.New("input/output error")
		}
		return nil
	})
	ctx, cancel := context.WithTimeout(t.Context(), 5*pollInterval)
	defer cancel()
	if err := p.primary.Switchover(ctx, 2, []int{0}, true); !errors.Is(err, context.DeadlineExceeded) || !p.synced() {
		t.Fatal("switchover should wait after a failed sync: ", err)
	}
	if dm.unsavedShards(replica) == 0 {
		t.Fatal("a replica without files counts as saved")
	}
	replica.whenApplied(func() { replica.disk.failedAt = replica.disk.failedAt.Add(-diskRetryDelay) })
	switchbackTopo := topo
	switchbackTopo.Self, switchbackTopo.Assignments = 2, []topology.Assignment{{Primary: 1, PreferredPrimary: 2}}
	switchbackTopo.Members = []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}}
	if dm.saveForSwitchback(&switchbackTopo); dm.unsavedShards(replica) != 0 {
		t.Error("the replica was not saved for the switchback after the disk recovered")
	}
}
