package catalog

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// ReplicasAt returns the replicas that a shard should have once m is its primary. loads may be nil.
func (s *State) ReplicasAt(m *Member, loads *Loads) topology.MemberSet {
	members := make([]topology.Member, len(s.members))
	for i := range s.members {
		members[i] = s.members[i].Member
	}
	ring := placement.Replicas(members, m.Number, min(len(members), len(topology.MemberSet{})))
	slices.SortStableFunc(ring, func(a, b topology.MemberNumber) int {
		avoids := func(n topology.MemberNumber) bool { return loads.Avoids(m.Number, n) && !s.ByNumber(n).Restarting }
		return boolToInt(avoids(a)) - boolToInt(avoids(b))
	})
	return topology.NewMemberSet(ring[:min(len(ring), s.ReplicationFactor()-1)]...)
}

// PlaceReplicas proposes to give every shard the replicas that follow its primary in the ring. It is called after
// Decide.
func (c *Controller) PlaceReplicas(s *State, v View) []Action {
	var placements []Placement
	replicas := map[topology.MemberNumber]topology.MemberSet{}
	for i := range s.shards {
		sh := &s.shards[i]
		if isDown(s.ByNumber(sh.Primary)) || sh.PreferredPrimary != 0 {
			continue
		}
		if _, known := replicas[sh.Primary]; !known {
			replicas[sh.Primary] = s.ReplicasAt(s.ByNumber(sh.Primary), v.Loads)
		}
		if sh.Wanted != replicas[sh.Primary] {
			placements = append(placements, Placement{i, sh.Epoch, replicas[sh.Primary]})
		}
	}
	action := Propose{
		NewPlaceReplicas(placements...),
		fmt.Sprintf("place replicas of %d shards at epoch %d", len(placements), s.epoch),
	}
	if placements == nil || s.stopInProgress() || c.suppressRepeat(action, v.Now) {
		return nil
	}
	return []Action{action}
}
