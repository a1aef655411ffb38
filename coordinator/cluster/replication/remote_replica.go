package replication

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/shard/storage/mirror"
)

// remoteReplica is the primary's handle for one replica, which is an incarnation of another node. Its goroutine
// connects to the replica, syncs it, and manages its membership in the in-sync set.
type remoteReplica struct {
	mgr    *Manager
	id     topology.Replica
	member topology.Member
	// switchbackOnly is set if the node is a preferred primary but not a regular replica. It receives the log only so
	// that its shards can be switched back to it.
	switchbackOnly  bool
	cancel          context.CancelFunc
	topologyChanged chan struct{} // signaled when the topology changes
	switchovers     chan switchoverRequest
	state           atomic.Int32
	link            atomic.Pointer[replicaLink]  // nil while disconnected
	lastPosition    atomic.Uint64                // acknowledged position when the last link closed, or 0
	progress        atomic.Pointer[syncProgress] // nil unless a full sync is sending shards
	lastAcked       uint64                       // bytes acknowledged as of the last tick; guarded by mgr.mu
	silentTicks     int                          // consecutive ticks without a response; guarded by mgr.mu
	warnedFull      bool                         // the warning about insufficient memory has been logged
}

// States of a remoteReplica.
const (
	stateIdle    int32 = iota // not connected, or receiving the log only for a switchback
	stateDialing              // a dial is in progress, or the last dial failed
	stateSyncing              // catching up, by full sync if necessary
	stateInSync               // holds all shards and is in the catalog's in-sync set
)

const (
	// defaultRetryDelay is the default of Options.RetryDelay. The delay doubles after each failed attempt, up to
	// maxBackoffFactor times its initial value.
	defaultRetryDelay = 100 * time.Millisecond
	maxBackoffFactor  = 50
	// unreachableTicks is the number of ticks without a response after which another member is added as a replica. It
	// is long enough that a crashed node is marked down first.
	unreachableTicks = 50
	// pollInterval is the delay between checks while waiting for a replica or for the topology to change.
	pollInterval = 20 * time.Millisecond
	// digestInterval is how often the digest of one slot is compared with the replica's.
	digestInterval = 100 * time.Millisecond
	// headroomRetryInterval is how often under-replicated shards are offered again to a replica that had no memory.
	headroomRetryInterval = 10 * time.Second
)

// startReplica starts the goroutine that replicates to m and reconnects after failures. The caller must hold mgr.mu.
func (mgr *Manager) startReplica(m topology.Member, id topology.Replica, switchbackOnly bool) *remoteReplica {
	ctx, cancel := context.WithCancel(mgr.ctx)
	replica := &remoteReplica{mgr: mgr, id: id, member: m, switchbackOnly: switchbackOnly, cancel: cancel,
		topologyChanged: make(chan struct{}, 1), switchovers: make(chan switchoverRequest)}
	mgr.wg.Go(func() {
		defer mgr.removeReplica(replica)
		defer cancel()
		for wait := mgr.opts.RetryDelay; ctx.Err() == nil; wait = min(2*wait, maxBackoffFactor*mgr.opts.RetryDelay) {
			if synced, err := replica.serve(ctx); synced {
				wait = mgr.opts.RetryDelay
			} else if ctx.Err() == nil {
				mgr.opts.Logger.Debug("cannot sync replica yet", "replica", m.Name, "error", err)
			}
			select {
			case <-ctx.Done():
			case <-time.After(wait):
			}
		}
	})
	return replica
}

func (r *remoteReplica) inState(state int32) bool { return r.state.Load() == state }

// wake makes the replica's goroutine recheck the topology.
func (r *remoteReplica) wake() {
	select {
	case r.topologyChanged <- struct{}{}:
	default:
	}
}

// unreachable reports whether the replica has not responded for unreachableTicks. The caller must hold mgr.mu.
func (r *remoteReplica) unreachable() bool { return r.silentTicks >= unreachableTicks }

// tick checks that the replica is still responding. The caller must hold mgr.mu.
func (r *remoteReplica) tick() {
	wasUnreachable, silent := r.unreachable(), r.inState(stateDialing)
	if l := r.link.Load(); l != nil {
		received, outstanding := l.ackedBytes()
		silent, r.lastAcked = outstanding && received == r.lastAcked, received
		l.checkLiveness(r.mgr.opts.Suspected(r.id.Member) || l.sock.Retransmitting())
		// TCP backs off to two minutes between retransmissions, so it is faster to close the link and redial.
		if l.sock.Unreachable() {
			l.fail(errUnresponsive)
		}
		l.sendHeartbeatIfIdle()
	}
	r.silentTicks++
	if !silent || r.switchbackOnly {
		r.silentTicks = 0
	}
	if r.silentTicks == unreachableTicks {
		r.mgr.opts.Logger.Warn("replica unreachable; replicating to another node if one is available", "replica",
			r.member.Name)
	}
	if r.unreachable() != wasUnreachable {
		r.mgr.wg.Go(func() { r.mgr.selectReplicas(r.mgr.opts.Topology.Load()) })
	}
}

// serve dials the replica and streams the log until the link fails or ctx is done. synced reports whether the replica
// joined the in-sync set at any point.
func (r *remoteReplica) serve(ctx context.Context) (synced bool, err error) {
	if err := r.mgr.opts.EnableLog(ctx); err != nil {
		return false, err
	}
	r.state.Store(stateDialing)
	sock, err := r.mgr.opts.Dial(ctx, &r.member)
	if err != nil {
		return false, err
	}
	r.state.Store(stateIdle)
	defer r.state.Store(stateIdle)
	l := newLink(r.mgr.opts.Network.NewWriter(sock), r.mgr.opts.Clock, r.mgr.commitPosition)
	r.mgr.wg.Go(l.writeLoop)
	r.mgr.wg.Go(func() { l.announceLoop(r.mgr.opts.Log) })
	if err := r.mgr.opts.Network.Adopt(sock, l); err != nil {
		l.fail(err)
	}
	defer context.AfterFunc(ctx, func() { l.fail(errClosed) })()
	if err := r.start(ctx, l); err != nil {
		l.fail(err)
		return false, err
	}
	r.link.Store(l)
	if r.switchbackOnly {
		err := r.serveSwitchback(ctx, l)
		l.fail(err)
		l.log.Close()
		return false, err
	}
	for {
		added, err := r.syncAndMaintain(ctx, l)
		if synced = synced || added; errors.Is(err, errFull) {
			r.forgetStale(ctx)
			freeRemote(ctx, r, l)
		}
		if ctx.Err() != nil || !errors.Is(err, errUnresponsive) || l.cause() != nil {
			r.lastPosition.Store(l.ackedPosition())
			r.link.Store(nil)
			l.fail(err)
			l.log.Close()
			return synced, err
		}
		l.makeAsynchronous(r.mgr.opts.Log) // keep streaming, because the replica may catch up soon
	}
}

// start begins streaming the log, resuming from the position of an earlier link if possible.
func (r *remoteReplica) start(ctx context.Context, l *replicaLink) error {
	r.mgr.backlog.attach(r.mgr.opts.Log)
	if err := awaitTopology(ctx, r, l); err != nil {
		return err
	}
	topo := r.mgr.opts.Topology.Load()
	r.mgr.mu.Lock()
	prev, restarted := r.mgr.restarting[r.id.Member]
	r.mgr.mu.Unlock()
	resumed, expired, err := l.start(ctx, r.mgr.opts.Log, &r.mgr.backlog, len(borrowedShards(topo, r.id.Member)) > 0)
	if restarted && prev != r.id.IncarnationID && err == nil {
		r.mgr.mu.Lock()
		delete(r.mgr.restarting, r.id.Member)
		r.mgr.mu.Unlock()
	}
	switch {
	case resumed:
		r.mgr.counters.resumed.Add(1)
	case expired:
		r.mgr.counters.expired.Add(1)
	}
	return err
}

// syncAndMaintain brings the replica in sync and maintains it until it fails or ctx is done. added reports whether the
// replica may have joined the in-sync set. If so, syncAndMaintain removes it from the set before returning.
func (r *remoteReplica) syncAndMaintain(ctx context.Context, l *replicaLink) (added bool, err error) {
	began := time.Now()
	r.state.Store(stateSyncing)
	added, err = r.joinInSyncSet(ctx, l)
	if err == nil {
		r.state.Store(stateInSync)
		r.warnedFull = false
		r.mgr.opts.Logger.Info("replica is in sync", "replica", r.member.Name, "duration",
			time.Since(began).Round(time.Millisecond))
		r.mgr.selectReplicas(r.mgr.opts.Topology.Load()) // previous replicas may no longer be needed
		err = r.maintain(ctx, l)
	}
	r.state.Store(stateSyncing)
	if added {
		r.leaveInSyncSet(ctx, l, err)
	}
	return added, err
}

// stopsAsPlanned reports whether the replica's node is being drained or restarted, or has already left the cluster.
func (r *remoteReplica) stopsAsPlanned() bool {
	m := r.mgr.opts.Topology.Load().Member(r.id.Member)
	return m == nil || (m.State == topology.Leaving || m.Restarting) && !m.BadDisk
}

// leaveInSyncSet removes the replica from the in-sync set, retrying until the catalog confirms it. Commits wait for the
// replica until then.
func (r *remoteReplica) leaveInSyncSet(ctx context.Context, l *replicaLink, reason error) {
	if me := r.mgr.opts.Topology.Load().LocalMember(); me != nil && me.Stop != topology.NotStopping {
		<-r.mgr.ctx.Done() // The whole cluster is stopping, so the catalog keeps the set as it is.
		return
	}
	if ctx.Err() == nil {
		level := slog.LevelWarn
		if r.stopsAsPlanned() {
			level = slog.LevelInfo
		}
		r.mgr.opts.Logger.Log(ctx, level, "removing replica from in-sync set", "replica", r.member.Name,
			"reason", reason)
	}
	for r.mgr.ctx.Err() == nil {
		l.assertSynchronous()
		err := r.mgr.opts.Catalog.DropReplica(r.mgr.ctx, r.id, r.mgr.opts.Partitioned(), !errors.Is(reason, errFull))
		if err == nil {
			return
		}
		r.mgr.opts.Logger.Debug("cannot remove replica from in-sync set yet", "replica", r.member.Name, "error", err)
		select {
		case <-r.mgr.ctx.Done():
		case <-time.After(r.mgr.opts.RetryDelay):
		}
	}
}

// joinInSyncSet sends the replica any missing shards and adds it to the in-sync set. added is true if the catalog may
// list the replica, even if err is not nil.
func (r *remoteReplica) joinInSyncSet(ctx context.Context, l *replicaLink) (added bool, err error) {
	for {
		inventory, err := r.fullSync(ctx, l)
		if err != nil {
			return added, err
		}
		if !added {
			if err := l.makeSynchronous(r.mgr.opts.Log); err != nil {
				return false, err
			}
			added = true
		}
		l.assertSynchronous()
		err = r.mgr.opts.Catalog.AddReplica(ctx, r.id, r.syncedShards(inventory))
		if err == nil {
			return true, nil
		}
		if !errors.Is(err, catalog.ShardMissing) {
			return true, err
		}
		sleep(ctx, pollInterval)
	}
}

// syncedShards returns the shards of this node that are in the replica's inventory, with their epochs.
func (r *remoteReplica) syncedShards(inventory shardInventory) (shards []topology.StoredShard) {
	topo := r.mgr.opts.Topology.Load()
	for _, n := range slices.Sorted(maps.Keys(inventory.epochs)) {
		if topo.IsLocal(n) {
			shards = append(shards, topology.StoredShard{Shard: n, Epoch: inventory.epochs[n]})
		}
	}
	return shards
}

// maintain serves an in-sync replica until it fails or ctx is done. It handles topology changes and switchover
// requests, and compares digests.
func (r *remoteReplica) maintain(ctx context.Context, l *replicaLink) error {
	retryTicker := r.mgr.opts.Clock.NewSharedTicker(headroomRetryInterval)
	defer retryTicker.Stop()
	digestTicker := r.mgr.opts.Clock.NewSharedTicker(digestInterval)
	defer digestTicker.Stop()
	slot, baseline := rand.IntN(topology.SlotCount), growthBaseline(0)
	if err := r.switchBack(ctx, l); err != nil {
		return err
	}
	for {
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.done:
			return l.cause()
		case <-l.unresponsive:
			return errUnresponsive
		case <-r.topologyChanged:
			if err := errors.Join(r.replicatePromoted(ctx, l), r.switchBack(ctx, l)); err != nil {
				return err
			}
		case req := <-r.switchovers:
			err := req.run(r, l)
			if req.done <- err; l.cause() != nil {
				return l.cause()
			}
		case <-digestTicker.C:
			if baseline.exceeded(r) {
				return errFull
			}
			slot = r.sendDigest(l, slot)
		case <-retryTicker.C:
			r.wake() // retry replicatePromoted, in case the replica has memory headroom now
		}
	}
}

// sendDigest sends the digest of this node's first slot at or after the given one, and returns the slot to continue
// from.
func (r *remoteReplica) sendDigest(l *replicaLink, slot int) int {
	topo := r.mgr.opts.Topology.Load()
	for range topology.SlotCount {
		shard, next := topo.Shard(uint16(slot)), (slot+1)%topology.SlotCount
		if topo.IsLocal(shard) {
			mirror.SendDigest(r.mgr.opts.Shards.Get(shard), slot, r.mgr.opts.Log, l)
			return next
		}
		slot = next
	}
	return slot
}

// replicatePromoted sends the replica any shards that are under-replicated after their promotion on this node, and has
// the catalog add it to their in-sync sets.
func (r *remoteReplica) replicatePromoted(ctx context.Context, l *replicaLink) error {
	if !r.lacksShards(r.mgr.opts.Topology.Load()) {
		return nil
	}
	inventory, err := r.fullSync(ctx, l)
	if errors.Is(err, errFull) { // the replica keeps the shards that it already holds
		r.warnFull()
		return nil
	}
	if err != nil {
		return err
	}
	l.assertSynchronous()
	return r.mgr.opts.Catalog.AddReplica(ctx, r.id, r.syncedShards(inventory))
}

// lacksShards reports whether the replica has yet to confirm an under-replicated shard of this node. A shard that this
// node serves for its preferred primary is not sent, so it counts only if the replica may have started from a copy.
func (r *remoteReplica) lacksShards(topo *topology.Topology) bool {
	for i := range topo.Assignments {
		if a := &topo.Assignments[i]; a.Primary == topo.Self && !a.IsConfirmedOn(r.id.Member) &&
			topo.IsUnderReplicated(i) && (a.PreferredPrimary == 0 || topo.ReplicationFactor > 2) {
			return true
		}
	}
	return false
}
