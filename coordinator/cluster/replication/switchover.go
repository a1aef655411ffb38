package replication

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/shard"
)

// A switchover makes a replica the primary of a shard without copying data. The primary seals the shard and waits for
// the replica to apply all of its changes, and then one catalog entry swaps their roles. The shard's clients wait in
// the meantime.

const (
	// sealTimeout is how long a switchover blocks clients while waiting for running transactions. After that, the
	// switchover is abandoned and the shard resumes serving.
	sealTimeout = 50 * time.Millisecond
	// catchUpTimeout is how long the last changes before a switchover may take to commit, and then to be applied.
	catchUpTimeout = 500 * time.Millisecond
	// diskCheckTimeout is how long replicas may take to report the state of their disks.
	diskCheckTimeout = 5 * time.Second
	// reverseLinkTimeout is how long a switchback waits for this node to become an in-sync replica of the preferred
	// primary. This node can then keep the shards' data as its replica and avoid a full sync.
	reverseLinkTimeout = time.Second
)

var (
	errNoReplica  = errors.New("no in-sync replica is available")
	errSlowCommit = errors.New("the last changes were not committed in time")
	errNotOpen    = errors.New("this node has not opened all of its shards yet")
	errIncomplete = errors.New("replica does not hold all shards yet")
)

// switchoverRequest asks a remoteReplica's goroutine to switch shards over.
type switchoverRequest struct {
	ctx       context.Context
	shards    []int
	temporary bool
	done      chan error
}

// Switchover makes an in-sync replica the primary of the given shards. member selects the replica, and 0 selects the
// best that placement.MayHandOff allows. Clients of the shards are blocked only for the switch itself. If temporary is
// set, this node is restarting gracefully and remains the shards' preferred primary.
//
// If ctx is done first, the outcome is unknown, and the shards may stay sealed until the catalog has decided it.
func (mgr *Manager) Switchover(ctx context.Context, member topology.MemberNumber, shards []int, temporary bool) error {
	done, err := mgr.startSwitchover(ctx, member, shards, temporary)
	if err != nil {
		return err
	}
	select {
	case err := <-done:
		return err
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// startSwitchover starts a Switchover, and returns a channel that receives its result. Once the switchover has been
// proposed, it ignores ctx and waits for the catalog, because the shards must stay sealed until the outcome is known.
func (mgr *Manager) startSwitchover(
	ctx context.Context, member topology.MemberNumber, shards []int, temporary bool,
) (done <-chan error, err error) {
	topo := mgr.opts.Topology.Load()
	mgr.mu.Lock()
	candidates := map[*topology.Member]*remoteReplica{}
	self := topo.LocalMember()
	for id, replica := range mgr.remote {
		m := topo.Member(id.Member)
		if !replica.inState(stateInSync) || self == nil || m == nil || m.State != topology.Up {
			continue
		}
		if member == id.Member || member == 0 && placement.MayHandOff(self, m) {
			candidates[m] = replica
		}
	}
	mgr.mu.Unlock()
	if len(candidates) == 0 {
		return nil, errNoReplica
	}
	to := candidates[placement.SwitchoverTarget(topo.InSyncReplicas(topo.Self), slices.Collect(maps.Keys(candidates)))]
	req := switchoverRequest{ctx, shards, temporary, make(chan error, 1)}
	select {
	case to.switchovers <- req:
		return req.done, nil
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
}

// HealthyReplica returns an in-sync replica that holds all of this node's shards, and whose disk could take them over.
func (mgr *Manager) HealthyReplica() (topology.MemberNumber, error) {
	ctx, cancel := context.WithTimeoutCause(mgr.ctx, diskCheckTimeout, errUnresponsive)
	defer cancel()
	topo := mgr.opts.Topology.Load()
	for _, m := range topo.InSyncReplicas(topo.Self) {
		mgr.mu.Lock()
		replica := mgr.remote[topology.Replica{Member: m.Number, IncarnationID: m.IncarnationID}]
		mgr.mu.Unlock()
		if replica == nil || ctx.Err() != nil {
			continue
		}
		if l := replica.link.Load(); l != nil {
			if response, err := l.request(ctx, requestDiskTrouble); err == nil && !response.GetDiskTrouble() {
				return m.Number, nil
			}
		}
	}
	return 0, errors.New("no in-sync replica has a working disk with free space")
}

// FailoverPending reports whether this node may be about to be promoted, because it is the only in-sync replica of a
// member that appears to have failed.
func (mgr *Manager) FailoverPending() bool {
	topo := mgr.opts.Topology.Load()
	return slices.ContainsFunc(mgr.inSyncReplicas(topo), func(replica *localReplica) bool {
		n := replica.primary.Member
		return isInSync(topo, replica) && len(topo.InSyncReplicas(n)) == 1 &&
			(replica.disconnectedFor(0) || mgr.opts.Suspected(n) || topo.Member(n).State == topology.Down) &&
			slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool { return a.Primary == n })
	})
}

// serveSwitchback switches shards back to a preferred primary that is not a regular replica. It runs until the link
// closes or ctx is cancelled.
func (r *remoteReplica) serveSwitchback(ctx context.Context, l *replicaLink) error {
	for {
		if err := r.switchBack(ctx, l); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.done:
			return l.cause()
		case <-r.topologyChanged:
		}
	}
}

// borrowedShards returns the shards that this node serves on behalf of the given preferred primary. If preferred is 0,
// it matches any preferred primary.
func borrowedShards(topo *topology.Topology, preferred topology.MemberNumber) (shards []int) {
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.PreferredPrimary != 0 && (a.PreferredPrimary == preferred || preferred == 0) {
			shards = append(shards, i)
		}
	}
	return shards
}

// switchBack hands shards back to this replica if it is their preferred primary. It first waits for the replica to
// catch up.
func (r *remoteReplica) switchBack(ctx context.Context, l *replicaLink) error {
	r.awaitReverseLink(ctx)
	for attempts := 0; ; attempts++ {
		borrowed := r.shardsToReturn(r.mgr.opts.Topology.Load())
		if len(borrowed) == 0 {
			return nil
		}
		if _, err := r.fullSync(ctx, l); err != nil {
			return err
		}
		if err := r.switchover(ctx, l, borrowed, false); l.cause() != nil || ctx.Err() != nil {
			return errors.Join(err, l.cause())
		} else if err != nil {
			r.mgr.opts.Logger.Debug("cannot switch shards back yet", "to", r.member.Name, "error", err)
			sleep(ctx, min(time.Duration(attempts+1)*pollInterval, time.Second))
		}
	}
}

// shardsToReturn returns the shards that this node serves on behalf of the replica, if the replica is up.
func (r *remoteReplica) shardsToReturn(topo *topology.Topology) []int {
	if m := topo.Member(r.id.Member); m == nil || m.IncarnationID != r.id.IncarnationID || m.State != topology.Up {
		return nil
	}
	return borrowedShards(topo, r.id.Member)
}

// awaitReverseLink delays a switchback for up to reverseLinkTimeout, while this node should be an in-sync replica of
// the preferred primary but is not.
func (r *remoteReplica) awaitReverseLink(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, reverseLinkTimeout)
	defer cancel()
	// A timeout is not an error, because the switchback may proceed without the reverse link.
	_ = r.mgr.opts.Topology.Await(ctx, func(topo *topology.Topology) bool {
		me := topo.LocalMember()
		return me == nil || len(r.shardsToReturn(topo)) == 0 || !replicates(topo, r.id.Member) ||
			topo.Member(r.id.Member).HasInSyncReplica(me)
	})
}

// serves reports whether shard n is open on this node in the epoch that topo gives it. The catalog can be ahead of the
// applied topology, and the topology ahead of the shard, whose seal would be undone when it opens in the new epoch.
func (mgr *Manager) serves(topo *topology.Topology, n int) bool {
	if !topo.IsLocal(n) {
		return false
	}
	state := mgr.opts.Shards.Get(n).State()
	return !state.Closed && state.Epoch == topo.Assignments[n].Epoch
}

// switchover makes the replica the primary of the listed shards, which it must already hold. It returns once this node
// has applied the new topology.
func (r *remoteReplica) switchover(ctx context.Context, l *replicaLink, indexes []int, temporary bool) error {
	began, topo := time.Now(), r.mgr.opts.Topology.Load()
	shards, epochs := make([]*shard.Handle, len(indexes)), make([]topology.StoredShard, len(indexes))
	for i, n := range indexes {
		if !r.mgr.serves(topo, n) {
			return errNotOpen
		}
		shards[i] = r.mgr.opts.Shards.Get(n)
		epochs[i] = topology.StoredShard{Shard: n, Epoch: topo.Assignments[n].Epoch}
	}
	err := shard.Seal(ctx, sealTimeout, shards)
	position := r.mgr.opts.Log.Last()
	if err == nil {
		err = r.awaitCatchUp(ctx, l, epochs, position)
	}
	if err == nil {
		if err = r.mgr.opts.Catalog.Switchover(r.mgr.ctx, r.id, epochs, position, temporary); err != nil {
			l.fail(err) // the catalog has removed the replica from the in-sync set
		}
	}
	if err != nil {
		if r.mgr.ctx.Err() == nil {
			shard.Unseal(shards)
		}
		return err
	}
	// The switchover is complete even if the node stops first. One entry changes all epochs.
	_ = r.mgr.opts.Topology.Await(r.mgr.ctx, func(topo *topology.Topology) bool {
		return len(epochs) == 0 || topo.Assignments[epochs[0].Shard].Epoch != epochs[0].Epoch
	})
	r.mgr.opts.Logger.Info("switchover complete", "replica", r.member.Name, "shards", len(indexes), "duration",
		time.Since(began))
	return err
}

// awaitTopology waits until the replica's node has applied this node's current topology. Until then, the replica may
// hold the only copy of shards that were switched over to its node, so it must not be reset or freed.
func awaitTopology(ctx context.Context, r *remoteReplica, l *replicaLink) error {
	for topo := r.mgr.opts.Topology.Load(); ; sleep(ctx, pollInterval) {
		if resp, err := l.request(ctx, requestTopologyEpoch); err != nil || resp.GetTopologyEpoch() >= topo.Epoch {
			return err
		}
	}
}

// run performs the requested switchover.
func (req switchoverRequest) run(r *remoteReplica, l *replicaLink) error {
	if err := context.Cause(req.ctx); err != nil {
		return err
	}
	return r.switchover(req.ctx, l, req.shards, req.temporary)
}

// awaitCatchUp waits until the replica has applied all changes to the given shards at the given epochs, and the log is
// committed up to position. Without the commit, the new primary could expose one part of a transaction while the other
// parts could still be lost.
func (r *remoteReplica) awaitCatchUp(
	ctx context.Context, l *replicaLink, epochs []topology.StoredShard, position uint64,
) error {
	commitCtx, cancel := context.WithTimeoutCause(ctx, catchUpTimeout, errSlowCommit)
	defer cancel()
	if err := r.mgr.opts.Log.AwaitCommit(commitCtx, position); err != nil {
		return err
	}
	// A timeout now fails the link, so the response must depend on no other replica, and gets the full time.
	ctx, cancel = context.WithTimeoutCause(ctx, catchUpTimeout, errUnresponsive)
	defer cancel()
	inventory, err := l.inventory(ctx, requestCommittedInventory)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(epochs, func(s topology.StoredShard) bool { return inventory.epochs[s.Shard] != s.Epoch }) {
		return errIncomplete
	}
	return nil
}

// swapTimeout is how long a shard move tries to use a switchover before it falls back to copying.
const swapTimeout = 2 * time.Second

// SwapRoles tries to move a shard by switchover instead of by copying, and reports whether it succeeded. The two
// nodes must be in-sync replicas of each other, and the shard must be fully replicated. Otherwise the target could not
// fail over until a full sync completes.
func (mgr *Manager) SwapRoles(ctx context.Context, shard int, to topology.MemberNumber) bool {
	topo := mgr.opts.Topology.Load()
	if topo.Assignments[shard].PreferredPrimary != 0 || topo.IsUnderReplicated(shard) || !replicates(topo, to) ||
		!slices.Contains(topo.InSyncReplicas(to), topo.LocalMember()) ||
		!slices.ContainsFunc(topo.InSyncReplicas(topo.Self), func(m *topology.Member) bool { return m.Number == to }) {
		return false
	}
	attempt, cancel := context.WithTimeout(ctx, swapTimeout)
	defer cancel()
	done, err := mgr.startSwitchover(attempt, to, []int{shard}, false)
	if err == nil {
		select {
		case err = <-done:
		case <-ctx.Done(): // The node is stopping, and must not wait for a catalog that may have no quorum.
			return false
		}
	}
	if err != nil {
		mgr.opts.Logger.Debug("switchover failed; moving shard by copying", "shard", shard, "error", err)
	}
	return err == nil
}
