package replication

import (
	"errors"
	"log/slog"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// durablePair is a pair whose replica is in sync and has a disk.
type durablePair struct {
	*pair
	fs      *vfs.Memory
	journal *persist.Store
}

func openJournal(t *testing.T, fs vfs.FS) (*persist.Store, *persist.Restored) {
	t.Helper()
	journal, restored, err := persist.Open(persist.Options{
		FS: fs, Log: changelog.New(), Makers: shard.Makers(), Logger: slog.New(slog.DiscardHandler),
		Policy: persist.Always, SegmentSize: 50_000,
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = journal.Close() })
	return journal, restored
}

func newDurablePair(t *testing.T, seed uint64) *durablePair {
	p := &durablePair{fs: vfs.NewMemory()}
	p.journal, _ = openJournal(t, p.fs)
	p.pair = newPair(t, seed, func(o *Options) { o.Journal, o.Shards = p.journal, shard.NewList() })
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	return p
}

// checkpoint runs a checkpoint round on the replica's node, and reports whether it was complete.
func (p *durablePair) checkpoint() bool {
	if err := p.journal.Checkpoint(p.t.Context(), shard.NewList(), p.replica, nil); err != nil {
		p.t.Error(err)
	}
	return !p.journal.CheckpointDue(0, 0)
}

// afterPowerLoss returns the next incarnation of the replica's node, and its topology.
func (p *durablePair) afterPowerLoss() (*Manager, *topology.Topology) {
	topo := *p.topo.Load()
	topo.Self, topo.LastIncarnationID, topo.Assignments = 2, 3, slices.Clone(topo.Assignments)
	topo.Members = []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 3}}
	return p.restart(&topo, true), &topo
}

func (p *durablePair) restart(topo *topology.Topology, rejoined bool) *Manager {
	journal, restored := openJournal(p.t, p.fs.AfterPowerLoss(p.node.Rand.Uint64()))
	mgr := New(Options{
		Journal: journal, Topology: topology.NewStore(topo), Clock: clock.System(),
		Network: NewTestNetwork(p.t, true), Logger: slog.New(slog.DiscardHandler), System: p.replica.opts.System,
		Catalog: replicaCatalog{}, Log: changelog.New(), Memory: Memory{Node: &engine.Memory{}},
	})
	mgr.Restore(restored.Copies, topo, rejoined)
	p.t.Cleanup(mgr.Stop)
	return mgr
}

// TestReplicaOnDisk verifies that a replica's disk holds all committed changes, even after checkpoints under load.
func TestReplicaOnDisk(t *testing.T) {
	for seed := range uint64(4) {
		p := newDurablePair(t, seed)
		for range seed {
			var done atomic.Bool
			go func() {
				defer done.Store(true)
				if !p.checkpoint() {
					t.Error("the checkpoint round was abandoned")
				}
			}()
			p.workUntil("the checkpoint round to end", done.Load)
		}
		p.work(500)
		p.awaitCommit()
		restarted, _ := p.afterPowerLoss()
		p.compare(restarted.TestingTakeReplica(1))
	}
}

// TestSealOfRestoredReplicaEnds verifies that a replica without a link survives a new version of its sealed log.
func TestSealOfRestoredReplicaEnds(t *testing.T) {
	restarted, topo := newDurablePair(t, 1).afterPowerLoss()
	for version := range uint64(2) {
		next := *topo
		next.Members = slices.Clone(topo.Members)
		next.Members[0].LogVersion = version
		restarted.Promote(&next, nil)
		if stored, _, err := restarted.Seal(t.Context(), 1, version); err != nil || stored == 0 {
			t.Errorf("version %d: got position %d, %v", version, stored, err)
		}
	}
}

// TestUnusableReplicaIsNotRestored verifies that a restart does not revive a replica whose data is known to be wrong.
func TestUnusableReplicaIsNotRestored(t *testing.T) {
	for _, withCheckpoint := range []bool{false, true} {
		p := newDurablePair(t, 1)
		p.primary.Stop() // The primary would otherwise replace the replica.
		r := p.replica.findLocal(1)
		r.whenIdle(func() { r.fail(errDiverged) })
		if withCheckpoint {
			p.checkpoint()
		}
		if err := p.journal.Sync(); err != nil {
			t.Fatal(err)
		}
		if restarted, _ := p.afterPowerLoss(); restarted.findLocal(1) != nil {
			t.Errorf("checkpoint %v: the replica has been restored", withCheckpoint)
		}
	}
}

// TestInterruptedSwitchover verifies that a node finds a shard that was switched over to it after a restart, whether or
// not it had released the shard or taken a checkpoint. The primary's record of the switchover never arrives.
func TestInterruptedSwitchover(t *testing.T) {
	for _, progress := range []string{"none", "released", "checkpoint"} {
		p := newDurablePair(t, 1)
		p.node.ResolveAll(true)
		p.awaitCommit()
		base := topology.Base{Log: 1, Position: p.node.Log.Last()}
		if progress != "none" {
			p.replica.findLocal(1).release(0, 1, base)
			if err := errors.Join(p.replica.copies.awaitCopies(t.Context(), []int{0}), p.journal.Sync()); err != nil {
				t.Fatal(err)
			}
		}
		if progress == "checkpoint" && !p.checkpoint() {
			t.Error("the checkpoint round was abandoned")
		}
		restarted, topo := p.afterPowerLoss()
		topo.Assignments[0] = topology.Assignment{Primary: 2, Epoch: 3, SinceEpoch: 2,
			Origin: topology.Origin{Kind: topology.OriginFailedOver, From: 2, Base: base}}
		ks := restarted.Promote(topo, []int{0})[0].KS
		if ks == nil {
			t.Fatalf("%s: the shard is missing", progress)
		}
		if diff := ks.FirstDifference(p.node.Clients[0].Engine.KS, math.MaxInt); diff != "" {
			t.Errorf("%s: %s", progress, diff)
		}
		ks.Close()
	}
}

// TestSwitchoversDuringCheckpoints verifies that a round is completed although a shard leaves the replica while it
// runs, before or after the shard's checkpoint.
func TestSwitchoversDuringCheckpoints(t *testing.T) {
	for _, during := range []string{"0000-r1.new", "0001-r1.new"} {
		p := newDurablePair(t, 1)
		p.node.ResolveAll(true)
		p.awaitCommit()
		base := topology.Base{Log: 1, Position: p.node.Log.Last()}
		release := sync.OnceValue(func() error {
			p.replica.findLocal(1).release(0, 1, base)
			return p.replica.copies.awaitCopies(t.Context(), []int{0})
		})
		p.fs.SetFail(func(op, path string) error {
			if op == "write" && strings.HasSuffix(path, during) {
				return release()
			}
			return nil
		})
		if !p.checkpoint() {
			t.Errorf("%s: the checkpoint round was abandoned", during)
		}
		restarted, _ := p.afterPowerLoss()
		ks := restarted.copies.take(0, func(c replay.Shard) bool { return c.Base == base }).KS
		if ks == nil {
			t.Fatalf("%s: the shard is missing", during)
		}
		if diff := ks.FirstDifference(p.node.Clients[0].Engine.KS, math.MaxInt); diff != "" {
			t.Errorf("%s: %s", during, diff)
		}
		ks.Close()
	}
}

// beginMove makes the primary export a shard and begin to import it again. It returns once the replica has applied the
// first chunk. The returned function sends the other chunks.
func (p *durablePair) beginMove() (finish func()) {
	const move = 10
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
	if _, requestErr := p.link().request(p.t.Context(), requestInventory); err != nil || requestErr != nil {
		p.t.Fatal(err, requestErr)
	}
	return func() {
		p.node.Shards[0].TestingCall(func(e *engine.Engine) {
			for _, chunk := range chunks[1:] {
				err = errors.Join(err, e.ImportChunk(chunk))
			}
			err = errors.Join(err, e.EndImport(enginetest.StartTime))
			e.Open(2)
		})
		p.awaitCommit()
		if err != nil {
			p.t.Fatal(err)
		}
	}
}

// TestInterruptedMoveAllowsCheckpoints verifies that a replica whose primary has stopped in the middle of a move does
// not keep the journal from being shortened.
func TestInterruptedMoveAllowsCheckpoints(t *testing.T) {
	p := newDurablePair(t, 1)
	p.beginMove()
	p.primary.cancel()
	for !p.replica.findLocal(1).disconnectedFor(0) {
		time.Sleep(time.Millisecond)
	}
	if !p.checkpoint() {
		t.Error("the checkpoint round was abandoned")
	}
}

// TestArrivingShardStaysOnDisk verifies that a checkpoint round shortens the journal during a move to the primary, but
// does not remove the start of the move.
func TestArrivingShardStaysOnDisk(t *testing.T) {
	p := newDurablePair(t, 1)
	p.workUntil("the journal to have several segments", func() bool { return p.journal.Bytes() > 100_000 })
	finish := p.beginMove()
	before := p.journal.Bytes()
	if !p.checkpoint() || p.journal.Bytes() >= before {
		t.Errorf("the journal had %d bytes before the round, and has %d", before, p.journal.Bytes())
	}
	finish()
	restarted, topo := p.afterPowerLoss()
	topo.Assignments[0].Epoch = 2
	p.compare(restarted.TestingTakeReplica(1))
}

func (p *durablePair) link() *replicaLink {
	return p.primary.findRemote(2).link.Load()
}

// TestAcknowledgementWaitsForSync verifies that under appendfsync always a replica keeps reading while its disk syncs,
// and acknowledges only afterwards.
func TestAcknowledgementWaitsForSync(t *testing.T) {
	p := newDurablePair(t, 1)
	p.awaitCommit()
	resume := make(chan struct{})
	p.fs.SetFail(func(op, _ string) error {
		if op == "sync" {
			<-resume
		}
		return nil
	})
	committed := p.node.Log.Committed()
	for range 3 {
		p.node.ResolveAll(true)
		for last := p.node.Log.Last(); p.node.Log.Last() == last; {
			p.node.Change(0)
		}
		for p.node.Log.Flush(); p.replica.findLocal(1).stored() < p.node.Log.Last(); {
			time.Sleep(time.Millisecond)
		}
	}
	if p.node.Log.Committed() != committed {
		t.Error("the replica has acknowledged records before syncing them")
	}
	close(resume)
	p.awaitCommit()
}

// TestReplicaThatCannotWriteClosesItsLink verifies that a replica acknowledges nothing that it has failed to write, and
// that it returns with all its data once its disk works again.
func TestReplicaThatCannotWriteClosesItsLink(t *testing.T) {
	p := newDurablePair(t, 1)
	p.awaitCommit()
	committed := p.node.Log.Committed()
	p.fs.SetFail(func(string, string) error { return syscall.EIO })
	p.workUntil("the replica to be dropped", func() bool { return !p.synced() })
	if p.committedAtRemoval != committed {
		t.Errorf("the log was committed from %d to %d with a replica that could not write", committed,
			p.committedAtRemoval)
	}
	p.fs.SetFail(nil)
	p.workUntil("the replica to be in sync again", p.synced)
	p.awaitCommit()
	restarted, _ := p.afterPowerLoss()
	p.compare(restarted.TestingTakeReplica(1))
}

// TestNewMemberDiscardsItsReplicas verifies that a node does not take a replica from another cluster for one of a log
// with the same ID.
func TestNewMemberDiscardsItsReplicas(t *testing.T) {
	p := newDurablePair(t, 1)
	topo := *p.topo.Load()
	if topo.Self = 2; p.restart(&topo, false).findLocal(1) != nil {
		t.Error("a new member has kept a replica from its disk")
	}
}
