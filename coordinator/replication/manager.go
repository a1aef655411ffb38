package replication

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"net"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/coordinator/replication/failover"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Catalog is what the cluster agrees on about the copies of this node's log. See cluster.Cluster.
type Catalog interface {
	AddReplica(ctx context.Context, at topology.Replica, has []topology.StoredShard) error
	DropReplica(ctx context.Context, at topology.Replica, alone, retained bool) error
	MarkReplicated(ctx context.Context, has []topology.StoredShard) error
	Switchover(ctx context.Context, to topology.Replica, shards []topology.StoredShard, temporary bool) error
}

// Options make Partners.
type Options struct {
	Catalog  Catalog
	Log      *changelog.Log
	Topology *topology.Store
	Shards   []*shard.Handle
	// Wake makes all append to Log who have something to say there.
	EnableLog func(context.Context) error
	// Dial opens a link to a member.
	Dial func(ctx context.Context, m *topology.Member) (net.Conn, error)
	// Links starts the driver whose only loop reads the links. Its handler is a Handler.
	NewDriver func() eventloop.Driver
	// Load is that of shard.Copy.
	CommandCount func() uint64
	// Outcomes returns the sagas that have committed on this node and may still be asked for.
	Outcomes func() []changelog.Saga
	// Suspected tells whether gossip suspects that a member is down.
	Suspected func(topology.MemberNumber) bool
	Memory    Memory
	// Alone tells whether this node reaches no other one.
	Isolated   func() bool
	Disk       DiskOptions
	Logger     *slog.Logger
	RetryDelay time.Duration // 0: firstRetry
}

// Partners are those who have copies of this node's shards, and the copies that it has of others'.
type Manager struct {
	opts   Options
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
	driver func() eventloop.Driver // reads them, and is started by the first

	driverStarted atomic.Bool
	counters
	backlog backlog
	// swap is held while a copy is taken, or goes over to another link.
	swapMu sync.Mutex

	mu       sync.Mutex
	remote   map[topology.Replica]*remoteReplica      // who get this node's log
	local    map[topology.IncarnationID]*localReplica // of others' logs
	retained map[int]retainedShard                    // shards that this node has handed over
	// partedBytes is what updateAccounts has charged for parted.
	retainedBytes int64
	// rested are partners that rest, or have not had a link since. The backlog is kept for them.
	restarting map[topology.MemberNumber]topology.IncarnationID
	// followed is the last directory that Follow got. The node has taken all that this gives it.
	applied *topology.Topology
}

// tally counts how copies came to what they have.
type counters struct {
	fullSyncs atomic.Uint64 // shards of this node that were copied to a partner
	reused    atomic.Uint64 // copies that began with what this node had as their owner
	resumed   atomic.Uint64 // links that went on from where a partner was
	expired   atomic.Uint64 // links that could not
	reads     atomic.Uint64 // see Peek
}

// Stats returns the present figures.
func (c *counters) Stats() session.ReplicationStats {
	return session.ReplicationStats{FullSyncs: c.fullSyncs.Load(), Adopted: c.reused.Load(), Resumed: c.resumed.Load(), ResumeFailures: c.expired.Load(), ReplicaReads: c.reads.Load()}
}

// New returns Partners that have no links yet.
func New(o Options) *Manager {
	o.RetryDelay = cmp.Or(o.RetryDelay, defaultRetryDelay)
	p := &Manager{opts: o, remote: map[topology.Replica]*remoteReplica{}, local: map[topology.IncarnationID]*localReplica{}, retained: map[int]retainedShard{}}
	p.restarting = map[topology.MemberNumber]topology.IncarnationID{}
	p.driver = sync.OnceValue(func() eventloop.Driver {
		p.driverStarted.Store(true)
		return o.NewDriver()
	})
	p.ctx, p.cancel = context.WithCancel(context.Background())
	if o.Disk.Dir != "" {
		p.wg.Go(diskManager{p}.run)
	}
	return p
}

// Loops returns the event loop that reads the replication links, if it has been started.
func (mgr *Manager) Loops() []eventloop.PostFunc {
	if !mgr.driverStarted.Load() {
		return nil
	}
	return eventloop.Loops(mgr.driver())
}

// Stop ends all links, and frees the copies. Nothing that waits for a partner may leave the node after that.
func (mgr *Manager) Stop() {
	mgr.cancel()
	mgr.mu.Lock()
	replicas := mgr.local
	mgr.local = nil
	for _, prev := range mgr.retained {
		prev.ks.Close()
	}
	mgr.retained = nil
	mgr.mu.Unlock()
	for _, c := range replicas { // the order has no effect
		c.drop()
	}
	mgr.wg.Wait()
	if mgr.driverStarted.Load() {
		mgr.driver().Close()
	}
}

// Follow gives the log to those who are to have it by a directory, and frees copies that are not needed. Calls must not
// overlap.
func (mgr *Manager) ApplyTopology(d *topology.Topology) {
	mgr.selectReplicas(d)
	mgr.releaseUnneeded(d)
}

// Sever ends the links of a process that is no member any more. Call it before its shards close: the log says so, and a partner that has not heard yet
// that it takes over would drop them from its copy.
func (mgr *Manager) CloseLinks() {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, replica := range mgr.remote { // the order has no effect
		if l := replica.link.Load(); l != nil {
			l.fail(errClosed)
		}
	}
}

// choose begins to give the log to new partners. Those who are not to have it any more keep it until the others have all.
func (mgr *Manager) selectReplicas(d *topology.Topology) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.ctx.Err() != nil {
		return
	}
	wanted, ready := wantedReplicas(d, mgr.remote), true
	maps.DeleteFunc(mgr.restarting, func(n topology.MemberNumber, prev topology.IncarnationID) bool {
		m := d.Member(n)
		return m == nil || !m.Restarting && m.IncarnationID == prev || !wanted[topology.Replica{Member: n, IncarnationID: m.IncarnationID}]
	})
	for at, permanent := range wanted { // the order has no effect
		m, replica := d.Member(at.Member), mgr.remote[at]
		if m.Restarting {
			mgr.restarting[at.Member] = at.IncarnationID
		}
		if replica == nil && m.State != topology.Down {
			replica = mgr.startReplica(*m, at, !permanent)
			mgr.remote[at] = replica
		}
		ready = ready && (!permanent || replica != nil && replica.inState(stateInSync))
	}
	for at, replica := range mgr.remote {
		m := d.Member(at.Member)
		permanent, known := wanted[at]
		obsolete := m == nil || m.IncarnationID != at.IncarnationID || m.State == topology.Down || replica.switchbackOnly && (permanent || !known)
		if obsolete || !known && placement.CanDropReplica(d, m, ready) {
			replica.cancel()
		}
		replica.wake()
	}
}

// wantedBy returns who is to get this node's log; false: as a guest. For each partner that is astray it has one more of the ring.
func wantedReplicas(d *topology.Topology, remote map[topology.Replica]*remoteReplica) map[topology.Replica]bool {
	wanted := map[topology.Replica]bool{}
	if d.LocalMember() == nil {
		return wanted
	}
	for _, a := range d.Assignments {
		if preferred := d.Member(a.PreferredPrimary); a.Primary == d.Self && preferred != nil && preferred.State == topology.Up {
			wanted[topology.Replica{Member: preferred.Number, IncarnationID: preferred.IncarnationID}] = false
		}
	}
	missing := d.ReplicationFactor - 1
	for _, n := range placement.Replicas(d.Members, d.Self, len(d.Members)) {
		if missing <= 0 {
			break
		}
		m := d.Member(n)
		at := topology.Replica{Member: n, IncarnationID: m.IncarnationID}
		if wanted[at] = true; remote[at] == nil || !remote[at].unreachable() || m.Restarting {
			missing--
		}
	}
	return wanted
}

// ended forgets a partner.
func (mgr *Manager) removeReplica(replica *remoteReplica) {
	mgr.mu.Lock()
	delete(mgr.remote, replica.id)
	mgr.mu.Unlock()
	if mgr.ctx.Err() == nil {
		mgr.selectReplicas(mgr.opts.Topology.Load())
	}
}

// keptFor is how long a copy is kept whose link has ended, and that the catalog does not count. It may be about to.
const disconnectedRetention = 10 * time.Second

// recalledFor is how long a copy is kept that is takeover.Recalled: far longer than two takeovers take.
const outcomeRetention = time.Minute

// tidy frees what is not needed by a new directory.
func (mgr *Manager) releaseUnneeded(d *topology.Topology) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.applied = d; d.LocalMember() == nil {
		return
	}
	for _, c := range mgr.local { // the order has no effect
		mgr.wg.Go(func() { c.dropMovedShards(d) })
	}
	mgr.prune(d)
}

// followedEpoch returns the epoch of the last directory that Follow got.
func (mgr *Manager) topologyEpoch() uint64 {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.applied == nil {
		return 0
	}
	return mgr.applied.Epoch
}

// Expire frees what was kept for a while only, as no other directory may come for long. Call it only while the node has its lease: else
// the catalog may count a copy, and the node not know.
func (mgr *Manager) Expire() {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if d := mgr.applied; d != nil && d.LocalMember() != nil {
		mgr.prune(d)
	}
}

// prune frees copies of processes that nobody will take over from, and shards that nobody goes on with. The caller holds p.mu.
func (mgr *Manager) prune(d *topology.Topology) {
	me := d.LocalMember()
	for n, prev := range mgr.retained {
		if a := d.Assignments[n]; time.Since(prev.at) > disconnectedRetention && a.PreferredPrimary != d.Self || a.Epoch > prev.epoch+1 {
			delete(mgr.retained, n)
			mgr.wg.Go(prev.ks.Close)
		}
	}
	for process, c := range mgr.local {
		m := d.Member(c.primary.Member)
		switch {
		case failover.Needed(d, process), failover.HoldsOutcomes(d, process) && !c.disconnectedFor(outcomeRetention):
		case m != nil && m.IncarnationID == process && (m.HasInSyncReplica(me) || m.HasStaleReplica(me) || !c.disconnectedFor(disconnectedRetention)):
		case m == nil && !c.disconnectedFor(disconnectedRetention), !d.IncarnationEnded(process) && d.ByIncarnation(process) == nil:
		default:
			delete(mgr.local, process)
			mgr.wg.Go(c.drop)
		}
	}
}

// Tick is called several times a second. It returns the size of all backlogs in bytes.
func (mgr *Manager) Tick() (backlogBytes int64) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	mgr.updateAccounts()
	for _, c := range mgr.local {
		backlogBytes += c.tail.size()
	}
	needed := mgr.opts.Log.Last()
	for _, replica := range mgr.remote { // the order has no effect
		replica.tick()
		if l := replica.link.Load(); l != nil {
			needed = min(needed, l.ackedPosition())
		} else if had := replica.lastPosition.Load(); had > 0 {
			needed = min(needed, had)
		}
	}
	if len(mgr.restarting) == 0 && len(borrowedShards(mgr.opts.Topology.Load(), 0)) == 0 {
		mgr.backlog.trim(needed)
	}
	return backlogBytes + mgr.backlog.size()
}

// Collect frees what the owners of copies have deleted, for up to budget. Links are read in between.
func (mgr *Manager) Collect(budget time.Duration) {
	mgr.mu.Lock()
	replicas := slices.Collect(maps.Values(mgr.local))
	mgr.mu.Unlock()
	for end := time.Now().Add(budget); len(replicas) > 0 && time.Now().Before(end); runtime.Gosched() {
		replicas = slices.DeleteFunc(replicas, func(c *localReplica) bool { return !c.collect() })
	}
}

// take makes c the copy of a process's log, with all that an earlier link has brought; false: there are none any more.
func (mgr *Manager) register(c *localReplica) bool {
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	if prev := mgr.findLocal(c.primary.IncarnationID); prev != nil {
		c.resumeFrom(prev)
	}
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.local != nil {
		mgr.local[c.primary.IncarnationID] = c
	}
	return mgr.local != nil
}

// Accept takes the log of another member's process from a link. It goes on with an earlier copy, if there is one: the process opens
// another link only when the catalog does not count that any more.
func (mgr *Manager) Accept(from *topology.Member, sock net.Conn) {
	c := newLocalReplica(topology.Replica{Member: from.Number, IncarnationID: from.IncarnationID}, sock, mgr)
	if !mgr.register(c) {
		c.drop()
		sock.Close()
		return
	}
	err := mgr.opts.EnableLog(mgr.ctx) // this node may have to take over, and has something to say in its log then
	if err == nil {
		err = adoptLink(mgr.driver(), sock, c)
	}
	if err != nil {
		mgr.opts.Logger.Debug("a link for a copy cannot be read", "of", from.Name, "error", err)
		c.onClose(err)
		sock.Close()
	}
}

// Hand returns the copies of shards that a process has handed over to this one, which goes on to give it its log.
func (mgr *Manager) AcceptSwitchover(process topology.IncarnationID, shards []int) (map[int]replay.Shard, error) {
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	c := mgr.findLocal(process)
	if c == nil {
		return nil, nil
	}
	handed, err := c.extractShards(shards)
	c.mu.Lock()
	f := c.disk.files
	c.mu.Unlock()
	_ = diskManager{mgr}.flush(f) // this node's log must not outlive the data that it changes; the next write tells of an error
	return handed, err
}

// Peek is that of session.Copying.
func (mgr *Manager) Peek(shard int, f func(*keyspace.Keyspace) bool) bool {
	d := mgr.opts.Topology.Load()
	a, me := &d.Assignments[shard], d.LocalMember()
	primary := d.Member(a.Primary)
	if me == nil || primary == nil || !primary.HasInSyncReplica(me) {
		return false
	}
	c := mgr.findLocal(primary.IncarnationID)
	if c == nil || !c.mu.TryLock() {
		return false
	}
	defer c.mu.Unlock()
	if c.applying || c.closed || c.disconnectedAt.Load() != nil {
		return false
	}
	if ks := c.standby.ReadableKeyspace(shard, a.Epoch); ks == nil || !f(ks) {
		return false
	}
	mgr.reads.Add(1)
	return true
}

// copyOf returns the copy of a process's log, nil if there is none.
func (mgr *Manager) findLocal(process topology.IncarnationID) *localReplica {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	return mgr.local[process]
}
