package replication

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"net"
	"runtime"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/enginetest"
	"github.com/troupedb/troupe/shard/nodetest"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

const shards = 3

// pair is a primary with one replica and a fake catalog.
type pair struct {
	t       *testing.T
	node    *nodetest.Harness
	tables  [][]byte // the primary's transaction tables before compare first aborted its prepared transactions
	topo    *topology.Store
	primary *Manager
	replica *Manager
	breaks  chan int64  // for each upcoming link, the number of bytes after which it breaks
	stalled atomic.Bool // while set, the replica receives nothing
	links   atomic.Int64
	// forgotten is set if the replica was last dropped without keeping its data.
	forgotten atomic.Bool

	mu                 sync.Mutex
	inSyncSet          bool   // the catalog lists the replica as in sync
	committedAtRemoval uint64 // the commit position when the replica was last removed
}

// AddReplica implements Catalog.
func (p *pair) AddReplica(_ context.Context, id topology.Replica, synced []topology.StoredShard) (uint64, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if id != (topology.Replica{Member: 2, IncarnationID: 2}) {
		p.t.Errorf("unexpected replica %v", id)
	}
	p.inSyncSet = true
	return p.changeLocked(func(topo *topology.Topology) {
		topo.Members[0].InSync = []topology.Replica{id}
		for _, s := range synced {
			if a := &topo.Assignments[s.Shard]; a.Epoch == s.Epoch && a.Wanted.Contains(2) {
				a.InSync, a.Stale = a.InSync.With(2), a.Stale.Without(2)
			}
		}
	}), nil
}

// ForgetCopies implements Catalog.
func (p *pair) ForgetCopies(_ context.Context, from *topology.Topology, shards []int) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changeLocked(func(topo *topology.Topology) {
		for _, i := range shards {
			topo.Assignments[i].Stale = topo.Assignments[i].Stale.Without(from.Self)
		}
	})
	return nil
}

// DropReplica implements Catalog.
func (p *pair) DropReplica(_ context.Context, _ topology.Replica, o cluster.DropOptions) (uint64, error) {
	p.forgotten.Store(o.Forget)
	time.Sleep(time.Millisecond)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.committedAtRemoval, p.inSyncSet = p.node.Log.Committed(), false
	return p.changeLocked(func(topo *topology.Topology) {
		topo.Members[0].InSync = nil
		for i := range topo.Assignments {
			topo.Assignments[i].InSync = topology.MemberSet{1}
		}
	}), nil
}

// Switchover implements Catalog.
func (p *pair) Switchover(context.Context, topology.Replica, []topology.StoredShard, uint64, bool) (uint64, error) {
	return 0, errIncomplete
}

// change makes both nodes apply a changed copy of the topology.
func (p *pair) change(f func(*topology.Topology)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.changeLocked(f)
}

func (p *pair) changeLocked(f func(*topology.Topology)) (epoch uint64) {
	topo := *p.topo.Load()
	topo.Epoch++
	topo.Members, topo.Assignments = slices.Clone(topo.Members), slices.Clone(topo.Assignments)
	f(&topo)
	p.topo.Advance(&topo)
	p.applyOnReplica(&topo)
	p.primary.ApplyTopology(&topo)
	return topo.Epoch
}

// applyOnReplica makes the replica's node apply a topology, as member 2.
func (p *pair) applyOnReplica(topo *topology.Topology) {
	own := *topo
	own.Self = 2
	p.replica.ApplyTopology(&own)
}

// passTick lets a tick pass for the primary's state machine, without checking that the replica responds.
func (p *pair) passTick() {
	if r := p.primary.findRemote(2); r != nil && r.link.Load() == nil {
		r.post(func() []primary.Action { return r.machine.OnTick(primary.Health{}) })
	}
}

// newTestLink returns a link whose log never commits anything.
func newTestLink(sock LinkWriter) *replicaLink {
	return newLink(sock, 2, clock.System(), changelog.New().Committed)
}

// faultyConn is the primary's end of a link. It can stall, or break after a number of bytes.
type faultyConn struct {
	net.Conn
	pair *pair
	left atomic.Int64
}

func (c *faultyConn) Write(b []byte) (int, error) {
	for c.pair.stalled.Load() {
		time.Sleep(time.Millisecond)
	}
	if left := c.left.Load(); left > 0 {
		if int64(len(b)) >= left {
			n, _ := c.Conn.Write(b[:left])
			c.Conn.Close()
			return n, net.ErrClosed
		}
		c.left.Add(-int64(len(b)))
	}
	return c.Conn.Write(b)
}

func newPair(t *testing.T, seed uint64, change ...func(*Options)) *pair {
	log, r := changelog.New(), rand.New(rand.NewPCG(seed, 3))
	p := &pair{t: t, breaks: make(chan int64, 100),
		node: nodetest.New(t, r, log, shards, func(_ int, c *enginetest.Harness) { c.Engine.Open(1) })}
	topo := &topology.Topology{
		Slots: topology.EvenSlots(shards), Epoch: 2, Self: 1, ReplicationFactor: 2, LastIncarnationID: 2,
		Members:     []topology.Member{{Number: 1, IncarnationID: 1}, {Number: 2, IncarnationID: 2}},
		Assignments: make([]topology.Assignment, shards),
	}
	for i := range topo.Assignments {
		topo.Assignments[i] = topology.Assignment{
			Primary: 1, Epoch: 1, InSync: topology.MemberSet{1}, Wanted: topology.MemberSet{2},
		}
	}
	p.topo = topology.NewStore(topo)
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{
		Clock: clock.System(), System: system.New(slog.New(slog.DiscardHandler)),
		Catalog: p, Log: log, Topology: p.topo, Shards: shard.NewList(p.node.Shards...),
		Suspected: func(topology.MemberNumber) bool { return true },
		Memory: Memory{
			HasHeadroom: func(topology.MemberNumber) bool { return true }, Node: &engine.Memory{},
			Headroom: func(int, bool) int64 { return math.MaxInt64 },
		},
		Partitioned: func() bool { return false }, Logger: slog.New(slog.DiscardHandler),
		CommandCount: func() uint64 { return 0 },
		EnableLog:    func(context.Context) error { return nil },
		Dial: func(context.Context, *topology.Member) (net.Conn, error) {
			p.links.Add(1)
			c, err := net.Dial("tcp", l.Addr().String())
			if seed%2 == 1 {
				return c, err // a real socket, to exercise the file descriptor path
			}
			limited := &faultyConn{Conn: c, pair: p}
			select {
			case at := <-p.breaks:
				limited.left.Store(at)
			default:
			}
			return limited, err
		},
	}
	o.Network = NewTestNetwork(t, seed%2 == 0)
	p.primary = New(o)
	o.Catalog = replicaCatalog{}
	for _, f := range change {
		f(&o)
	}
	o.Network = NewTestNetwork(t, seed%2 == 0)
	p.replica = New(o)
	p.applyOnReplica(topo) // A link starts only after the replica has applied the primary's topology.
	var accepting sync.WaitGroup
	accepting.Go(func() {
		for {
			c, err := l.Accept()
			if err != nil {
				return
			}
			p.replica.Accept(&topo.Members[0], c)
		}
	})
	t.Cleanup(func() {
		l.Close()
		accepting.Wait()
		p.primary.Stop()
		p.replica.Stop()
	})
	return p
}

func (p *pair) work(limit int) {
	for range p.node.Rand.IntN(limit) {
		p.node.RandomOp()
		if p.node.Rand.IntN(10) == 0 {
			p.node.Log.Flush()
		}
	}
	p.node.Log.Flush()
}

// workUntil keeps running the workload until the condition holds.
func (p *pair) workUntil(desc string, cond func() bool) {
	p.t.Helper()
	for end := time.Now().Add(time.Minute); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			p.t.Fatal("timed out waiting for ", desc)
		}
		p.work(20)
		p.passTick()
	}
}

func (p *pair) synced() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.inSyncSet && len(p.topo.Load().InSyncReplicas(1)) == 1
}

// promoteAndCompare promotes the replica and compares it with the primary.
func (p *pair) promoteAndCompare() {
	p.t.Helper()
	p.compare(p.replica.TestingTakeReplica(1))
}

// compare checks that a replica's state matches the primary's.
func (p *pair) compare(state *replay.State, err error) {
	p.t.Helper()
	if err != nil || state == nil {
		p.t.Fatal("no replica state: ", err)
	}
	defer state.Close()
	if p.tables == nil {
		p.tables = p.node.Tables()
	}
	for i, want := range p.tables {
		if got := state.Shards[i].KS.Txns.AppendSnapshot(nil); !bytes.Equal(got, want) {
			p.t.Errorf("shard %d: transaction tables = %x, want %x", i, got, want)
		}
	}
	p.node.ResolveAll(false)
	for i, c := range p.node.Clients {
		if diff := c.Engine.KS.FirstDifference(state.Shards[i].KS, math.MaxInt); diff != "" {
			p.t.Fatalf("shard %d: %s", i, diff)
		}
	}
}

// awaitCommit waits until the whole log is committed.
func (p *pair) awaitCommit() {
	p.t.Helper()
	p.node.Log.Flush()
	for end := time.Now().Add(time.Minute); p.node.Log.Committed() <
		p.node.Log.Last(); time.Sleep(100 * time.Microsecond) {
		if time.Now().After(end) {
			p.t.Fatal("timed out waiting for the log to commit")
		}
	}
}

// TestInSyncReplicaIsComplete verifies that an in-sync replica holds all committed changes.
func TestInSyncReplicaIsComplete(t *testing.T) {
	for seed := range uint64(4) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			p := newPair(t, seed)
			p.work(3000)
			p.primary.ApplyTopology(p.topo.Load())
			p.workUntil("the replica to be in sync", p.synced)
			p.work(2000)
			p.awaitCommit()
			p.promoteAndCompare()
		})
	}
}

// TestBrokenLinks breaks links at random points. An in-sync replica must hold every committed change, and the final
// link must produce a complete replica.
func TestBrokenLinks(t *testing.T) {
	slowtest.Skip(t)
	p := newPair(t, 0)
	p.work(1000)
	const links = 30
	for n := range links {
		p.breaks <- 1 + p.node.Rand.Int64N(1<<(5+n/2))
	}
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to sync over an intact link", func() bool { return p.synced() && p.links.Load() > links })
	p.awaitCommit()
	p.promoteAndCompare()
}

// TestUnresponsiveReplica verifies that commits wait for an unresponsive replica until the catalog has removed it from
// the in-sync set.
func TestUnresponsiveReplica(t *testing.T) {
	p := newPair(t, 0)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.awaitCommit()
	p.stalled.Store(true)
	p.work(100)
	p.node.Shards[0].TestingCall(func(*engine.Engine) { p.node.Clients[0].Do("SET a b") })
	p.node.Log.Flush()
	time.Sleep(10 * time.Millisecond)
	if p.node.Log.Committed() == p.node.Log.Last() {
		t.Fatal("records were committed without the replica")
	}
	for range primary.SuspectedSilentTicks {
		p.primary.Tick()
	}
	if !p.synced() {
		t.Fatal("the replica was removed too early")
	}
	p.primary.Tick()
	p.awaitCommit()
	if p.synced() {
		t.Fatal("records were committed without the replica while it was in the in-sync set")
	}
	p.work(1000)
	p.stalled.Store(false)
	p.workUntil("the replica to be in sync again", p.synced)
	if p.links.Load() != 1 {
		t.Error("the replica was reconnected instead of catching up")
	}
	p.awaitCommit()
	p.promoteAndCompare()
}

// TestLargeValue verifies that a value of many megabytes arrives intact, and that the replica is not considered
// unresponsive during the transfer.
func TestLargeValue(t *testing.T) {
	p := newPair(t, 1)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	value := strings.Repeat("0123456789abcdef", 1<<20)
	l := p.primary.findRemote(2).link.Load()
	const tries = 50 // this goroutine may not be scheduled often enough during one transfer
	for try, ticks := 0, 0; ticks <= primary.SuspectedSilentTicks; try++ {
		if try == tries {
			t.Fatalf("saw only %d partial acknowledgements", ticks)
		}
		p.node.Shards[0].TestingCall(func(*engine.Engine) { p.node.Clients[0].DoArgs("SET", "large", value) })
		p.node.Log.Flush()
		ticks = 0
		for seen := uint64(0); p.node.Log.Committed() < p.node.Log.Last(); runtime.Gosched() {
			l.mu.Lock()
			progressed := l.received > seen
			seen = l.received
			l.mu.Unlock()
			if progressed {
				p.primary.Tick()
				ticks++
			}
		}
	}
	if !p.synced() || p.links.Load() != 1 {
		t.Error("the replica was removed")
	}
	p.promoteAndCompare()
}

// TestLinksResume verifies that after a link breaks, the next link resumes from the replica's position without a full
// sync.
func TestLinksResume(t *testing.T) {
	for seed := range uint64(6) {
		p := newPair(t, seed)
		p.work(1000)
		p.primary.ApplyTopology(p.topo.Load())
		p.workUntil("the replica to be in sync", p.synced)
		const breaks = 8
		for n := range breaks {
			p.work(300)
			p.primary.Tick()
			before := p.primary.Stats()
			p.primary.findRemote(2).link.Load().fail(net.ErrClosed)
			p.workUntil("a new link to resume", func() bool {
				return p.primary.Stats().Resumed > before.Resumed && p.synced()
			})
			if stats := p.primary.Stats(); stats.FullSyncs != shards || stats.ResumeFailures != 0 {
				t.Fatalf("seed %d, after %d breaks: %+v", seed, n+1, stats)
			}
		}
		p.awaitCommit()
		p.promoteAndCompare()
	}
}

func (p *pair) HandleSeals(func(context.Context, topology.IncarnationID, uint64) (uint64, uint64, error)) {
}

// replicaCatalog is the Catalog of a node that is only a replica. A proposal panics.
type replicaCatalog struct{ Catalog }

func (replicaCatalog) HandleSeals(func(context.Context, topology.IncarnationID, uint64) (uint64, uint64, error)) {
}

// place makes the replica hold exactly the given shards.
func (p *pair) place(wanted ...int) {
	p.change(func(topo *topology.Topology) {
		for i := range topo.Assignments {
			if a := &topo.Assignments[i]; slices.Contains(wanted, i) {
				a.Wanted = topology.MemberSet{2}
			} else {
				a.Wanted, a.InSync = topology.MemberSet{}, topology.MemberSet{1}
			}
		}
	})
}

// heldShards returns the shards that the replica holds once it has applied the log.
func (p *pair) heldShards() []uint32 {
	p.node.Log.Flush()
	r := p.primary.findRemote(2)
	if r == nil || r.link.Load() == nil {
		return nil
	}
	response, _ := r.link.Load().request(p.t.Context(), requestCommittedInventory)
	return slices.Sorted(maps.Keys(response.GetEpochs()))
}

// TestReplicaOfSomeShards changes the shards of a replica at random, while transactions span all shards and links
// break. The replica must end up with exactly its shards, and none of them may have missed a change.
func TestReplicaOfSomeShards(t *testing.T) {
	for seed := range uint64(6) {
		p := newPair(t, seed)
		for range 12 {
			p.place(p.node.Rand.Perm(shards)[:1+p.node.Rand.IntN(shards-1)]...)
			p.work(200)
			if p.node.Rand.IntN(2) == 0 {
				p.workUntil("the replica to be in sync", p.synced)
			}
			if l := p.primary.findRemote(2).link.Load(); l != nil && p.node.Rand.IntN(3) == 0 {
				l.fail(net.ErrClosed)
			}
		}
		p.place(0, 2)
		p.workUntil("the replica to hold its shards", func() bool {
			return p.synced() && slices.Equal(p.heldShards(), []uint32{0, 2})
		})
		p.work(1000)
		p.node.ResolveAll(false)
		p.awaitCommit()
		state, err := p.replica.TestingTakeReplica(1)
		if err != nil {
			t.Fatal(err)
		}
		for n, s := range state.Shards {
			if diff := p.node.Clients[n].Engine.KS.FirstDifference(s.KS, math.MaxInt); diff != "" {
				t.Errorf("seed %d, shard %d: %s", seed, n, diff)
			}
		}
		state.Close()
	}
}

// TestOtherShardsAreNotSent verifies that a replica acknowledges the changes to other shards without receiving them.
func TestOtherShardsAreNotSent(t *testing.T) {
	p := newPair(t, 1)
	p.place(1)
	p.workUntil("the replica to be in sync", p.synced)
	p.node.ResolveAll(false)
	p.awaitCommit()
	l, value := p.primary.findRemote(2).link.Load(), strings.Repeat("x", 1<<20)
	before, _ := l.ackedBytes()
	p.node.Shards[0].TestingCall(func(*engine.Engine) { p.node.Clients[0].DoArgs("SET", "large", value) })
	p.awaitCommit()
	if after, _ := l.ackedBytes(); after-before > 1000 || l.ackedPosition() != p.node.Log.Last() {
		t.Errorf("the replica has received %d bytes, and is at %d of %d", after-before, l.ackedPosition(),
			p.node.Log.Last())
	}
}

// TestPrimarySurvivesPanic verifies that after a panic in the actor of a remote replica, the catalog drops the replica
// before a new link brings it back.
func TestPrimarySurvivesPanic(t *testing.T) {
	p := newPair(t, 1)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the replica to be in sync", p.synced)
	p.primary.findRemote(2).post(func() []primary.Action { panic("injected") })
	p.workUntil("the replica to be in sync again", func() bool { return p.links.Load() > 1 && p.synced() })
	p.awaitCommit()
	p.mu.Lock()
	dropped := p.committedAtRemoval != 0
	p.mu.Unlock()
	if !dropped {
		t.Error("the replica was never dropped")
	}
	p.promoteAndCompare()
}

func TestSyncSlotsKeepOneForRepairs(t *testing.T) {
	var slots syncSlots
	acquire := func(link int, repair bool) bool { return slots.acquire(link, repair, 0, 0) }
	got := []bool{acquire(1, false), acquire(2, false), acquire(2, true), acquire(3, true)}
	slots.release(1)
	got = append(got, acquire(3, true))
	if !slices.Equal(got, []bool{true, false, true, false, true}) {
		t.Errorf("got %v", got)
	}
}

func TestSyncSlotsDoNotPromiseMemoryTwice(t *testing.T) {
	var slots syncSlots
	got := []bool{slots.acquire(1, true, 100, 160), slots.acquire(2, true, 100, 160), slots.acquire(2, true, 60, 160)}
	if !slices.Equal(got, []bool{true, false, true}) {
		t.Errorf("got %v", got)
	}
}

// A full sync that waits for memory must not be extrapolated as if it were still sending.
func TestFullSyncWithoutMemoryReportsNoProgress(t *testing.T) {
	var source atomic.Pointer[Manager]
	hasSentOne := func() bool { return source.Load() != nil && source.Load().counters.fullSyncs.Load() > 0 }
	var refused atomic.Bool
	p := newPair(t, 1, func(o *Options) {
		o.Memory.Headroom = func(int, bool) int64 {
			if hasSentOne() {
				refused.Store(true)
				return 0
			}
			return math.MaxInt64
		}
	})
	source.Store(p.primary)
	p.work(1000)
	p.primary.ApplyTopology(p.topo.Load())
	p.workUntil("the progress to be withdrawn", func() bool {
		return refused.Load() && len(p.primary.SyncProgress()) == 0
	})
}
