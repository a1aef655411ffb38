package catalog

import "github.com/troupedb/troupe/actors/topology"

// Recover turns s into the state of a new cluster with the given ID, after a permanent loss of quorum. It keeps only
// the members for which the function present returns true. The missing members' shards fail over to the best copies
// where possible, and restart empty otherwise. Recover bypasses the log, so the other surviving members receive the
// result as a snapshot. If it returns an error, s is unchanged. The error is NoEligibleMember if no survivor can hold
// the shards.
func (s *State) Recover(id string, present func(*Member) bool, loads *Loads, at int64) error {
	if s.clusterID == "" || !isID(id) {
		return Malformed
	}
	next := New()
	if err := next.Restore(s.Snapshot()); err != nil {
		return err
	}
	if err := next.removeMissingMembers(present, loads, at); err != nil {
		return err
	}
	next.recordRecovery(at)
	next.origin, _ = s.Origin()
	next.clusterID, next.recoveries = id, s.recoveries+1
	return s.Restore(next.Snapshot()) // Restore validates the result, as every node will when it loads the snapshot.
}

// recordRecovery records that any shard may have lost writes in a recovery. The survivors can never rule that out,
// because a majority may have continued without them, and their catalog may not know the latest primaries.
func (s *State) recordRecovery(at int64) {
	s.recordLoss(topology.Loss{Kind: topology.LossStaleRecovery, At: at, Shards: len(s.shards)})
}

// Rebuild reconstructs a lost catalog from the one remaining member and the shards on its disk. bootstrap must come
// from NewBootstrap. Like Recover, Rebuild bypasses the log.
func Rebuild(bootstrap *Entry, origin string, recoveries int, stored []topology.StoredShard) (*State, error) {
	next := New()
	if r := next.Apply(1, bootstrap.Encode()); r.Refused != Accepted {
		return nil, r.Refused
	}
	next.origin, next.recoveries = origin, uint32(recoveries)+1
	// The stored shards may hold transactions whose homes are among the missing shards, in epochs that are unknown.
	// Those homes must start in a later epoch, so that their sweeps settle such transactions.
	const epochGap = 1 << 16
	lostBefore := uint64(epochGap)
	for _, storedShard := range stored {
		lostBefore = max(lostBefore, storedShard.Epoch+epochGap)
	}
	for i := range next.shards {
		sh := &next.shards[i]
		sh.Epoch, sh.SinceEpoch, sh.LostBefore = lostBefore, lostBefore, lostBefore
	}
	missing := len(next.shards)
	for _, storedShard := range stored {
		next.applied = max(next.applied, storedShard.MoveID)
		if storedShard.Shard >= len(next.shards) {
			if storedShard.Epoch == 0 {
				continue // The member never saw this split commit, so the slots still belong to the parent.
			}
			return nil, UnknownShard
		}
		missing--
		sh := &next.shards[storedShard.Shard]
		sh.SinceEpoch, sh.LostBefore = max(storedShard.Epoch, 1), 0
		sh.Epoch, sh.SourceMoveID = sh.SinceEpoch+1, storedShard.MoveID
		sh.Origin = topology.Origin{Kind: topology.OriginRetained}
	}
	at := bootstrap.GetBootstrap().GetAt()
	next.recordLoss(topology.Loss{Kind: topology.LossEmptied, At: at, Shards: missing})
	next.recordRecovery(at)
	return next, next.check()
}

// removeMissingMembers fails over and removes every member that is not present. The promotions are of last resort,
// because no log can be sealed without a quorum.
func (s *State) removeMissingMembers(present func(*Member) bool, loads *Loads, at int64) error {
	var missing []string
	for i := range s.members {
		m := &s.members[i]
		if !present(m) {
			missing = append(missing, m.ID)
		}
		if present(m) && s.mayHaveStopped(m) { // The member is evidently still running, and may need to be promoted.
			m.Restarting, m.Stop = false, topology.NotStopping
		}
		// A member that was failed over has no incarnation, so it stays down until its new process has rejoined.
		m.setState(!present(m) || m.Incarnation == 0, at, s.epoch+1)
	}
	if len(missing) == len(s.members) {
		return NoEligibleMember
	}
	s.epoch++
	s.applied = max(s.applied, s.epoch)
	for _, id := range missing {
		m := s.ByID(id)
		view := View{Loads: loads, At: at}
		if e := view.failoverBeforeRemoval(s, m); e != nil {
			if r := s.Apply(s.applied+1, AsLastResort(e).Encode()); r.Refused != Accepted {
				return r.Refused
			}
		}
		e, err := s.NewRemove(id, loads.Keys(s, m.Number), at)
		if err != nil {
			return err
		}
		if r := s.Apply(s.applied+1, e.Encode()); r.Refused != Accepted {
			return r.Refused
		}
	}
	return nil
}

// Missing counts the shards and keys that a recovery would put at risk: those of absent members without a complete
// replica on one present member. known is false if some of those shards have no reported key count.
func (s *State) Missing(present func(*Member) bool, loads *Loads) (shards int, keys int64, known bool) {
	known = true
	for i := range s.members {
		m := &s.members[i]
		if present(m) {
			continue
		}
		if candidates := s.candidates(m, present); !s.canReplace(m, candidates[:min(len(candidates), 1)]) {
			reported := loads.Keys(s, m.Number)
			shards += s.ShardCount(m.Number)
			known = known && len(reported) == s.ShardCount(m.Number)
			for _, k := range reported {
				keys += k.Keys
			}
		}
	}
	return shards, keys, known
}
