package catalog

import (
	"errors"
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// check returns an error if the state is not valid. Every entry must keep it valid, and a snapshot is checked
// before it is used.
func (s *State) check() error {
	if s.clusterID == "" {
		if s.epoch != 0 || len(s.members) > 0 || len(s.shards) > 0 || len(s.settings) > 0 || len(s.scripts) > 0 {
			return errors.New("something is there before there is a cluster")
		}
		return nil
	}
	switch {
	case (s.origin != "") != (s.recoveries > 0) || s.origin != "" && !isID(s.origin):
		return errors.New("where the cluster comes from makes no sense")
	case !isID(s.clusterID) || s.epoch == 0 || s.applied < s.epoch:
		return errors.New("the cluster or its epoch makes no sense")
	case len(s.members) == 0 || len(s.members) > MaxMembers || len(s.shards) == 0 || len(s.shards) > MaxShards:
		return fmt.Errorf("%d members, %d shards", len(s.members), len(s.shards))
	case len(s.settings) > MaxSettings || len(s.scripts) > MaxScripts:
		return fmt.Errorf("%d settings, %d scripts", len(s.settings), len(s.scripts))
	case max(s.settingsEpoch, s.scriptsEpoch, s.flushEpoch) > s.epoch:
		return errors.New("something changed after the last epoch")
	}
	return errors.Join(s.checkMembers(), s.checkShards(), s.checkValues())
}

func (s *State) checkMembers() error {
	ids, raftIDs, incarnations := map[string]bool{}, map[uint64]bool{}, map[topology.IncarnationID]bool{}
	for i := range s.members {
		m := &s.members[i]
		switch {
		case m.Number < 1 || m.Number > MaxMembers || i > 0 && m.Number <= s.members[i-1].Number:
			return fmt.Errorf("member %d: its number is out of order", m.Number)
		case ids[m.ID] || raftIDs[m.RaftID]:
			return fmt.Errorf("member %d: its identity is another's", m.Number)
		case m.IncarnationID == 0 || incarnations[m.IncarnationID]:
			return fmt.Errorf("member %d: its process has the number of another's, or none", m.Number)
		case m.inSyncVersion > s.applied || m.Incarnation == 0 && (m.State != topology.Down || s.ShardCount(m.Number) > 0):
			return fmt.Errorf("member %d: it has no process, or the change of its copies is to come", m.Number)
		case m.livenessEpoch > s.epoch || len(m.pastIncarnations) > maxPastIncarnations || slices.Contains(m.pastIncarnations, m.Incarnation):
			return fmt.Errorf("member %d: its incarnation or state makes no sense", m.Number)
		}
		ids[m.ID], raftIDs[m.RaftID], incarnations[m.IncarnationID] = true, true, true
	}
	if err := s.checkReplicas(); err != nil {
		return err
	}
	for _, f := range s.previous {
		if s.ByNumber(f.Member) == nil || incarnations[f.IncarnationID] {
			return fmt.Errorf("process %d, which has ended, is nobody's or runs", f.IncarnationID)
		}
		incarnations[f.IncarnationID] = true
	}
	return nil
}

// checkCopies: each copy is at a present process of another member, and no two are at one.
func (s *State) checkReplicas() error {
	for i := range s.members {
		m, ended := &s.members[i], false
		for at, c := range m.InSync {
			if c == (topology.Replica{}) {
				ended = true
				continue
			}
			switch replica := s.ByNumber(c.Member); {
			case ended || replica == nil || replica == m || replica.IncarnationID != c.IncarnationID || replica.Incarnation == 0 || replica.Witness ||
				slices.Contains(m.InSync[:at], c):
				return fmt.Errorf("member %d: the copy at %d makes no sense", m.Number, c.Member)
			}
		}
	}
	return nil
}

func (s *State) checkShards() error {
	moves := map[uint64]bool{}
	for i := range s.shards {
		p := &s.shards[i]
		switch {
		case s.ByNumber(p.Primary) == nil:
			return fmt.Errorf("shard %d: its owner %d is no member", i, p.Primary)
		case s.ByNumber(p.Primary).Witness:
			return fmt.Errorf("shard %d: its owner %d is a witness", i, p.Primary)
		case p.Epoch == 0 || p.keys < 0 || p.LostKeys < 0:
			return fmt.Errorf("shard %d: its epoch or keys make no sense", i)
		case p.PromotedFrom != 0 && !p.FromSwitchover() && s.find(func(m *Member) bool { return m.IncarnationID == p.PromotedFrom }) != nil:
			return fmt.Errorf("shard %d: it was taken from process %d, which is not over", i, p.PromotedFrom)
		case p.PreferredPrimary == p.Primary || p.PreferredPrimary != 0 && s.ByNumber(p.PreferredPrimary) == nil:
			return fmt.Errorf("shard %d: %d has lent it", i, p.PreferredPrimary)
		case p.SinceEpoch > p.Epoch || p.SourceMoveID > s.applied:
			return fmt.Errorf("shard %d: where its data comes from makes no sense", i)
		case p.MoveTarget == 0 && p.MoveID == 0:
			continue
		case p.MoveTarget == 0 || p.MoveID == 0 || p.MoveID > s.applied || moves[p.MoveID]:
			return fmt.Errorf("shard %d: its move makes no sense", i)
		case p.MoveTarget == p.Primary || s.ByNumber(p.MoveTarget) == nil || s.ByNumber(p.MoveTarget).Witness:
			return fmt.Errorf("shard %d: it moves to %d", i, p.MoveTarget)
		}
		moves[p.MoveID] = true
	}
	return nil
}
