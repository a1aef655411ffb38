package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// applyLeaving marks a member as leaving, provided that another member can accept its shards.
func (s *State) applyLeaving(e *troupev1.CatalogLeaving) Result {
	m := s.ByID(string(e.GetId()))
	switch {
	case m == nil:
		return refuse(UnknownMember)
	case m.Leaving && (m.forced || !e.GetForce()):
		return unchanged()
	case s.find(func(o *Member) bool { return o != m && o.AcceptsShards() }) == nil:
		return refuse(NoEligibleMember)
	}
	m.Leaving, m.forced = true, e.GetForce()
	m.setState(m.State == topology.Down, e.GetAt(), s.epoch+1)
	return changed()
}

func (s *State) applyStay(e *troupev1.CatalogStay) Result {
	m := s.ByID(string(e.GetId()))
	switch {
	case m == nil:
		return refuse(UnknownMember)
	case !m.Leaving:
		return unchanged()
	}
	m.Leaving, m.forced = false, false
	m.setState(m.State == topology.Down, e.GetAt(), s.epoch+1)
	return changed()
}

func (s *State) applyLeft(e *troupev1.CatalogLeft) Result {
	m := s.ByID(string(e.GetId()))
	switch {
	case m == nil:
		return refuse(UnknownMember)
	case !m.Leaving:
		return refuse(NotLeaving)
	case s.ShardCount(m.Number) > 0:
		return refuse(OwnsShards)
	}
	s.remove(m)
	return changed()
}

// remove deletes a member that has no shards, and cancels all moves to it.
func (s *State) remove(m *Member) {
	n := m.Number
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.Primary == n {
			panic("catalog: removing a member that still has shards")
		}
		if sh.MoveTarget == n {
			sh.endMove()
		}
		sh.forget(n)
	}
	s.stopWanting(n)
	s.dropPrevious(n)
	s.dropReplicasOn(n)
	configured := s.configured.without(m)
	s.members = slices.DeleteFunc(s.members, func(o Member) bool { return o.Number == n })
	s.setConfigured(configured)
}

// applyRemove removes a member that is down and reassigns its shards. Those of which no running member has a copy
// restart empty. The entry names their new primaries, because different versions of Troupe might place them
// differently and an entry must have the same effect on every node.
func (s *State) applyRemove(e *troupev1.CatalogRemove) Result {
	m := s.ByID(string(e.GetId()))
	switch {
	case m == nil:
		return refuse(UnknownMember)
	case m.State != topology.Down:
		return refuse(NotDown)
	}
	primaries := make([]topology.MemberNumber, len(s.shards))
	for _, primary := range e.GetPrimaries() {
		target := s.ByID(string(primary.GetTo()))
		if int(primary.GetShard()) >= len(primaries) || target == nil || !target.AcceptsShards() {
			return refuse(StalePlan)
		}
		primaries[primary.GetShard()] = target.Number
	}
	for i := range s.shards {
		if s.shards[i].Primary == m.Number && primaries[i] == 0 {
			return refuse(StalePlan)
		}
	}
	s.setKeyCounts(m.Number, e.GetKeys())
	s.discardMemoryState(m.Number, nil, e.GetAt())
	for i := range s.shards {
		if s.shards[i].Primary == m.Number {
			s.shards[i].Primary = primaries[i]
			s.shards[i].clearSet()
			s.advanceLogVersions(primaries[i])
		}
	}
	s.remove(m)
	return changed()
}
