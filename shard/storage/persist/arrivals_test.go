package persist_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

// beginMove makes shard i leave the node, and delivers half of a move that brings it back. The returned function
// delivers the rest and opens the shard. Until then, the node's only operation must be Change on other shards.
func (n *node) beginMove(i int) (finish func()) {
	n.ResolveAll(true)
	move := n.Log.Last()
	var chunks [][]byte
	deliver := func(e *engine.Engine, count int) {
		for ; count > 0; count, chunks = count-1, chunks[1:] {
			if err := e.ImportChunk(chunks[0]); err != nil {
				n.t.Error(err)
			}
		}
	}
	n.Shards[i].TestingCall(func(e *engine.Engine) {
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
		deliver(e, (len(chunks)+1)/2)
	})
	return func() {
		n.Shards[i].TestingCall(func(e *engine.Engine) {
			deliver(e, len(chunks))
			if err := e.EndImport(enginetest.StartTime); err != nil {
				n.t.Error(err)
			}
			n.epoch++
			e.Open(n.epoch)
		})
		n.Log.Flush()
	}
}

// fill changes the last shard until the log has grown by several segments.
func (n *node) fill() {
	for end := n.Log.Last() + 50_000; n.Log.Last() < end; n.Log.Flush() {
		for range 20 {
			n.Change(shards - 1)
		}
	}
}

// quietCheckpoint runs a checkpoint round without writes.
func (n *node) quietCheckpoint() {
	n.t.Helper()
	if err := n.store.Checkpoint(n.t.Context(), shard.NewList(n.Shards...), nil, nil); err != nil {
		n.t.Fatal(err)
	}
}

// overlap keeps at least one of the shards 0 and 1 arriving by begin, and takes checkpoints in the meantime. It fails
// the test if the store keeps much of the journal from before the oldest arrival.
func overlap(n *node, rounds int, begin func(i int) (finish func()), fill, checkpoint func()) {
	n.t.Helper()
	fill()
	finish := begin(0)
	for round := range rounds {
		fill()
		start := n.store.Offset()
		next := begin(1 - round%2)
		finish()
		finish = next
		fill()
		checkpoint()
		const slack = 30_000 // the earlier part of the arrival's first segment
		if size, needed := n.store.Bytes(), int64(n.store.Offset()-start); size > needed+slack {
			n.t.Fatalf("round %d: the journal has %d bytes, but the arrival needs only %d", round, size, needed)
		}
	}
	finish()
}

// TestCheckpointsDuringMoves verifies that the journal stays short while shards keep moving to the node, and that a
// shard which has no checkpoint yet survives a power failure and a rollback.
func TestCheckpointsDuringMoves(t *testing.T) {
	for seed := range uint64(4) {
		n := &node{t: t, rand: rand.New(rand.NewPCG(seed, 5)), fs: vfs.NewMemory()}
		n.start()
		n.write(300)
		overlap(n, 1+int(seed), n.beginMove, n.fill, n.quietCheckpoint)
		limit := n.write(50)
		if seed%2 == 0 {
			n.write(50)
			n.records = slices.DeleteFunc(n.records, func(r recordBatch) bool { return r.end > limit })
			n.limits = map[topology.IncarnationID]uint64{persist.OwnLog: limit}
		}
		if err := n.store.Sync(); err != nil {
			t.Fatal(err)
		}
		old := n.store
		n.committed, n.fs = n.Log.Committed(), n.fs.AfterPowerLoss(seed)
		n.start()
		n.limits = nil
		n.restart()
		_, _ = old.Close(), n.store.Close()
	}
}

// TestLongArrivalDoesNotRepeatRounds verifies that the part of the journal which an arrival holds makes no round due.
func TestLongArrivalDoesNotRepeatRounds(t *testing.T) {
	n := populatedNode(t, 1)
	defer n.store.Close()
	n.beginMove(0)
	n.fill()
	n.quietCheckpoint()
	if n.store.Bytes() < 50_000 || n.store.CheckpointDue(1, 10_000) {
		t.Errorf("the journal has %d bytes, and due is %t", n.store.Bytes(), n.store.CheckpointDue(1, 10_000))
	}
	n.fill()
	if !n.store.CheckpointDue(1, 10_000) {
		t.Error("no round is due although the journal has grown")
	}
}

// TestRollbackIntoKeptJournalIsRefused verifies that records which are kept only for an arrival do not pass for a state
// of the other shards.
func TestRollbackIntoKeptJournalIsRefused(t *testing.T) {
	n := populatedNode(t, 1)
	n.fill()
	finish := n.beginMove(0)
	limit := n.Log.Last()
	n.fill()
	n.quietCheckpoint()
	finish()
	if err := n.store.Close(); err != nil {
		t.Fatal(err)
	}
	n.limits = map[topology.IncarnationID]uint64{persist.OwnLog: limit}
	if _, _, err := persist.Open(n.options(n.fs)); err == nil || errors.Is(err, persist.ErrCorrupt) {
		t.Fatalf("Open = %v, want a refused rollback", err)
	}
}

// beginSync begins a full sync of the primary's shard i, which must not change until the returned function has ended
// the sync. The replica gives up its previous data of the shard.
func (f *follower) beginSync(i int) (finish func()) {
	f.primary.ResolveAll(true)
	f.primary.Log.Flush()
	f.apply(len(f.replica().Queue))
	f.replica().Mirror.Take(i).Close()
	state := f.primary.Shards[i].State()
	f.Enqueue(mirror.SnapshotBeginFrame(i, state))
	f.primary.Shards[i].TestingCall(func(e *engine.Engine) {
		scan := keyspace.NewSnapshotScan(e.KS, nil)
		defer scan.Close()
		scan.Finish(func(ops []byte) { f.Enqueue(mirror.AppendSnapshotData(nil, i, ops)) })
	})
	return func() { f.Enqueue(mirror.SnapshotEndFrame(i, state, nil, f.replica().Stored)) }
}

// TestCheckpointsDuringReplicaArrivals is like TestCheckpointsDuringMoves for a replica, whose shards arrive by full
// syncs or by moves to its primary.
func TestCheckpointsDuringReplicaArrivals(t *testing.T) {
	for seed := range uint64(8) {
		f := newFollower(t, seed)
		begin := f.beginSync
		if seed&1 != 0 {
			begin = f.primary.beginMove
		}
		overlap(f.node, 1+int(seed/2), begin, f.primary.fill, func() { f.checkpointWhile(func() { f.apply(1) }) })
		end := f.primary.write(50)
		if seed&2 != 0 {
			f.primary.write(50)
			f.limits = map[topology.IncarnationID]uint64{followedLog: end}
		}
		for range 2 {
			f.losePower()
			f.expectAt(end)
			f.limits = nil
		}
	}
}

// TestArrivalAcrossRestart verifies that a round keeps an arrival that Open has restored, or whose start was still in
// the replica's queue during the previous round.
func TestArrivalAcrossRestart(t *testing.T) {
	for _, queued := range []bool{false, true} {
		f := newFollower(t, 1)
		f.primary.fill()
		if queued {
			f.minQueued = math.MaxInt32
		}
		finish := f.primary.beginMove(0)
		f.primary.fill()
		f.checkpoint(0)
		f.minQueued = 0
		if !queued {
			f.losePower()
		}
		f.primary.fill()
		f.checkpoint(0)
		finish()
		f.losePower()
		f.expectAt(f.primary.Log.Last())
	}
}

// TestKeptJournalRevivesNoCopy verifies that Open does not restore a released copy from which the node has opened a
// shard, although the shard's checkpoint makes Open skip that record.
func TestKeptJournalRevivesNoCopy(t *testing.T) {
	f := newFollower(t, 1)
	f.beginSync(1) // This arrival keeps the journal.
	f.beginSync(0)()
	base := topology.Base{Log: followedLog, Position: f.primary.write(0)}
	_, _ = f.store.Append(persist.ReleaseEntry(0, 1, base, f.replica().Applied))
	f.apply(len(f.replica().Queue))
	promoted := nodetest.New(t, f.rand, f.log, 1, func(_ int, c *enginetest.Harness) {
		c.Engine.Adopt(f.replica().Mirror.Take(0), base, c.Now)
		c.Engine.Open(2)
	})
	f.onStep = func() {}
	if err := f.store.Checkpoint(t.Context(), shard.NewList(promoted.Shards...), f, nil); err != nil {
		t.Fatal(err)
	}
	restored := f.losePower()
	if len(restored.Shards) != 1 || len(f.Released) > 0 {
		t.Fatalf("the node has the shards %v, and %v are released", restored.Shards, f.Released)
	}
}

// TestSwitchoverDuringRound verifies that a round follows a shard which the node's own log releases before its turn.
func TestSwitchoverDuringRound(t *testing.T) {
	f := newFollower(t, 1)
	own := nodetest.New(t, f.rand, f.log, 2, func(_ int, c *enginetest.Harness) { c.Engine.Open(1) })
	for range 100 {
		own.Change(1)
	}
	f.log.Flush()
	f.onStep = sync.OnceFunc(func() {
		own.Shards[1].TestingCall(func(e *engine.Engine) {
			released := persist.ReleasedShard{Index: 1}
			released.Epoch, released.Base = 1, topology.Base{Log: followedLog + 1, Position: f.log.Last()}
			e.CloseAt(released.Base)
			released.KS = e.DetachKeyspace()
			f.Released, f.transferred = append(f.Released, released), []int{1}
		})
		f.log.Flush()
	})
	if err := f.store.Checkpoint(t.Context(), shard.NewList(own.Shards...), f, nil); err != nil {
		t.Fatal(err)
	}
	if size := f.store.Bytes(); size > 1000 {
		t.Errorf("the journal has %d bytes after the round", size)
	}
	want := f.Released[0].KS
	defer want.Close()
	f.Released = nil
	f.losePower()
	if len(f.Released) != 1 {
		t.Fatalf("the released shards are %v, want one", f.Released)
	}
	if diff := f.Released[0].KS.FirstDifference(want, math.MaxInt); diff != "" {
		t.Error(diff)
	}
}

// TestReplicaOpensCopyDuringCheckpoints verifies that a replica finds a released copy that it has opened just after
// the copy's checkpoint, when its own next checkpoint has the same offset and a lower position.
func TestReplicaOpensCopyDuringCheckpoints(t *testing.T) {
	f := newFollower(t, 1)
	f.primary.ResolveAll(true)
	f.primary.Log.Flush()
	f.apply(len(f.replica().Queue))
	r, base := f.replica(), topology.Base{Log: followedLog + 1, Position: math.MaxInt64}
	released := persist.ReleasedShard{Index: 0}
	released.KS, released.Epoch, released.Base = r.Mirror.Take(0), 1, base
	f.Released, f.minQueued = append(f.Released, released), math.MaxInt32
	log := f.primary.Log.Shard(0)
	log.Attach(released.KS.NewReplacement(1))
	log.LogOpened(2, changelog.OpenInfo{From: changelog.Promoted, Base: base})
	f.primary.Log.Flush()
	f.checkpointWhile(func() { f.apply(len(r.Queue)) })
	f.losePower()
	f.expectAt(f.primary.Log.Last())
}
