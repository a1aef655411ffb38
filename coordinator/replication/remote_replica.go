package replication

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// partner is another node's process that is to have a copy of this node's shards.
type remoteReplica struct {
	mgr    *Manager
	id     topology.Replica
	member topology.Member
	// guest: it only gets the shards back that it has lent to this node.
	switchbackOnly  bool
	cancel          context.CancelFunc
	topologyChanged chan struct{} // has an element if the directory has changed
	switchovers     chan switchoverRequest
	state           atomic.Int32
	link            atomic.Pointer[replicaLink]    // nil: there is none
	inventory       atomic.Pointer[shardInventory] // what it has, once it is in sync
	lastPosition    atomic.Uint64                  // up to where it had the log when its last link ended, 0: there was none
	progress        atomic.Pointer[syncProgress]   // nil: no shard is being copied
	lastAcked       uint64                         // how many bytes it had acknowledged at the last tick
	silentTicks     int                            // for how many ticks it has not answered; p.mu guards both
	warnedFull      bool                           // the log has said that it has no room
}

// States of a partner.
const (
	stateIdle    int32 = iota // it gets nothing just now
	stateDialing              // it is called, or has not taken the last call
	stateSyncing              // it gets copies of the shards
	stateInSync               // it has everything, and the catalog knows
)

const (
	// firstRetry is the time to the second attempt to fill a partner, see Options.Retry. Later ones are up to maxRetries
	// times as long.
	defaultRetryDelay = 100 * time.Millisecond
	maxBackoffFactor  = 50
	// astrayAfter is after how many ticks without an answer of a partner another member gets a copy. One that has failed is down by then.
	unreachableTicks = 50
	// lookAgain is after what time a partner is looked at again that lacks shards which are about to come.
	pollInterval = 20 * time.Millisecond
	// compareEvery is how often a slot is compared with the copy of it.
	digestInterval = 100 * time.Millisecond
	// outcomesEvery is how often a partner may forget outcomes of sagas.
	outcomeExpiryInterval = 10 * time.Second
)

// begin begins to give the log to a partner. The caller holds p.mu.
func (mgr *Manager) startReplica(m topology.Member, at topology.Replica, switchbackOnly bool) *remoteReplica {
	ctx, cancel := context.WithCancel(mgr.ctx)
	replica := &remoteReplica{mgr: mgr, id: at, member: m, switchbackOnly: switchbackOnly, cancel: cancel, topologyChanged: make(chan struct{}, 1), switchovers: make(chan switchoverRequest)}
	mgr.wg.Go(func() {
		defer mgr.removeReplica(replica)
		defer cancel()
		for wait := mgr.opts.RetryDelay; ctx.Err() == nil; wait = min(2*wait, maxBackoffFactor*mgr.opts.RetryDelay) {
			if synced, err := replica.serve(ctx); synced {
				wait = mgr.opts.RetryDelay
			} else if ctx.Err() == nil {
				mgr.opts.Logger.Debug("a partner cannot be given a copy yet", "partner", m.Name, "error", err)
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

// stir makes the partner look at the directory.
func (r *remoteReplica) wake() {
	select {
	case r.topologyChanged <- struct{}{}:
	default:
	}
}

// astray tells whether the partner is a member that this node does not reach. The caller holds p.mu.
func (r *remoteReplica) unreachable() bool { return r.silentTicks >= unreachableTicks }

// tick looks whether the partner is silent. The caller holds p.mu.
func (r *remoteReplica) tick() {
	wasUnreachable, silent := r.unreachable(), r.inState(stateDialing)
	if l := r.link.Load(); l != nil {
		received, outstanding := l.ackedBytes()
		silent, r.lastAcked = outstanding && received == r.lastAcked, received
		l.checkLiveness(r.mgr.opts.Suspected(r.id.Member) || eventloop.Retransmitting(l.sock))
		if eventloop.WriterUnreachable(l.sock) { // the system tries ever more seldom, at last every two minutes: a new link is there sooner
			l.fail(errUnresponsive)
		}
	}
	if r.silentTicks++; !silent || r.switchbackOnly {
		r.silentTicks = 0
	}
	if r.silentTicks == unreachableTicks {
		r.mgr.opts.Logger.Warn("a partner is a member, and does not answer this node: the next one gets a copy meanwhile, if there is one", "partner", r.member.Name)
	}
	if r.unreachable() != wasUnreachable {
		r.mgr.wg.Go(func() { r.mgr.selectReplicas(r.mgr.opts.Topology.Load()) })
	}
}

// serve gives the log to the partner until the link breaks, or ctx ends. synced tells that it had everything.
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
	l := newLink(sock)
	r.mgr.wg.Go(l.writeLoop)
	if err := adoptLink(r.mgr.driver(), sock, l); err != nil {
		l.fail(err)
	}
	defer context.AfterFunc(ctx, func() { l.fail(errClosed) })()
	if err := r.start(ctx, l); err != nil {
		l.fail(err)
		return false, err
	}
	r.link.Store(l)
	for _, id := range r.mgr.opts.Outcomes() {
		r.mgr.opts.Log.RewriteCommit(id)
	}
	if r.switchbackOnly {
		err := r.serveSwitchback(ctx, l)
		l.fail(err)
		l.log.Close()
		return false, err
	}
	for {
		again, err := r.syncAndMaintain(ctx, l)
		if synced = synced || again; errors.Is(err, errFull) {
			freeRemote(ctx, r, l)
		}
		if ctx.Err() != nil || !errors.Is(err, errUnresponsive) || l.cause() != nil {
			r.lastPosition.Store(l.ackedPosition())
			r.link.Store(nil)
			l.fail(err)
			l.log.Close()
			return synced, err
		}
		l.makeAsynchronous(r.mgr.opts.Log) // it goes on to get the log, and may have all again soon
	}
}

// start gives the partner the log, if possible from where an earlier link has broken.
func (r *remoteReplica) start(ctx context.Context, l *replicaLink) error {
	r.mgr.backlog.attach(r.mgr.opts.Log)
	if err := awaitTopology(ctx, r, l); err != nil {
		return err
	}
	d := r.mgr.opts.Topology.Load()
	r.mgr.mu.Lock()
	prev, restarted := r.mgr.restarting[r.id.Member]
	r.mgr.mu.Unlock()
	if restarted = restarted && prev != r.id.IncarnationID; restarted {
		l.Enqueue([]byte{frameReload})
	}
	resumed, expired, err := l.start(ctx, r.mgr.opts.Log, &r.mgr.backlog, len(borrowedShards(d, r.id.Member)) > 0)
	if restarted && err == nil {
		r.mgr.mu.Lock()
		delete(r.mgr.restarting, r.id.Member)
		r.mgr.mu.Unlock()
	}
	switch {
	case resumed:
		r.mgr.resumed.Add(1)
	case expired:
		r.mgr.expired.Add(1)
	}
	return err
}

// keep brings the partner in sync and keeps it so, as long as it answers. added tells that the catalog has counted it, and
// does not any more.
func (r *remoteReplica) syncAndMaintain(ctx context.Context, l *replicaLink) (added bool, err error) {
	began := time.Now()
	r.state.Store(stateSyncing)
	added, err = r.joinInSyncSet(ctx, l)
	if err == nil {
		r.state.Store(stateInSync)
		r.warnedFull = false
		r.mgr.opts.Logger.Info("a partner has a copy of this node's shards", "partner", r.member.Name, "took", time.Since(began).Round(time.Millisecond))
		r.mgr.selectReplicas(r.mgr.opts.Topology.Load()) // others may not be needed any more
		err = r.maintain(ctx, l)
	}
	r.state.Store(stateSyncing)
	if added {
		r.leaveInSyncSet(ctx, l, err)
	}
	return added, err
}

// leave waits until the catalog does not count the partner any more. Until then output waits for it.
func (r *remoteReplica) leaveInSyncSet(ctx context.Context, l *replicaLink, reason error) {
	if ctx.Err() == nil {
		r.mgr.opts.Logger.Warn("a partner has no copy of this node's shards any more", "partner", r.member.Name, "reason", reason)
	}
	for r.mgr.ctx.Err() == nil {
		err := r.mgr.opts.Catalog.DropReplica(r.mgr.ctx, r.id, r.mgr.opts.Isolated(), !errors.Is(reason, errFull))
		if err == nil {
			return
		}
		r.mgr.opts.Logger.Debug("a partner is still counted", "partner", r.member.Name, "error", err)
		select {
		case <-r.mgr.ctx.Done():
		case <-time.After(r.mgr.opts.RetryDelay):
		}
	}
}

// join gives the partner what it lacks, and has the catalog count it. added tells that the catalog may do so.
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
		err = r.mgr.opts.Catalog.AddReplica(ctx, r.id, r.syncedShards(inventory))
		if err == nil {
			r.inventory.Store(&inventory)
			return true, nil
		}
		if !errors.Is(err, catalog.ShardMissing) {
			return true, err
		}
		sleep(ctx, pollInterval)
	}
}

// kept returns the shards of this node that the partner has.
func (r *remoteReplica) syncedShards(h shardInventory) (all []topology.StoredShard) {
	d := r.mgr.opts.Topology.Load()
	for _, n := range slices.Sorted(maps.Keys(h.epochs)) {
		if n < len(d.Assignments) && d.IsLocal(n) {
			all = append(all, topology.StoredShard{Shard: n, Epoch: h.epochs[n]})
		}
	}
	return all
}

// follow looks after a partner that is in sync.
func (r *remoteReplica) maintain(ctx context.Context, l *replicaLink) error {
	relogged := uint64(0)
	expiry := time.NewTicker(outcomeExpiryInterval)
	defer expiry.Stop()
	compare := time.NewTicker(digestInterval)
	defer compare.Stop()
	slot, grown := rand.IntN(topology.SlotCount), growthBaseline(0)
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
		case g := <-r.switchovers:
			err := g.run(ctx, r, l)
			if g.done <- err; l.cause() != nil {
				return l.cause()
			}
		case <-compare.C:
			if grown.exceeded(r) {
				return errFull
			}
			if d := r.mgr.opts.Topology.Load(); d.IsLocal(d.Shard(uint16(slot))) {
				standby.SendDigest(r.mgr.opts.Shards[d.Shard(uint16(slot))], slot, r.mgr.opts.Log, l)
			}
			slot = (slot + 1) % topology.SlotCount
		case <-expiry.C:
			r.wake() // it may have room by now for what cover has left out
			log := r.mgr.opts.Log
			if from := log.Last(); from != relogged {
				for _, id := range r.mgr.opts.Outcomes() {
					log.RewriteCommit(id)
				}
				log.Flush()
				standby.SendExpireOutcomes(from, l)
				relogged = log.Last()
			}
		}
	}
}

// cover gives the partner the shards that this node has taken over since, and tells the catalog once all partners have
// them.
func (r *remoteReplica) replicatePromoted(ctx context.Context, l *replicaLink) error {
	d := r.mgr.opts.Topology.Load()
	underReplicated := func(a topology.Assignment) bool {
		return a.Primary == d.Self && a.UnderReplicated && (a.PreferredPrimary == 0 || d.ReplicationFactor > 2)
	}
	if !slices.ContainsFunc(d.Assignments, underReplicated) {
		return nil
	}
	h, err := r.fullSync(ctx, l)
	if errors.Is(err, errFull) { // it keeps the shards that it has
		r.warnFull()
		return nil
	}
	if err == nil && d.ReplicationFactor > 2 { // it is a holder until the others have them too
		err = r.mgr.opts.Catalog.AddReplica(ctx, r.id, r.syncedShards(h))
	}
	if err != nil {
		return err
	}
	r.inventory.Store(&h)
	var all []topology.StoredShard
	for i, a := range d.Assignments {
		if underReplicated(a) && r.mgr.onAllReplicas(i, a.Epoch) {
			all = append(all, topology.StoredShard{Shard: i, Epoch: a.Epoch})
		}
	}
	if len(all) == 0 {
		return nil // the last of the partners tells
	}
	return r.mgr.opts.Catalog.MarkReplicated(ctx, all)
}

// everywhere tells whether all partners that the catalog may count have a shard under an epoch.
func (mgr *Manager) onAllReplicas(shard int, epoch uint64) bool {
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	for _, o := range mgr.remote {
		if h, l := o.inventory.Load(), o.link.Load(); l != nil && l.isSynchronous() && (h == nil || h.epochs[shard] != epoch) {
			return false
		}
	}
	return true
}
