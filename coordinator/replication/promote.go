package replication

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
	"github.com/troupedb/troupe/shard/storage/standby"
)

// A switchover ends one shard's epoch at its base, and a failover ends a whole log at its cut. In both cases, every
// node that has the data applies the log up to that position and puts the shard in its table of copies. The new primary
// opens the shard from there, and its replicas continue from there when its log says so.

// ExpectCopy implements shardtable.Replicas.
func (mgr *Manager) ExpectCopy(shard int, base topology.Base) { mgr.copies.expect(shard, base) }

// PutCopy implements shardtable.Replicas.
func (mgr *Manager) PutCopy(shard int, data replay.Shard) { mgr.copies.put(shard, data) }

// mayHaveCopy reports whether this node could have, or come to have, a copy that ends at base.
func (mgr *Manager) mayHaveCopy(base topology.Base) bool {
	return base.Log != 0 && (base.Log == mgr.opts.Topology.Load().LocalIncarnation() || mgr.findLocal(base.Log) != nil)
}

// Promote implements shardtable.Replicas. It moves the shards whose epochs have ended in topo to the table of copies,
// and then takes the given shards from the table. After a failover, it first waits for up to promotionDelay, because
// the failed primary may still be serving reads.
func (mgr *Manager) Promote(topo *topology.Topology, shards []int) map[int]replay.Shard {
	replicas := mgr.localReplicas()
	for _, r := range replicas {
		r.applyTopology(topo, shards)
	}
	// The replicas may be parked until they see this topology, so it is published before anything waits for them.
	mgr.copies.advance(topo)

	hasLog := map[topology.IncarnationID]bool{}
	for _, r := range replicas {
		hasLog[r.primary.IncarnationID] = true
	}
	for _, n := range shards {
		if a := &topo.Assignments[n]; !a.FromSwitchover() {
			mgr.outwaitLeases(topo)
			if _, known := hasLog[a.PromotedFrom]; !known {
				hasLog[a.PromotedFrom] = mgr.promoteFromDisk(topo, a.PromotedFrom)
			}
		}
	}
	if mgr.copies.awaitCopies(mgr.ctx, shards) != nil {
		return nil
	}
	promoted := map[int]replay.Shard{}
	for _, n := range shards {
		// Without the failed primary's log, an earlier copy could lack acknowledged writes.
		if a := &topo.Assignments[n]; a.FromSwitchover() || hasLog[a.PromotedFrom] {
			promoted[n] = mgr.claim(n, a)
		}
	}
	return promoted
}

// applyTopology tells the replica what topo has decided about its log. promoted lists the shards that this node is
// about to open. applyTopology does not wait for the applier.
func (r *localReplica) applyTopology(topo *topology.Topology, promoted []int) {
	log := r.primary.IncarnationID
	for n, a := range topo.Assignments {
		if a.Base.Log == log && a.Base != r.mgr.copies.assignment(n).Base {
			r.release(n, a.SinceEpoch-1, a.Base)
		}
	}
	diskManager{r.mgr}.markSwitchedOver(r, topo, promoted)
	if m := topo.ByIncarnation(log); m != nil {
		r.setVersion(m.LogVersion)
	} else if topo.IncarnationEnded(log) && topo.LocalMember() != nil {
		r.end(failoverOf(topo, log))
	}
}

// failover is what the catalog has decided about a log that has ended, as far as it concerns this node.
type failover struct {
	cut        uint64         // see topology.Assignment.Cut
	successors map[int]uint64 // the shards that this node will serve or replicate, with their new epochs
	promoted   bool           // this node is the shards' new primary
}

// failoverOf returns the failover of a log. It has no successors if the log has ended in any other way.
func failoverOf(topo *topology.Topology, log topology.IncarnationID) failover {
	f := failover{successors: map[int]uint64{}}
	for n, a := range topo.Assignments {
		if a.PromotedFrom != log || a.FromSwitchover() {
			continue
		}
		f.cut, f.promoted = a.Cut, a.Primary == topo.Self
		if f.promoted || a.Cut != 0 && (a.ReplicatedOn(topo.LocalIncarnation()) || replicates(topo, a.Primary)) {
			f.successors[n] = a.Epoch
		}
	}
	return f
}

// end ends the replica's log as a failover has decided. It does not block.
func (r *localReplica) end(f failover) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if invariants.Enabled && f.cut != 0 && !r.log.Ended() &&
		(f.cut < r.log.Committed() || f.promoted && f.cut > r.log.Stored()) {
		panic(fmt.Sprintf("replication: I1: log %d is cut at %d, but is committed up to %d and stored up to %d",
			r.primary.IncarnationID, f.cut, r.log.Committed(), r.log.Stored()))
	}
	if len(f.successors) == 0 {
		r.endAt(r.log.Committed(), nil)
	} else {
		r.endAt(cmp.Or(f.cut, r.log.Stored()), f.successors)
	}
}

// claim takes the copy from which this node opens a shard that it has been promoted for. If the files of the previous
// primary's replica lack the shard, claim logs its data. The node's log would otherwise hold changes that cannot be
// replayed until the shard has a checkpoint.
func (mgr *Manager) claim(n int, a *topology.Assignment) replay.Shard {
	c := mgr.copies.take(n, func(c replay.Shard) bool { return continues(a, c) })
	if c.KS != nil && mgr.opts.Disk.Dir != "" && (c.NeverSaved || c.Base.Log != a.PromotedFrom) {
		mgr.opts.Log.LogShardData(n, a.Epoch, c.KS)
	}
	return c
}

// salvage finishes the standby of a log that has ended at base, and puts the shards in successors in the table of
// copies. successors holds their new epochs.
//
// The standby lacks a shard that the log has never opened. The copy from which it would have been opened is then still
// in the table, and remains current. Any other copy in the table has missed changes.
func (mgr *Manager) salvage(s *standby.Standby, base topology.Base, successors map[int]uint64) {
	topo, lastOpened := mgr.opts.Topology.Load(), map[int]uint64{}
	for n := range successors { // iteration order does not matter
		lastOpened[n] = s.LastEpoch(n)
	}
	state, err := s.Finish()
	if err != nil {
		mgr.opts.Logger.Error("local replica of a failed primary is unusable", "error", err)
		state, lastOpened = &replay.State{}, successors
	}
	defer state.Close()
	for n, epoch := range successors { // iteration order does not matter
		c := replay.Shard{Epoch: epoch - 1, Base: base}
		// The data may be from an earlier assignment or from an aborted move.
		if found := state.Shards[n]; topo.AssignmentOf(n).Matches(found.Stored(n)) {
			c.KS, c.NeverSaved = found.KS, found.NeverSaved
			delete(state.Shards, n)
		}
		mgr.copies.discardBefore(n, lastOpened[n])
		mgr.copies.put(n, c)
	}
}

// promoteFromDisk loads the replica of a failed primary that a previous incarnation of this node left on disk, and puts
// its shards in the table of copies. It returns false if there is no usable replica.
func (mgr *Manager) promoteFromDisk(topo *topology.Topology, primary topology.IncarnationID) bool {
	mgr.swapMu.Lock()
	defer mgr.swapMu.Unlock()
	f, disk, dir := failoverOf(topo, primary), mgr.opts.Disk.Files, mgr.opts.Disk.Dir
	i := slices.IndexFunc(topo.PreviousIncarnations, func(prev topology.PreviousIncarnation) bool {
		return prev.IncarnationID == primary
	})
	if i < 0 || !slices.Contains(StoredReplicas(disk, dir), primary) {
		return false
	}
	mgr.opts.Logger.Warn("promoting replica from disk; this node is unavailable until loading finishes",
		"shards", len(f.successors))
	// The files must reach a recovery point. They can end before the cut, if this node has lost power.
	truncateAt := topo.PreviousIncarnations[i].TruncateAt
	files, loader, err := loadFiles(disk, replicaDir(dir, primary), cmp.Or(truncateAt, f.cut), truncateAt)
	if err != nil {
		mgr.opts.Logger.Error("failover failed: local replica is unusable; shards remain closed", "error", err)
		return false
	}
	base := topology.Base{Log: primary, Position: loader.Position()}
	mgr.logDiskError(files.closePromoted(base.Position))
	mgr.salvage(loader.IntoStandby(), base, f.successors)
	return true
}

func (mgr *Manager) logDiskError(err error) {
	if err != nil {
		mgr.opts.Logger.Warn("cannot persist promoted replica; its shards are not durable until the next checkpoint",
			"error", err)
	}
}
