package catalog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// check verifies the state's invariants. Every entry must preserve them, and a snapshot is checked before it is used.
func (s *State) check() error {
	if s.clusterID == "" {
		if s.epoch != 0 || len(s.members) > 0 || len(s.shards) > 0 || len(s.settings) > 0 || len(s.scripts) > 0 {
			return errors.New("state is not empty before bootstrap")
		}
		return nil
	}
	switch {
	case (s.origin != "") != (s.recoveries > 0) || s.origin != "" && !isID(s.origin):
		return errors.New("invalid origin or recovery count")
	case !isID(s.clusterID) || s.epoch == 0 || s.applied < s.epoch:
		return errors.New("invalid cluster ID or epoch")
	case len(s.members) == 0 || len(s.members) > MaxMembers || len(s.shards) == 0 || len(s.shards) > MaxShards:
		return fmt.Errorf("invalid size: %d members, %d shards", len(s.members), len(s.shards))
	case s.slots.Shards() != len(s.shards):
		return fmt.Errorf("%d slot ranges for %d shards", s.slots.Shards(), len(s.shards))
	case len(s.pointShards) > 0 && len(s.pointShards) != len(s.shards):
		return errors.New("recovery point predates a split")
	case s.mode >= placement.NumModes:
		return errors.New("invalid placement mode")
	case checkUpstream(s.upstream) != Accepted:
		return errors.New("invalid import or standby")
	case len(s.settings) > MaxSettings || len(s.scripts) > MaxScripts:
		return fmt.Errorf("invalid size: %d settings, %d scripts", len(s.settings), len(s.scripts))
	case max(s.settingsEpoch, s.scriptsEpoch, s.flushEpoch) > s.epoch:
		return errors.New("settings or scripts epoch is ahead of the catalog epoch")
	}
	if err := errors.Join(s.checkMembers(), s.checkShards(), s.checkValues(), s.configured.check()); err != nil {
		return err
	}
	for i := range s.shards {
		if err := s.checkSets(i); err != nil {
			return err
		}
	}
	return nil
}

func (s *State) checkMembers() error {
	ids, raftIDs, incarnations := map[string]bool{}, map[uint64]bool{}, map[topology.IncarnationID]bool{}
	for i := range s.members {
		m := &s.members[i]
		switch {
		case m.Number < 1 || m.Number > MaxMembers || i > 0 && m.Number <= s.members[i-1].Number:
			return fmt.Errorf("member %d: number is invalid or out of order", m.Number)
		case ids[m.ID] || raftIDs[m.RaftID]:
			return fmt.Errorf("member %d: duplicate node ID or raft ID", m.Number)
		case m.IncarnationID == 0 || incarnations[m.IncarnationID]:
			return fmt.Errorf("member %d: missing or duplicate incarnation ID", m.Number)
		case m.LogVersion > s.applied ||
			m.Incarnation == 0 && (m.State != topology.Down || s.ShardCount(m.Number) > 0):
			return fmt.Errorf("member %d: log version is in the future, or member is active without an incarnation",
				m.Number)
		case m.livenessEpoch > s.epoch || len(m.pastIncarnations) > maxPastIncarnations ||
			slices.Contains(m.pastIncarnations, m.Incarnation):
			return fmt.Errorf("member %d: invalid liveness epoch or past incarnations", m.Number)
		}
		ids[m.ID], raftIDs[m.RaftID], incarnations[m.IncarnationID] = true, true, true
	}
	if err := s.checkReplicas(); err != nil {
		return err
	}
	for _, prev := range s.previous {
		if s.ByNumber(prev.Member) == nil || incarnations[prev.IncarnationID] {
			return fmt.Errorf("previous incarnation %d has no member or is still in use", prev.IncarnationID)
		}
		incarnations[prev.IncarnationID] = true
	}
	return nil
}

// checkReplicas verifies that every in-sync replica is another member and is listed only once, and that a restored
// replica has a disk.
func (s *State) checkReplicas() error {
	if count := s.listedReplicas(); count > maxListedReplicas {
		return fmt.Errorf("invalid size: %d replicas of logs", count)
	}
	for i := range s.members {
		m := &s.members[i]
		for pos, ref := range m.InSync {
			switch replica := s.ByNumber(ref.Member); {
			case replica == nil || replica == m || replica.Witness ||
				replica.IncarnationID != ref.IncarnationID && replica.DiskID == 0 ||
				slices.ContainsFunc(m.InSync[:pos], func(r topology.Replica) bool { return r.Member == ref.Member }):
				return fmt.Errorf("member %d: invalid replica on member %d", m.Number, ref.Member)
			}
		}
	}
	return nil
}

func (s *State) checkShards() error {
	moves := map[uint64]bool{}
	for i := range s.shards {
		sh := &s.shards[i]
		switch {
		case s.ByNumber(sh.Primary) == nil:
			return fmt.Errorf("shard %d: primary %d is not a member", i, sh.Primary)
		case s.ByNumber(sh.Primary).Witness:
			return fmt.Errorf("shard %d: primary %d is a witness", i, sh.Primary)
		case sh.Epoch == 0 || sh.keys < 0 || sh.LostKeys < 0:
			return fmt.Errorf("shard %d: invalid epoch or key count", i)
		case sh.Origin.IsFailover() &&
			s.find(func(m *Member) bool { return m.IncarnationID == sh.Origin.From }) != nil:
			return fmt.Errorf("shard %d: failed over from incarnation %d, which has not ended", i, sh.Origin.From)
		case !sh.HasValidOrigin():
			return fmt.Errorf("shard %d: invalid origin %+v", i, sh.Origin)
		case sh.PreferredPrimary == sh.Primary || sh.PreferredPrimary != 0 && s.ByNumber(sh.PreferredPrimary) == nil:
			return fmt.Errorf("shard %d: invalid preferred primary %d", i, sh.PreferredPrimary)
		case sh.SinceEpoch > sh.Epoch || sh.SourceMoveID > s.applied:
			return fmt.Errorf("shard %d: starting epoch or source move is in the future", i)
		case sh.SplitAt != 0 && (!s.divides(i, sh.SplitAt) || s.splitting() != i || len(s.shards) == MaxShards ||
			sh.PreferredPrimary != 0):
			return fmt.Errorf("shard %d: invalid split at slot %d", i, sh.SplitAt)
		case sh.MoveTarget == 0 && sh.MoveID == 0 && sh.SplitAt == 0:
			continue
		case sh.MoveTarget == 0 || sh.MoveID == 0 || sh.MoveID > s.applied || moves[sh.MoveID]:
			return fmt.Errorf("shard %d: invalid move", i)
		case sh.MoveTarget == sh.Primary && sh.SplitAt == 0 ||
			s.ByNumber(sh.MoveTarget) == nil || s.ByNumber(sh.MoveTarget).Witness:
			return fmt.Errorf("shard %d: invalid move target %d", i, sh.MoveTarget)
		}
		moves[sh.MoveID] = true
	}
	return nil
}
