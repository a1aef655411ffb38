package replication

import (
	"context"
	"log/slog"
	"maps"
	"math"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/syncutil"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/mirror"
	"github.com/troupedb/troupe/shard/storage/persist"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Catalog records this node's in-sync set and switchovers. See the methods of the same names on cluster.Cluster.
type Catalog interface {
	AddReplica(ctx context.Context, at topology.Replica, has []topology.StoredShard) (epoch uint64, err error)
	DropReplica(ctx context.Context, at topology.Replica, o cluster.DropOptions) (epoch uint64, err error)
	ForgetCopies(ctx context.Context, topo *topology.Topology, shards []int) error
	Switchover(
		ctx context.Context, to topology.Replica, shards []topology.StoredShard, position uint64, temporary bool,
	) (epoch uint64, err error)
	HandleSeals(func(context.Context, topology.IncarnationID, uint64) (stored, committed uint64, err error))
}

// Options configures a Manager.
type Options struct {
	System   *system.System // runs the actors of the local and remote replicas
	Catalog  Catalog
	Log      *changelog.Log
	Topology *topology.Store
	Shards   *shard.List
	// EnableLog makes the node's shards and transactions start appending to Log, if they do not already.
	EnableLog func(context.Context) error
	// Dial opens a replication link to a member.
	Dial func(ctx context.Context, m *topology.Member) (net.Conn, error)
	// Network reads and writes the links. The Manager closes it when it stops.
	Network Network
	// CommandCount returns the number of commands served. A full sync slows down while it rises.
	CommandCount func() uint64
	// Suspected reports whether gossip suspects that a member is down.
	Suspected func(topology.MemberNumber) bool
	Memory    Memory
	// Partitioned reports whether this node has no peer connection to any other node.
	Partitioned func() bool
	// Journal stores the node's replicas. If it is nil, they are kept in memory only.
	Journal *persist.Store
	// PreviousLog is the result of cluster.Cluster.PreviousLog.
	PreviousLog topology.Base
	Clock       *clock.Clock
	Logger      *slog.Logger
}

// Manager runs both sides of replication for one node. It streams the node's log to its replicas, and holds the node's
// replicas of other primaries.
type Manager struct {
	opts   Options
	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup

	startedAt time.Duration // by Clock.Elapsed
	stopping  atomic.Bool
	counters  counters
	backlog   backlog
	copies    *copyTable
	// hadFailure is set once a local replica has become unusable, and auditing while unlistLostCopies runs.
	hadFailure, auditing atomic.Bool
	auditedEpoch         atomic.Uint64 // the last topology that unlistLostCopies has checked since a failure, or 0
	// makingRoom is set while makeRoom waits for the catalog.
	makingRoom atomic.Bool
	// servesClients is set if the node has run commands between the last two ticks.
	servesClients atomic.Bool
	// incoming and outgoing limit the full syncs that the node receives and sends.
	incoming, outgoing syncSlots
	// swapMu is held while a local replica is created.
	swapMu syncutil.LongMutex

	mu     sync.Mutex
	remote map[topology.MemberNumber]*remoteReplica // the replicas of this node
	local  map[topology.IncarnationID]*localReplica // this node's replicas of other primaries
	grants map[topology.IncarnationID]*grantTime    // at most topology.MaxIncarnationID entries
	// unusable holds, for the members that have been unreachable or full, the time by Clock.Elapsed when they last
	// were.
	unusable map[topology.MemberNumber]time.Duration
	// commandCount is the result of Options.CommandCount at the last tick.
	commandCount uint64
	// selected is the topology by which the links choose their records. It can be ahead of applied.
	selected *topology.Topology
	// applied is the last topology passed to ApplyTopology. This node has completed all of its promotions in that
	// topology.
	applied *topology.Topology
}

// counters counts how replicas were brought up to date, and the reads that they served.
type counters struct {
	fullSyncs atomic.Uint64 // shards sent to a replica by full sync
	reused    atomic.Uint64 // replicated shards that started from data already on this node
	resumed   atomic.Uint64 // links that resumed from the replica's position
	expired   atomic.Uint64 // links that could not resume because the backlog was too short
	reads     atomic.Uint64 // reads served by Peek
}

// Stats counts a node's replication activity.
type Stats struct {
	// Sent and Unsent are the numbers of keys sent and remaining in the full syncs that are in progress.
	Sent, Unsent int64

	FullSyncs      uint64 // shards of this node that were sent to a replica by full sync
	Adopted        uint64 // shard replicas that reused data already on this node instead of a full sync
	Resumed        uint64 // replication links that resumed from the replica's position
	ResumeFailures uint64 // links that could not resume because the backlog had been trimmed
	ReplicaReads   uint64 // commands served from a replica
}

// Stats returns the node's replication statistics.
func (mgr *Manager) Stats() Stats {
	c := &mgr.counters
	st := Stats{
		FullSyncs: c.fullSyncs.Load(), Adopted: c.reused.Load(), Resumed: c.resumed.Load(),
		ResumeFailures: c.expired.Load(), ReplicaReads: c.reads.Load(),
	}
	for _, p := range mgr.SyncProgress() {
		st.Sent, st.Unsent = st.Sent+p.Keys, st.Unsent+p.KeysLeft
	}
	return st
}

// New returns a Manager. It opens no links until ApplyTopology is called.
func New(o Options) *Manager {
	mgr := &Manager{
		opts: o, remote: map[topology.MemberNumber]*remoteReplica{}, local: map[topology.IncarnationID]*localReplica{},
		unusable: map[topology.MemberNumber]time.Duration{}, backlog: backlog{journal: o.Journal},
	}
	mgr.grants, mgr.startedAt = map[topology.IncarnationID]*grantTime{}, o.Clock.Elapsed()
	mgr.ctx, mgr.cancel = context.WithCancel(context.Background())
	mgr.copies = newCopyTable(&o.Memory.Node.Ledger, mgr.writeFree)
	mgr.retainPreviousLog()
	o.Catalog.HandleSeals(mgr.Seal)
	return mgr
}

// Stop closes all links and frees the local replicas. The node must send no output after this, because commits no
// longer wait for replicas.
func (mgr *Manager) Stop() {
	mgr.stopping.Store(true)
	mgr.cancel()
	mgr.mu.Lock()
	replicas := mgr.local
	for _, replica := range mgr.remote { // iteration order does not matter
		mgr.opts.System.Root.Stop(replica.pid)
	}
	mgr.local, mgr.remote = nil, nil
	mgr.mu.Unlock()
	for _, replica := range replicas { // iteration order does not matter
		replica.stop()
	}
	mgr.copies.close()
	mgr.wg.Wait()
	mgr.opts.Network.Close()
}

// ApplyTopology starts and stops replicating to other nodes as topo requires, and frees local replicas that are no
// longer needed. The shards must already have been told about topo. Calls must not overlap.
func (mgr *Manager) ApplyTopology(topo *topology.Topology) {
	mgr.selectShards(topo)
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.applied = topo; mgr.ctx.Err() != nil {
		return
	}
	for _, replica := range mgr.remote { // iteration order does not matter
		replica.applyTopology(topo)
	}
	if topo.LocalMember() == nil {
		return
	}
	mgr.startReplicas()
	for _, replica := range mgr.local { // iteration order does not matter
		mgr.wg.Go(func() { replica.onTopology(topo.Epoch) })
	}
	mgr.prune(topo)
}

// CloseLinks closes the links to this node's replicas when its incarnation is no longer a member. Call it before
// closing shards. Closing is logged, and a replica that does not yet know of its promotion would apply that record and
// drop the data.
func (mgr *Manager) CloseLinks() {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, replica := range mgr.remote { // iteration order does not matter
		if l := replica.link.Load(); l != nil {
			l.fail(errClosed)
		}
	}
}

// selectShards makes each link carry the shards that its replica should hold in topo.
func (mgr *Manager) selectShards(topo *topology.Topology) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.selected == topo {
		return
	}
	mgr.selected = topo
	for _, replica := range mgr.remote { // iteration order does not matter
		replica.selectShards()
	}
}

// startReplicas starts replicating to the members that the applied topology requires. An earlier incarnation of a
// member must leave the in-sync set before the next gets a link, because that link may reset the replica on the
// member's disk. The caller must hold mgr.mu.
func (mgr *Manager) startReplicas() {
	for _, n := range primary.Peers(mgr.applied) {
		if mgr.remote[n] != nil {
			continue
		}
		if m := mgr.applied.Member(n); m != nil && m.State != topology.Down {
			mgr.remote[n] = newRemoteReplica(mgr, m)
			mgr.remote[n].applyTopology(mgr.applied)
		}
	}
}

// removeReplica forgets a replica that has left all in-sync sets, and starts over if its member is needed again.
func (mgr *Manager) removeReplica(replica *remoteReplica) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	delete(mgr.remote, replica.id.Member)
	if mgr.ctx.Err() == nil && mgr.applied.LocalMember() != nil {
		mgr.startReplicas()
	}
}

// findRemote returns this node's replica on a member, or nil if there is none.
func (mgr *Manager) findRemote(n topology.MemberNumber) *remoteReplica {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	return mgr.remote[n]
}

// unusableRetention is how long a member is reported as unusable after this node has stopped trying to use it.
const unusableRetention = time.Minute

// UnusableReplicas returns the members that this node has recently been unable to use as replicas, because they were
// unreachable or full. The catalog's leader then chooses others.
func (mgr *Manager) UnusableReplicas() []topology.MemberNumber {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	now := mgr.opts.Clock.Elapsed()
	maps.DeleteFunc(mgr.unusable, func(_ topology.MemberNumber, at time.Duration) bool {
		return now-at > unusableRetention
	})
	return slices.Sorted(maps.Keys(mgr.unusable))
}

// disconnectedRetention is how long a disconnected local replica is kept when the catalog does not list it as in sync.
// It is not freed immediately because the catalog may be about to list it.
const disconnectedRetention = 10 * time.Second

// topologyEpoch returns the epoch of the last topology passed to ApplyTopology.
func (mgr *Manager) topologyEpoch() uint64 {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if mgr.applied == nil {
		return 0
	}
	return mgr.applied.Epoch
}

// Expire frees data whose retention period has passed. It must be called periodically, because the topology may not
// change for a long time. Call it only while the node holds its lease; otherwise the catalog could list a replica as in
// sync without this node knowing.
func (mgr *Manager) Expire() {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if topo := mgr.applied; topo != nil && topo.LocalMember() != nil {
		mgr.prune(topo)
		mgr.makeRoom(topo)
		if mgr.hadFailure.Load() && mgr.auditedEpoch.Load() != topo.Epoch && mgr.auditing.CompareAndSwap(false, true) {
			mgr.wg.Go(func() { mgr.unlistLostCopies(topo) })
		}
	}
}

// prune frees the local replicas that can no longer be promoted, and the copies that have expired. The
// caller must hold mgr.mu.
func (mgr *Manager) prune(topo *topology.Topology) {
	mgr.copies.expire(topo)
	for incarnation, replica := range mgr.local { // A replica whose log has ended frees itself; see Promote.
		if m := topo.ByIncarnation(incarnation); m != nil && !isListed(topo, m) &&
			!topo.HasStaleCopy(m.Number, topo.Self) && replica.disconnectedFor(disconnectedRetention) &&
			!(replica.restored.Load() && topo.WantsReplicaOn(m.Number, topo.Self)) {
			mgr.wg.Go(replica.drop)
		}
	}
}

// Tick checks the liveness of replicas, updates memory accounting and trims the backlog. It must be called several
// times a second, and returns the backlog's size in bytes.
func (mgr *Manager) Tick() (backlogBytes int64) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	mgr.updateAccounts()
	count := mgr.opts.CommandCount()
	mgr.servesClients.Store(count != mgr.commandCount)
	mgr.commandCount = count
	for _, replica := range mgr.remote { // iteration order does not matter
		replica.tick()
	}
	mgr.trimBacklog()
	return mgr.backlog.size()
}

// attach gives a link to this node's replica of primary. It creates the replica if there is none or the existing one is
// unusable. It returns false if the Manager has stopped.
func (mgr *Manager) attach(primary topology.Replica, l *inboundLink) bool {
	lastGrant := mgr.lastGrantTo(primary.IncarnationID)
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	if prev := mgr.findLocal(primary.IncarnationID); prev != nil {
		if prev.attach(l) {
			return true
		}
		prev.drop()
		mgr.swapMu.Unlock() // A parked replica may need the next topology in order to finish.
		<-prev.done
		mgr.swapMu.Lock()
	}
	mgr.mu.Lock()
	if mgr.local != nil && mgr.local[primary.IncarnationID] == nil {
		mgr.local[primary.IncarnationID] = newLocalReplica(primary, mgr, lastGrant, mirror.New(shard.Makers()))
	}
	r := mgr.local[primary.IncarnationID]
	mgr.mu.Unlock()
	return r != nil && r.attach(l)
}

// forget removes a replica that has given up its data.
func (mgr *Manager) forget(r *localReplica) {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	delete(mgr.local, r.primary.IncarnationID)
}

// Accept takes ownership of an incoming replication link from a primary. It continues from the existing replica of that
// primary, if there is one. That is safe because a primary only opens a new link after the catalog has removed the
// replica from the in-sync set.
func (mgr *Manager) Accept(from *topology.Member, sock net.Conn) {
	if err := mgr.accept(from, sock); err != nil {
		mgr.opts.Logger.Debug("cannot accept replication link", "primary", from.Name, "error", err)
		sock.Close()
	}
}

func (mgr *Manager) accept(from *topology.Member, sock net.Conn) error {
	w, err := mgr.opts.Network.NewWriter(sock)
	if err != nil {
		return err
	}
	l := newInboundLink(&lockedWriter{LinkWriter: w})
	if !mgr.attach(topology.Replica{Member: from.Number, IncarnationID: from.IncarnationID}, l) {
		w.Disconnect()
		return errClosed
	}
	err = mgr.opts.EnableLog(mgr.ctx) // this node needs its own log in case it is promoted
	if err == nil {
		err = mgr.opts.Network.Adopt(sock, l)
	}
	if err != nil {
		l.OnClose(err)
	}
	return err
}

// Peek calls f with this node's in-sync replica of a shard, to serve a read. It does not wait for the replica, and
// returns false if the replica is busy or unavailable, or if f returns false.
func (mgr *Manager) Peek(shard int, f func(*keyspace.Keyspace) bool) bool {
	topo := mgr.opts.Topology.Load()
	a, me := topo.AssignmentOf(shard), topo.LocalMember()
	primary := topo.Member(a.Primary)
	if me == nil || primary == nil || !primary.HasInSyncReplica(me) || !a.InSync.Contains(topo.Self) {
		return false
	}
	replica := mgr.findLocal(primary.IncarnationID)
	if replica == nil || !replica.mu.TryLock() {
		return false
	}
	defer replica.mu.Unlock()
	if replica.applying || replica.closed || replica.disconnectedAt.Load() != nil || !replica.link.admitRead() {
		return false
	}
	if ks := replica.mirror.ReadableKeyspace(shard, a.Epoch); ks == nil || !f(ks) {
		return false
	}
	mgr.counters.reads.Add(1)
	return true
}

// findLocal returns this node's replica of the given incarnation, or nil if there is none.
func (mgr *Manager) findLocal(primary topology.IncarnationID) *localReplica {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	return mgr.local[primary]
}

// localReplicas returns this node's replicas, in no particular order.
func (mgr *Manager) localReplicas() []*localReplica {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	return slices.Collect(maps.Values(mgr.local))
}

// TestingTakeReplica ends this node's replica of a primary at its stored position, and returns its shards. The result
// is nil if there is no such replica.
func (mgr *Manager) TestingTakeReplica(primary topology.IncarnationID) (*replay.State, error) {
	r := mgr.findLocal(primary)
	if r == nil {
		return nil, nil
	}
	r.mu.Lock()
	r.log.Seal(math.MaxUint64)
	r.log.Commit(r.log.Stored())
	r.startApplier()
	r.mu.Unlock()
	var epochs map[int]uint64
	r.whenIdle(func() {
		epochs = r.mirror.Epochs()
		for n := range epochs {
			epochs[n]++
		}
		r.endAt(r.log.Stored(), epochs)
	})
	<-r.done
	state := &replay.State{Shards: map[int]replay.Shard{}}
	for n := range epochs { // iteration order does not matter
		if state.Shards[n] = mgr.copies.take(n, func(replay.Shard) bool { return true }); state.Shards[n].KS == nil {
			return nil, mirror.ErrDamaged
		}
	}
	return state, nil
}

// inSyncReplicas returns the local replicas that the catalog lists in their primary's in-sync set.
func (mgr *Manager) inSyncReplicas(topo *topology.Topology) (replicas []*localReplica) {
	for i := range topo.Members {
		if m, me := &topo.Members[i], topo.LocalMember(); me != nil && m.HasInSyncReplica(me) {
			if replica := mgr.findLocal(m.IncarnationID); replica != nil {
				replicas = append(replicas, replica)
			}
		}
	}
	return replicas
}

// isListed reports whether primary waits for a replica on this node, which may be a restored one.
func isListed(topo *topology.Topology, primary *topology.Member) bool {
	return primary.InSyncReplicaOn(topo.Self).Member != 0
}
