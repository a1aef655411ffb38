package replication

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A stale member of a shard keeps its copy until the shard's in-sync set is full again. The copy stays in its local
// replica for as long as that exists, because the replica may yet catch up. It passes to the table of copies when the
// replica is reset or freed, or when the node is promoted for it.

// releaseCopies passes the shards that satisfy wanted to the table of copies, as far as the log has been applied. It
// does nothing if the replica is unusable. The caller must own the mirror and hold r.mu.
func (r *localReplica) releaseCopies(topo *topology.Topology, wanted func(topology.StoredShard) bool) {
	if r.failure.Load() != nil {
		return
	}
	for _, stored := range r.mirror.StoredShards() {
		// The data of a move that has not committed may belong to another shard, because splits reuse numbers.
		if a := topo.AssignmentOf(stored.Shard); wanted(stored) && (stored.Epoch != 0 || a.Matches(stored)) {
			r.handOverLocked(stored.Shard, replay.Shard{
				Epoch: cmp.Or(stored.Epoch, a.SinceEpoch), KS: r.mirror.Take(stored.Shard),
				Base: topology.Base{Log: r.primary.IncarnationID, Position: r.applied},
			})
		}
	}
}

// releaseListed releases the shards that the catalog lists this node for, because the replica is about to be reset or
// freed. That includes those whose set still has this node, because its removal may not have been applied here yet. It
// leaves out the successors of a failover, which handOverShards releases. It runs on the applier's goroutine.
func (r *localReplica) releaseListed() {
	topo := r.mgr.opts.Topology.Load()
	r.mirror.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	r.releaseCopies(topo, func(stored topology.StoredShard) bool {
		a := topo.AssignmentOf(stored.Shard)
		if _, isSuccessor := r.successors[stored.Shard]; isSuccessor && a.Matches(stored) {
			return false
		}
		return a.NeedsStaleCopy(topo.Self) || a.Primary == r.primary.Member && a.InSync.Contains(topo.Self)
	})
}

// collectStale passes all of this node's copies of the given shards to the table, which keeps the newest of each. topo
// must have been applied to the local replicas.
func (mgr *Manager) collectStale(topo *topology.Topology, shards []int) {
	if len(shards) == 0 {
		return
	}
	wanted := func(stored topology.StoredShard) bool { return slices.Contains(shards, stored.Shard) }
	for _, r := range mgr.localReplicas() {
		if topo.IncarnationEnded(r.primary.IncarnationID) || !r.whenIdle(func() { r.releaseCopies(topo, wanted) }) {
			select {
			case <-r.done: // The replica releases its shards as it finishes.
			case <-mgr.ctx.Done():
			}
		}
	}
}

// unlistLostCopies removes this node from the stale members of the shards of which it has no usable copy, so that it is
// not promoted in place of a member that has one. topo must have been applied.
func (mgr *Manager) unlistLostCopies(topo *topology.Topology) {
	defer mgr.auditing.Store(false)
	mgr.auditedEpoch.Store(topo.Epoch)
	if lost := mgr.lostCopies(topo); len(lost) > 0 && mgr.opts.Catalog.ForgetCopies(mgr.ctx, topo, lost) != nil {
		mgr.auditedEpoch.Store(0)
	}
}

// lostCopies returns the shards for which topo lists this node as a stale member, although it certainly has no copy.
func (mgr *Manager) lostCopies(topo *topology.Topology) (lost []int) {
	// The table is read first, because a copy that is taken from it is in a replica once that replica is idle.
	transferred := mgr.copies.watchTransfers()
	for n := range topo.Assignments {
		if topo.Assignments[n].Stale.Contains(topo.Self) && !mgr.copies.hasOrExpects(n) {
			lost = append(lost, n)
		}
	}
	if len(lost) == 0 {
		return nil
	}
	held := map[int]bool{}
	for _, r := range mgr.localReplicas() {
		open := r.whenIdle(func() {
			if r.failure.Load() != nil {
				return
			}
			for _, stored := range r.mirror.StoredShards() {
				held[stored.Shard] = true
			}
			for _, n := range r.mirror.Arriving() {
				held[n] = true
			}
		})
		if !open {
			<-r.done // The replica releases its shards as it finishes.
		}
	}
	if mgr.ctx.Err() != nil { // A stopping node frees its replicas, but its journal keeps them.
		return nil
	}
	return slices.DeleteFunc(lost, func(n int) bool { return held[n] || transferred(n) })
}
