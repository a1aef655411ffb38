package replication

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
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
)

var (
	errSlowCommit = errors.New("the last changes were not committed in time")
	errNotOpen    = errors.New("this node has not opened all of its shards yet")
	errIncomplete = errors.New("replica does not hold all shards yet")
)

// switchoverRequest is a caller's request for a primary.Switchover.
type switchoverRequest struct {
	ctx  context.Context
	done chan error // has room for the result
}

// sealedShards is the outcome of a primary.Seal.
type sealedShards struct {
	began    time.Time
	handles  []*shard.Handle
	epochs   []topology.StoredShard
	position uint64 // a committed position after the shards' last changes
}

// Switchover makes in-sync replicas the primaries of the given shards. It chooses among the given members, or among
// those that placement.MayHandOff allows if that is nil. Clients of the shards are blocked only for the switch itself.
// If temporary is set, this node is restarting gracefully and remains the shards' preferred primary.
//
// After an error, some of the shards may have been switched over. If ctx is done first, the outcome is unknown, and the
// shards may stay sealed until the catalog has decided it.
func (mgr *Manager) Switchover(ctx context.Context, among []topology.MemberNumber, shards []int, temporary bool) error {
	mgr.awaitConfirmation(ctx, shards)
	targets, err := switchoverTargets(mgr.opts.Topology.Load(), among, shards)
	if err != nil {
		return err
	}
	for _, n := range slices.Sorted(maps.Keys(targets)) {
		s := primary.Switchover{Shards: targets[n], Temporary: temporary}
		if err := mgr.switchOverTo(ctx, ctx, n, s); err != nil {
			return err
		}
	}
	return nil
}

// awaitConfirmation briefly waits until the given shards have no inherited replicas, because a switchover would remove
// those from the sets.
func (mgr *Manager) awaitConfirmation(ctx context.Context, shards []int) {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	// A timeout is not an error, because the switchover is safe without those replicas.
	_ = mgr.opts.Topology.Await(ctx, func(topo *topology.Topology) bool {
		return !slices.ContainsFunc(shards, func(n int) bool { return topo.AssignmentOf(n).Inherited.Len() > 0 })
	})
}

// switchoverTargets chooses a new primary for each shard, and returns the shards by new primary; see
// Manager.Switchover. It prefers a member with a disk, and then one that already waits for the shard's other replicas,
// because that member can open the shard at once. It spreads the shards evenly over members that are equally suitable,
// unless the cluster is dense.
func switchoverTargets(
	topo *topology.Topology, among []topology.MemberNumber, shards []int,
) (map[topology.MemberNumber][]int, error) {
	targets, self := map[topology.MemberNumber][]int{}, topo.LocalMember()
	for _, i := range shards {
		replicas := topo.RunningReplicas(topo.AssignmentOf(i))
		candidates := replicas.Filter(func(n topology.MemberNumber) bool {
			m := topo.Member(n)
			return self != nil && m.State == topology.Up &&
				(slices.Contains(among, n) || among == nil && placement.MayHandOff(self, m))
		})
		if candidates.Len() == 0 {
			return nil, primary.ErrNoReplica
		}
		rank := func(n topology.MemberNumber) []int {
			m := topo.Member(n)
			unlinked := replicas.Filter(func(other topology.MemberNumber) bool {
				return m.InSyncReplicaOn(other).Member == 0
			})
			assigned := len(targets[n])
			if topo.Hub != 0 {
				assigned = -assigned
			}
			return []int{-int(min(m.DiskID, 1)), unlinked.Len(), assigned, int(n)}
		}
		best := slices.MinFunc(candidates.Members(), func(a, b topology.MemberNumber) int {
			return slices.Compare(rank(a), rank(b))
		})
		targets[best] = append(targets[best], i)
	}
	return targets, nil
}

// switchOverTo runs a switchover to the replica on a member. The switchover is abandoned if attempt is done before it
// has been proposed. Once it has, the shards must stay sealed until the catalog has decided, and only ctx ends the
// wait.
func (mgr *Manager) switchOverTo(ctx, attempt context.Context, to topology.MemberNumber, s primary.Switchover) error {
	r := mgr.findRemote(to)
	if r == nil {
		return primary.ErrNoReplica
	}
	request := switchoverRequest{attempt, make(chan error, 1)}
	r.post(func() []primary.Action {
		r.lastRequest++
		s.ID, r.requests[r.lastRequest] = r.lastRequest, request
		return r.machine.OnSwitchover(s)
	})
	select {
	case err := <-request.done:
		return err
	case <-r.done:
		if len(request.done) > 0 {
			return <-request.done
		}
		return primary.ErrNoReplica
	case <-ctx.Done():
		return context.Cause(ctx)
	}
}

// HealthyReplicas returns the in-sync replicas whose disks could take over shards of this node. It returns an error
// unless each shard has one.
func (mgr *Manager) HealthyReplicas() (healthy []topology.MemberNumber, err error) {
	ctx, cancel := context.WithTimeoutCause(mgr.ctx, diskCheckTimeout, primary.ErrUnresponsive)
	defer cancel()
	topo := mgr.opts.Topology.Load()
	for _, m := range topo.Members {
		replica := mgr.findRemote(m.Number)
		if replica == nil || !topo.HoldsShardOf(topo.Self, m.Number) || ctx.Err() != nil {
			continue
		}
		if l := replica.link.Load(); l != nil {
			if response, err := l.request(ctx, requestDiskTrouble); err == nil && !response.GetDiskTrouble() {
				healthy = append(healthy, m.Number)
			}
		}
	}
	if topo.ReplicaCount(topo.Self, func(n topology.MemberNumber) bool { return slices.Contains(healthy, n) }) == 0 {
		return nil, errors.New("no in-sync replica has a working disk with free space")
	}
	return healthy, nil
}

// FailoverPending reports whether this node may be about to be promoted, because a shard's primary appears to have
// failed, and any other in-sync replica of the shard is leaving or down.
func (mgr *Manager) FailoverPending() bool {
	topo := mgr.opts.Topology.Load()
	isSelfOrStays := func(n topology.MemberNumber) bool { return n == topo.Self || topo.Member(n).State == topology.Up }
	return slices.ContainsFunc(mgr.inSyncReplicas(topo), func(replica *localReplica) bool {
		n := replica.primary.Member
		hasOnlyThisReplica := func(a topology.Assignment) bool {
			return a.Primary == n && topo.RunningReplicas(&a).Filter(isSelfOrStays) == topology.NewMemberSet(topo.Self)
		}
		return (replica.disconnectedFor(0) || mgr.opts.Suspected(n) || topo.Member(n).State == topology.Down) &&
			topo.CanFailOver(n) && slices.ContainsFunc(topo.Assignments, hasOnlyThisReplica)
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

// seal carries out a primary.Seal. The result lists the shards that it has sealed, even after an error.
func (r *remoteReplica) seal(ctx context.Context, l *replicaLink, shards []int) (sealedShards, error) {
	s, topo := sealedShards{began: time.Now()}, r.mgr.opts.Topology.Load()
	for _, n := range shards {
		switch {
		case !r.mgr.serves(topo, n):
			return sealedShards{}, errNotOpen
		case !topo.Assignments[n].InSync.Contains(r.id.Member):
			return sealedShards{}, errIncomplete
		}
		s.handles = append(s.handles, r.mgr.opts.Shards.Get(n))
		s.epochs = append(s.epochs, topology.StoredShard{Shard: n, Epoch: topo.Assignments[n].Epoch})
	}
	if err := context.Cause(ctx); err != nil {
		return sealedShards{}, err
	}
	if err := shard.Seal(ctx, sealTimeout, s.handles); err != nil {
		return s, err
	}
	s.position = r.mgr.opts.Log.Last()
	return s, r.awaitCatchUp(ctx, l, s)
}

// awaitCatchUp waits until the replica has applied all changes to the sealed shards, and the log is committed up to
// their position. Without the commit, the new primary could expose one part of a transaction while the other parts
// could still be lost.
func (r *remoteReplica) awaitCatchUp(ctx context.Context, l *replicaLink, s sealedShards) error {
	commitCtx, cancel := context.WithTimeoutCause(ctx, catchUpTimeout, errSlowCommit)
	defer cancel()
	if err := r.mgr.opts.Log.AwaitCommit(commitCtx, s.position); err != nil {
		return err
	}
	// A timeout now fails the link, so the response must depend on no other replica, and gets the full time.
	ctx, cancel = context.WithTimeoutCause(ctx, catchUpTimeout, primary.ErrUnresponsive)
	defer cancel()
	response, err := l.request(ctx, requestCommittedInventory)
	if err != nil {
		return err
	}
	isMissing := func(s topology.StoredShard) bool { return response.GetEpochs()[uint32(s.Shard)] != s.Epoch }
	if slices.ContainsFunc(s.epochs, isMissing) {
		return errIncomplete
	}
	return nil
}

// proposeSwitchover carries out a primary.ProposeSwitchover.
func (r *remoteReplica) proposeSwitchover(s sealedShards, temporary bool) (epoch uint64, err error) {
	mgr := r.mgr
	epoch, err = mgr.opts.Catalog.Switchover(mgr.ctx, r.id, s.epochs, s.position, temporary)
	// The outcome is the same if the node stops first.
	_ = mgr.opts.Topology.Await(mgr.ctx, func(topo *topology.Topology) bool { return topo.Epoch >= epoch })
	if err == nil {
		mgr.opts.Logger.Info("switchover complete", "replica", r.member.Name, "shards", len(s.epochs), "duration",
			time.Since(s.began))
	}
	return epoch, err
}

// swapTimeout is how long a shard move tries to use a switchover before it falls back to copying.
const swapTimeout = 2 * time.Second

// SwapRoles tries to move a shard by switchover instead of by copying, and reports whether it succeeded. The target
// must be an in-sync replica of the shard.
func (mgr *Manager) SwapRoles(ctx context.Context, shard int, to topology.MemberNumber) bool {
	if a := mgr.opts.Topology.Load().Assignments[shard]; a.PreferredPrimary != 0 || !a.InSync.Contains(to) {
		return false
	}
	attempt, cancel := context.WithTimeout(ctx, swapTimeout)
	defer cancel()
	mgr.awaitConfirmation(attempt, []int{shard})
	// If ctx is done, the node is stopping, and must not wait for a catalog that may have no quorum.
	err := mgr.switchOverTo(ctx, attempt, to, primary.Switchover{Shards: []int{shard}})
	if err != nil {
		mgr.opts.Logger.Debug("switchover failed; moving shard by copying", "shard", shard, "error", err)
	}
	return err == nil
}
