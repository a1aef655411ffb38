package replication

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// A switchover ends one shard's epoch at its base, and a failover ends a whole log at its cut. In both cases, every
// node that has the data applies the log up to that position and puts the shard in its table of copies. The new primary
// opens the shard from its copy, and each replica continues from its own copy when it receives the Opened record.

// ExpectCopy implements shardtable.Replicas.
func (mgr *Manager) ExpectCopy(shard int, base topology.Base) { mgr.copies.expect(shard, base) }

// PutCopy implements shardtable.Replicas.
func (mgr *Manager) PutCopy(shard int, data replay.Shard) {
	if mgr.opts.Journal != nil {
		mgr.opts.Log.Flush() // The Closed record must be in the journal before another log takes the copy.
	}
	mgr.copies.put(shard, data)
}

// mayHaveCopy reports whether this node could have, or come to have, a copy that ends at base.
func (mgr *Manager) mayHaveCopy(base topology.Base) bool {
	return base.Log != 0 && (base.Log == mgr.opts.Topology.Load().LocalIncarnation() || mgr.findLocal(base.Log) != nil)
}

// copyRule says which copy of a shard becomes the data of its new primary.
type copyRule uint8

const (
	useNoCopy      copyRule = iota // The shard is not opened from a copy.
	useCurrentCopy                 // The shard's data must descend from the copy.
	useStoredCopy                  // As useCurrentCopy, but a power failure may have cut the copy short of the base.
	useNewestCopy                  // The node's newest copy is used, whatever it lacks.
)

// chooseCopyRule returns the rule for a shard with the given kind of origin. restarted means that a restart has
// interrupted the promotion, after which the catalog has matched the shard with a copy on this node's disk. replicated
// means that this process has replicated the log of the previous primary.
func chooseCopyRule(kind topology.OriginKind, restarted, replicated bool) copyRule {
	switch kind {
	case topology.OriginStaleReplica:
		return useNewestCopy // The catalog has recorded the loss.
	case topology.OriginFailedOver:
		if !replicated && !restarted {
			return useNoCopy // Without the failed primary's log, an earlier copy could lack acknowledged writes.
		}
	}
	if restarted {
		return useStoredCopy
	}
	return useCurrentCopy
}

// accepts reports whether the rule lets c become the data of the shard with assignment a.
func (r copyRule) accepts(a *topology.Assignment, c replay.Shard) bool {
	switch r {
	case useCurrentCopy:
		return continues(a, c)
	case useStoredCopy:
		return continues(a, c) || c.Base.Log == a.Origin.Base.Log && c.Epoch == a.SinceEpoch-1
	}
	return r == useNewestCopy
}

// Promote implements shardtable.Replicas. It moves the shards whose epochs have ended in topo to the table of copies,
// and then takes the given shards from the table. After a failover, it first waits for up to promotionDelay, because
// the failed primary may still be serving reads.
func (mgr *Manager) Promote(topo *topology.Topology, shards []int) map[int]replay.Shard {
	restarted, hasLog := !mgr.copies.hasTopology(), map[topology.IncarnationID]bool{}
	for _, r := range mgr.localReplicas() {
		r.applyTopology(topo)
		hasLog[r.primary.IncarnationID] = true
	}
	rules := map[int]copyRule{}
	var stale []int
	for _, n := range shards {
		origin := topo.Assignments[n].Origin
		// If the origin is unchanged, the log was already ended under an earlier topology.
		replicated := hasLog[origin.From] || origin == mgr.copies.assignment(n).Origin
		rules[n] = chooseCopyRule(origin.Kind, restarted, replicated)
		if rules[n] == useNewestCopy {
			stale = append(stale, n)
		}
	}
	shards = slices.DeleteFunc(slices.Clone(shards), func(n int) bool { return rules[n] == useNoCopy })
	// The links must carry a shard before its Opened record is logged, and the backlog keeps it for later links.
	mgr.selectShards(topo)
	if len(shards) > 0 {
		mgr.backlog.attach(mgr.opts.Log)
	}
	// The replicas may be parked until they see this topology, so it is published before anything waits for them.
	mgr.copies.advance(topo)
	if slices.ContainsFunc(shards, func(n int) bool { return topo.Assignments[n].Origin.IsFailover() }) {
		mgr.waitOutLeases(topo)
	}
	mgr.collectStale(topo, stale)
	// The copies arrive asynchronously, because a replica must first apply its log up to the switchover or the cut.
	// localReplica.release requests a copy after a switchover, and localReplica.endAt does so after a failover. The
	// node's own shards are added by PutCopy.
	if mgr.copies.awaitCopies(mgr.ctx, shards) != nil {
		return nil
	}
	promoted := map[int]replay.Shard{}
	for _, n := range shards {
		a := &topo.Assignments[n]
		promoted[n] = mgr.copies.take(n, func(c replay.Shard) bool { return rules[n].accepts(a, c) })
		if invariants.Enabled && a.Origin.Kind == topology.OriginFailedOver {
			mgr.assertLeaseExpired(a.Origin.From) // failover.md, invariant 1
		}
		// The catalog switches a shard over only to a node that has its data (replication.md, invariant I5). The copy
		// can be lost only in a restart.
		if invariants.Enabled && a.Origin.Kind == topology.OriginSwitchedOver && promoted[n].KS == nil && !restarted &&
			mgr.ctx.Err() == nil {
			panic(fmt.Sprintf("replication: I5: shard %d is promoted without the copy at %+v", n, a.Origin.Base))
		}
	}
	return promoted
}

// applyTopology tells the replica what topo has decided about its log. It does not wait for the applier.
func (r *localReplica) applyTopology(topo *topology.Topology) {
	log := r.primary.IncarnationID
	for n, a := range topo.Assignments {
		if a.Origin.Base.Log != log || a.Origin.Base == r.mgr.copies.assignment(n).Origin.Base {
			continue
		}
		if r.restored.Load() && a.Primary == topo.Self { // The catalog has recorded any loss.
			a.Origin.Base.Position = min(a.Origin.Base.Position, r.stored())
		}
		r.release(n, a.SinceEpoch-1, a.Origin.Base)
	}
	if m := topo.ByIncarnation(log); m != nil {
		r.setVersion(m.LogVersion)
	} else if topo.IncarnationEnded(log) && topo.LocalMember() != nil {
		r.end(failoverOf(topo, log))
	}
}

// failover is what the catalog has decided about a log that has ended, as far as it concerns this node.
type failover struct {
	cut        uint64         // see topology.Origin.Cut
	successors map[int]uint64 // the shards that this node will serve or replicate, with their new epochs
	promoted   bool           // this node is an in-sync replica, and the new primary of some of the shards
}

// failoverOf returns the failover of a log. It has no successors if the log has ended in any other way.
func failoverOf(topo *topology.Topology, log topology.IncarnationID) failover {
	f := failover{successors: map[int]uint64{}}
	for n, a := range topo.Assignments {
		if a.Origin.Kind != topology.OriginFailedOver || a.Origin.From != log {
			continue
		}
		promoted := a.Primary == topo.Self
		f.cut, f.promoted = a.Origin.Cut, f.promoted || promoted
		mayReplicate := a.InSync.Contains(topo.Self) || a.Wanted.Contains(topo.Self) ||
			topo.Member(a.Primary).HasRestoredReplica(topo.LocalMember())
		if promoted || a.Origin.Cut != 0 && mayReplicate {
			f.successors[n] = a.Epoch
		}
	}
	return f
}

// end ends the replica's log as a failover has decided. It does not block.
func (r *localReplica) end(f failover) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.restored.Load() && f.promoted { // The catalog has recorded any loss.
		f.cut = min(f.cut, r.log.Stored())
	}
	// The cut keeps every committed record, and the new primary has the log up to it (replication.md, invariant I1).
	if invariants.Enabled && f.cut != 0 && !r.log.Ended() &&
		(f.cut < r.log.Committed() || f.promoted && f.cut > r.log.Stored()) {
		panic(fmt.Sprintf("replication: I1: log %d is cut at %d, but is committed up to %d and stored up to %d",
			r.primary.IncarnationID, f.cut, r.log.Committed(), r.log.Stored()))
	}
	switch stored := r.log.Stored(); {
	case f.cut == 0:
		r.endAt(stored, f.successors)
	case f.cut > stored: // The node is at best a stale member, which keeps all that it has received.
		r.endAt(stored, nil)
	default:
		r.endAt(f.cut, f.successors)
	}
}

// discardOutdated frees the table's copy of a shard if it is from before the given epoch, unless the node keeps it as a
// stale member.
func (mgr *Manager) discardOutdated(shard int, epoch uint64) {
	if topo := mgr.opts.Topology.Load(); !topo.AssignmentOf(shard).NeedsStaleCopy(topo.Self) {
		mgr.copies.discardBefore(shard, epoch)
	}
}

// handOverShards finishes the mirror of a log that has ended at cut, and puts r.successors in the table of copies.
//
// The mirror lacks a shard that the log has never opened. The copy from which it would have been opened is then still
// in the table, and remains current. Any other copy in the table has missed changes.
func (r *localReplica) handOverShards(cut uint64) {
	mgr, s, successors := r.mgr, r.mirror, r.successors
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
		c := replay.Shard{Epoch: epoch - 1, Base: topology.Base{Log: r.primary.IncarnationID, Position: cut}}
		// The data may be from an earlier assignment or from an aborted move.
		if found := state.Shards[n]; topo.AssignmentOf(n).Matches(found.Stored(n)) {
			c.KS = found.KS
			delete(state.Shards, n)
		}
		mgr.discardOutdated(n, lastOpened[n])
		r.handOver(n, c)
	}
}
