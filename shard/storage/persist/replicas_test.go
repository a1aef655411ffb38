package persist_test

import (
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/vfs"
)

const followedLog topology.IncarnationID = 7

// follower is a node without shards of its own that replicates primary. It applies the log a few entries late.
type follower struct {
	*node
	primary *node
	log     *changelog.Log
	persist.Copies
	minQueued int    // how many entries receive leaves in the queue at least
	onStep    func() // called before each step of a replica's checkpoint
	// transferred holds the shards that have changed their logs since the last inventory.
	transferred []int
}

func newFollower(t *testing.T, seed uint64) *follower {
	random := rand.New(rand.NewPCG(seed, 4))
	f := &follower{node: &node{t: t, rand: random, fs: vfs.NewMemory()}}
	f.primary = &node{t: t, rand: random, fs: vfs.NewMemory()}
	f.primary.start()
	f.primary.write(300)
	f.open()
	t.Cleanup(func() {
		f.Close()
		_, _ = f.store.Close(), f.primary.store.Close()
	})
	f.Replicas[followedLog] = &persist.Replica{Mirror: mirror.New(shard.Makers())}
	f.receive(persist.Records, f.primary.Log.Last(), nil)
	f.primary.Log.AddReader(func(r *changelog.Reader, records []byte, end uint64) {
		f.receive(persist.Records, end, records)
		r.Commit(end)
	})
	finishSagas := func() uint64 {
		f.primary.write(20)
		return 0
	}
	for _, h := range f.primary.Shards {
		if err := mirror.FullSync(t.Context(), h, f, finishSagas, false); err != nil {
			t.Fatal(err)
		}
		f.primary.write(20)
	}
	f.apply(len(f.replica().Queue))
	return f
}

func (f *follower) replica() *persist.Replica { return f.Replicas[followedLog] }

// open loads the follower's disk, and returns its own shards.
func (f *follower) open() *persist.Restored {
	f.t.Helper()
	o := f.options(f.fs)
	store, restored, err := persist.Open(o)
	if err != nil {
		f.t.Fatal(err)
	}
	f.Close()
	f.store, f.log, f.Copies = store, o.Log, restored.Copies
	f.t.Cleanup(restored.State.Close)
	return restored
}

// losePower syncs the journal, cuts the power and starts again.
func (f *follower) losePower() *persist.Restored {
	f.t.Helper()
	if err := f.store.Sync(); err != nil {
		f.t.Fatal(err)
	}
	defer f.store.Close()
	f.fs = f.fs.AfterPowerLoss(f.rand.Uint64())
	return f.open()
}

// Send implements mirror.Link.
func (f *follower) Send(frame []byte) error {
	f.receive(persist.Snapshot, f.replica().Stored, frame)
	return nil
}

// Enqueue implements mirror.Link.
func (f *follower) Enqueue(frame []byte) { _ = f.Send(frame) }

func (f *follower) receive(kind persist.Kind, position uint64, payload []byte) {
	r := f.replica()
	if r == nil {
		return
	}
	e := persist.Entry{Kind: kind, Log: followedLog, Position: position, Applied: r.Applied, Payload: payload}
	if _, err := f.store.Append(e); err != nil {
		f.t.Error(err)
	}
	e.Payload = slices.Clone(payload)
	r.Queue, r.Stored = append(r.Queue, e), position
	f.apply(len(r.Queue) - f.minQueued - f.rand.IntN(4))
}

// apply applies count entries, and the snapshot frames that follow them.
func (f *follower) apply(count int) {
	for r := f.replica(); len(r.Queue) > 0 && (count > 0 || r.Queue[0].Position == r.Applied); count-- {
		var err error
		if e := r.Queue[0]; e.Kind == persist.Records {
			r.Applied, err = e.Position, r.Mirror.ApplyRecords(e.Payload, e.Position)
		} else {
			err = r.Mirror.Apply(e.Payload)
		}
		if r.Queue = r.Queue[1:]; err != nil {
			f.t.Fatal(err)
		}
	}
}

// checkpoint runs a round, during which the primary writes the given number of operations at every step.
func (f *follower) checkpoint(writes int) {
	f.t.Helper()
	f.checkpointWhile(func() { f.primary.write(writes) })
}

// checkpointWhile runs a round, and calls onStep at every step.
func (f *follower) checkpointWhile(onStep func()) {
	f.t.Helper()
	f.onStep = onStep
	if err := f.store.Checkpoint(f.t.Context(), shard.NewList(), f, nil); err != nil {
		f.t.Fatal(err)
	}
}

// RepeatQueues implements persist.CopyHolder.
func (f *follower) RepeatQueues() bool {
	r := f.replica()
	_, _ = f.store.Append(persist.QueueEntry(followedLog, r.Stored, r.Applied, r.Queue))
	return true
}

// Inventory implements persist.CopyHolder.
func (f *follower) Inventory() (persist.Inventory, bool) {
	f.transferred = nil
	inventory := persist.Inventory{
		Copies: map[int][]persist.Copy{}, Arrivals: map[int][]persist.Arrival{},
		Transferred: func(n int) bool { return slices.Contains(f.transferred, n) },
	}
	add := func(c persist.Copy) { inventory.Copies[c.Shard] = append(inventory.Copies[c.Shard], c) }
	for _, s := range f.Released {
		add(persist.Copy{Log: s.Base.Log, Shard: s.Index, Released: true,
			With: func(use func(*keyspace.Keyspace, uint64, uint64)) { use(s.KS, s.Epoch, s.Base.Position) }})
	}
	r := f.replica()
	for n := range r.Mirror.Epochs() {
		add(persist.Copy{Log: followedLog, Shard: n, With: func(use func(*keyspace.Keyspace, uint64, uint64)) {
			f.onStep()
			r.Mirror.With(n, func(ks *keyspace.Keyspace, epoch uint64) { use(ks, epoch, r.Applied) })
		}})
	}
	inventory.AddArrivals(followedLog, r.Mirror, r.Applied)
	return inventory, true
}

// expectAt applies the whole queue, and compares the replica with the primary's shards at position.
func (f *follower) expectAt(position uint64) {
	f.t.Helper()
	r := f.replica()
	f.apply(len(r.Queue))
	if r.Stored != position || len(r.Mirror.Epochs()) != shards {
		f.t.Fatalf("the replica has %v at position %d, want all shards at %d", r.Mirror.Epochs(), r.Stored, position)
	}
	for n, want := range f.primary.expected(position) {
		r.Mirror.With(n, func(ks *keyspace.Keyspace, _ uint64) {
			if diff := ks.FirstDifference(want, math.MaxInt); diff != "" {
				f.t.Errorf("shard %d: %s", n, diff)
			}
		})
	}
}

// TestReplicaInJournal verifies that a replica survives checkpoints and power failures, including the entries that it
// had not applied, and that Open applies none of those.
func TestReplicaInJournal(t *testing.T) {
	for seed := range uint64(6) {
		f := newFollower(t, seed)
		for range 4 {
			f.primary.write(f.rand.IntN(100))
			if writes := f.rand.IntN(3); writes < 2 {
				f.checkpoint(10 * writes)
			}
			applied := f.replica().Applied
			f.losePower()
			if f.replica().Applied > applied {
				t.Fatalf("Open has applied the log up to %d, but the node only up to %d", f.replica().Applied, applied)
			}
			f.expectAt(f.primary.Log.Last())
		}
		f.checkpoint(0)
		if size := f.store.Bytes(); size > 1000 {
			t.Errorf("the journal has %d bytes after a checkpoint", size)
		}
		_, _ = f.store.Append(persist.Entry{Kind: persist.Discard, Log: followedLog, Position: f.replica().Stored})
		f.losePower()
		if len(f.Replicas) > 0 {
			t.Error("a discarded replica has been restored from its checkpoints")
		}
	}
}

// TestReplicaCatchesUpDuringCheckpoints verifies that checkpoints with the same offset but different positions all
// count. A replica applies records without writing anything when only the commit position arrives.
func TestReplicaCatchesUpDuringCheckpoints(t *testing.T) {
	for seed := range uint64(6) {
		f := newFollower(t, seed)
		for f.minQueued = 100; len(f.replica().Queue) < f.minQueued; {
			f.primary.write(10)
		}
		f.checkpointWhile(func() { f.apply(1) })
		f.losePower()
		f.expectAt(f.primary.Log.Last())
	}
}

// TestPromotionInJournal passes a shard from a replica to the node's own log, with and without checkpoints of the
// replica and of the released shard. The node's own log contains none of the shard's data.
func TestPromotionInJournal(t *testing.T) {
	for seed := range uint64(4) {
		f := newFollower(t, seed)
		if seed&1 != 0 {
			f.checkpoint(5)
		}
		f.primary.ResolveAll(true)
		base := topology.Base{Log: followedLog, Position: f.primary.write(0)}
		_, _ = f.store.Append(persist.ReleaseEntry(0, 1, base, f.replica().Applied))
		f.losePower()
		if seed&2 != 0 {
			f.checkpoint(5)
			f.losePower()
		}
		if len(f.Released) != 1 || f.Released[0].Base != base {
			t.Fatalf("the released shards are %v, want one at %v", f.Released, base)
		}
		promoted := nodetest.New(t, f.rand, f.log, 1, func(_ int, c *enginetest.Harness) {
			c.Engine.Adopt(f.Released[0].KS, base, c.Now)
			c.Engine.Open(2)
		})
		for f.Released = nil; f.log.Last() < 2000; {
			promoted.Change(0)
		}
		f.log.Flush()
		restored := f.losePower()
		if len(restored.Shards) != 1 || len(f.Released) > 0 {
			t.Fatalf("the node has the shards %v, and %v are released", restored.Shards, f.Released)
		}
		if diff := restored.Shards[0].KS.FirstDifference(promoted.Clients[0].Engine.KS, math.MaxInt); diff != "" {
			t.Error(diff)
		}
	}
}

// TestOpenedRecordChoosesItsCopy verifies that a shard is rebuilt from the copy at its base, even if the journal has
// another copy from the same epoch.
func TestOpenedRecordChoosesItsCopy(t *testing.T) {
	f := newFollower(t, 1)
	f.primary.ResolveAll(true)
	base := topology.Base{Log: followedLog, Position: f.primary.write(0)}
	other := topology.Base{Log: followedLog + 1, Position: 1}
	state := f.primary.Shards[0].State()
	snapshot := func(frame []byte) persist.Entry {
		return persist.Entry{Kind: persist.Snapshot, Log: other.Log, Position: other.Position, Payload: frame}
	}
	_, _ = f.store.Append(
		persist.ReleaseEntry(0, 1, base, 0),
		snapshot(mirror.SnapshotBeginFrame(0, state)), snapshot(mirror.SnapshotEndFrame(0, state, nil, 1)),
		persist.ReleaseEntry(0, 1, other, 0))
	nodetest.New(t, f.rand, f.log, 1, func(_ int, c *enginetest.Harness) {
		c.Engine.Adopt(c.Engine.KS.NewReplacement(1), base, c.Now)
		c.Engine.Open(2)
	})
	f.log.Flush()
	ks := f.losePower().Shards[0].KS
	if len(f.Released) != 1 || f.Released[0].Base != other {
		t.Fatalf("the released shards are %v, want one at %v", f.Released, other)
	}
	if diff := ks.FirstDifference(f.primary.expected(base.Position)[0], math.MaxInt); diff != "" {
		t.Error(diff)
	}
}

func TestRollbackOfReplica(t *testing.T) {
	f := newFollower(t, 1)
	f.checkpoint(5)
	limit := f.primary.write(50)
	f.primary.write(50)
	f.limits = map[topology.IncarnationID]uint64{followedLog: limit}
	for range 2 { // The second start has to find the limit in the journal.
		f.losePower()
		f.expectAt(limit)
		f.limits = nil
	}
}

// TestRollbackAmongOmittedRecords verifies that a replica ends exactly at a limit that lies between two of its entries.
// Its report would otherwise cut the log before the recovery point.
func TestRollbackAmongOmittedRecords(t *testing.T) {
	f := newFollower(t, 1)
	last := f.primary.write(50)
	f.receive(persist.Records, last+1000, nil)
	f.limits = map[topology.IncarnationID]uint64{followedLog: last + 400}
	for range 2 {
		f.losePower()
		if stored := f.replica().Stored; stored != last+400 {
			t.Errorf("the replica ends at %d, want %d", stored, last+400)
		}
		f.limits = nil
	}
}

// TestRepairedReplicaIsDiscarded verifies that a replica with missing keys is never taken for a complete one.
func TestRepairedReplicaIsDiscarded(t *testing.T) {
	f := newFollower(t, 1)
	f.checkpoint(0)
	names, _ := f.fs.List()
	name := names[slices.IndexFunc(names, func(name string) bool { return strings.HasSuffix(name, ".checkpoint") })]
	b, _ := f.fs.ReadFile(name)
	b[len(b)/2]++
	f.fs.SetFile(name, b)
	if found, err := persist.Repair(f.fs, false); err != nil || len(found) != 1 {
		t.Fatalf("Repair = %v, %v", found, err)
	}
	f.losePower()
	if len(f.Replicas) > 0 {
		t.Error("the repaired replica has been restored")
	}
}

// TestStored verifies that an entry may be acknowledged only after a sync under Always, and not after a failed write.
func TestStored(t *testing.T) {
	f := newFollower(t, 1)
	entry := persist.Entry{Kind: persist.Records, Log: followedLog, Position: f.replica().Stored}
	offset, _ := f.store.Append(entry)
	synced := make(chan struct{})
	if f.store.Stored(offset, func() { close(synced) }) {
		t.Fatal("an entry counts as stored before a sync")
	}
	<-synced
	if !f.store.Stored(offset, nil) {
		t.Error("an entry does not count as stored after a sync")
	}
	f.fs.SetFail(func(string, string) error { return syscall.EIO })
	if _, err := f.store.Append(entry); !errors.Is(err, syscall.EIO) || f.store.ReplicaErr() == nil {
		t.Errorf("Append = %v and ReplicaErr = %v while writes fail", err, f.store.ReplicaErr())
	}
	f.fs.SetFail(nil)
	await(t, "the store to recover", func() bool { return f.store.ReplicaErr() == nil })
}
