package replication

import (
	"maps"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/placement"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// After a switchover, the old primary retains the shard's data. If it becomes a replica of the new primary, it applies
// the new primary's log on top of that data and avoids a full sync. A node that replicates both primaries takes the
// data from its replica of the old one. That data is called the shard's base.
//
// The catalog lists these nodes as the shard's surviving replicas at once, so that the new primary can fail over even
// if it never opens the shard. Invariant: a listed node either has the base or has applied every change since.

// retainedShard is the data of a shard that this node has switched over to another node.
type retainedShard struct {
	epoch uint64 // the shard's last epoch on this node
	ks    *keyspace.Keyspace
	at    time.Time
}

// Retain takes ownership of a shard's data after this node has switched the shard over. epoch is the shard's last epoch
// on this node. The data is freed unless this node is the shard's preferred primary or a replica of its new primary.
func (mgr *Manager) Retain(shard int, epoch uint64, ks *keyspace.Keyspace) {
	topo := mgr.opts.Topology.Load()
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	if a := topo.AssignmentOf(shard); mgr.retained == nil ||
		!replicates(topo, a.Primary) && a.PreferredPrimary != topo.Self && !mustKeepBase(topo, shard, epoch) {
		go ks.Close() // freeing a large keyspace is slow
		return
	}
	if prev, ok := mgr.retained[shard]; ok {
		go prev.ks.Close()
	}
	mgr.retained[shard] = retainedShard{epoch, ks, time.Now()}
}

// mustKeepBase reports whether the catalog relies on this node to have the data that a shard had at the end of epoch.
func mustKeepBase(topo *topology.Topology, shard int, epoch uint64) bool {
	a, me := topo.AssignmentOf(shard), topo.LocalMember()
	if me == nil || !a.UnderReplicated || !a.ContinuesFrom(epoch) {
		return false
	}
	return a.ReplicatedOn(me.IncarnationID) || a.Primary == me.Number && !a.FromSwitchover() && !a.FromStaleReplica()
}

// baseID identifies the data that a shard had at the end of an epoch. The zero value identifies none.
type baseID struct {
	shard int
	epoch uint64
}

// switchedOverAfter reports whether the switchover that ended b's epoch came after the catalog entry with the given
// index. topo must include that entry.
func (b baseID) switchedOverAfter(topo *topology.Topology, index uint64) bool {
	if b.epoch == 0 {
		return false
	}
	a := topo.AssignmentOf(b.shard)
	return a.Epoch <= b.epoch || a.ContinuesFrom(b.epoch) && a.SourceMoveID > index
}

// awaitBase returns the base on which the replica replays its primary's changes to a promoted shard, or nil if this
// node does not have it. It runs on the apply goroutine. The primary's log can arrive before this node learns of the
// switchover, so awaitBase waits for the topology. It has no timeout, because the catalog may already list this node.
func (r *localReplica) awaitBase(shard int, epoch uint64) (ks *keyspace.Keyspace) {
	mgr, base := r.mgr, baseID{shard, epoch}
	r.setAwaitedBase(base)
	defer r.setAwaitedBase(baseID{})
	for {
		var pending bool
		if ks, pending = mgr.takeBase(base, r); !pending || r.stopped() || !sleep(mgr.ctx, time.Millisecond) {
			break
		}
	}
	mgr.mu.Lock()
	defer mgr.mu.Unlock()
	mgr.openedAfter[shard] = max(mgr.openedAfter[shard], epoch)
	return ks
}

func (r *localReplica) setAwaitedBase(base baseID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.awaitedBase = base
	r.idle.Broadcast()
}

// takeBase removes a base from the retained shards or from a local replica other than except. If it finds none, pending
// reports whether a newer topology may change that.
func (mgr *Manager) takeBase(base baseID, except *localReplica) (ks *keyspace.Keyspace, pending bool) {
	state := shard.State{Closed: true}
	if base.shard < mgr.opts.Topology.Load().Shards() {
		state = mgr.opts.Shards.Get(base.shard).State() // If the shard has been told to close, this waits for Retain.
	}
	mgr.mu.Lock()
	if prev, ok := mgr.retained[base.shard]; ok && prev.epoch == base.epoch {
		delete(mgr.retained, base.shard)
		ks = prev.ks
	}
	others := slices.Collect(maps.Values(mgr.local))
	mgr.mu.Unlock()
	others = slices.DeleteFunc(others, func(r *localReplica) bool { return r == except })
	switch topo := mgr.opts.Topology.Load(); {
	case ks != nil:
	case !state.Closed && state.Epoch == base.epoch:
		return nil, true
	case topo.AssignmentOf(base.shard).Epoch <= base.epoch:
		return nil, len(others) > 0
	case mustKeepBase(topo, base.shard, base.epoch) || replicatesOldPrimary(topo, base):
		ks = detachBase(others, base, topo.AssignmentOf(base.shard).SourceMoveID)
	}
	if ks != nil {
		mgr.counters.reused.Add(1)
	}
	return ks, false
}

// replicatesOldPrimary reports whether this node is an in-sync replica of the node that has switched base over.
func replicatesOldPrimary(topo *topology.Topology, base baseID) bool {
	a := topo.AssignmentOf(base.shard)
	from, me := topo.ByIncarnation(a.PromotedFrom), topo.LocalMember()
	return a.FromSwitchover() && a.ContinuesFrom(base.epoch) && from != nil && me != nil && from.HasInSyncReplica(me)
}

// detachBase takes a base from the replica that has it, or returns nil. index is the catalog index of the switchover.
// The data is complete, because the old primary's log was committed before the switchover.
func detachBase(replicas []*localReplica, base baseID, index uint64) (ks *keyspace.Keyspace) {
	for _, r := range replicas {
		r.whenAppliedUpTo(index, func() {
			if r.standby.LastEpoch(base.shard) != base.epoch {
				return
			}
			if s, err := r.standby.Detach(base.shard); err == nil {
				ks = s.KS
			}
		})
		if ks != nil {
			break
		}
	}
	return ks
}

// addUnopened completes the state of a failed primary with the shards that it had received by switchover, but whose
// Opened record never reached this node. No change to them can have been acknowledged, so their bases are current.
func (mgr *Manager) addUnopened(topo *topology.Topology, epochs map[int]uint64, state *replay.State) {
	for n := range epochs { // iteration order does not matter
		base := baseID{n, topo.AssignmentOf(n).SinceEpoch - 1}
		mgr.mu.Lock()
		opened := mgr.openedAfter[n] >= base.epoch
		mgr.mu.Unlock()
		if opened || !mustKeepBase(topo, n, base.epoch) {
			continue
		}
		found := state.Shards[n]
		if topo.AssignmentOf(n).Matches(topology.StoredShard{Epoch: found.Epoch, MoveID: found.Move}) {
			continue
		}
		if ks, _ := mgr.takeBase(base, nil); ks != nil {
			if found.KS != nil {
				found.KS.Close() // left by an aborted move
			}
			state.Shards[n] = replay.Shard{Epoch: base.epoch + 1, KS: ks, NeverSaved: true}
		}
	}
}

// replicates reports whether the placement policy makes this node a replica of primary.
func replicates(topo *topology.Topology, primary topology.MemberNumber) bool {
	return slices.Contains(placement.Replicas(topo.Members, primary, topo.ReplicationFactor-1), topo.Self)
}
