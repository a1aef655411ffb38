package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// listsInSync reports whether m's in-sync set names an incarnation.
func (m *Member) listsInSync(id topology.IncarnationID) bool {
	return slices.ContainsFunc(m.InSync, func(ref topology.Replica) bool { return ref.IncarnationID == id })
}

// keptRunning reports whether replica, which is one of m's replicas, has not restarted since it became one.
func (m *Member) keptRunning(replica *Member) bool { return !m.HasRestoredReplica(&replica.Member) }

// isHeldByAny reports whether any of the given members is in the shard's in-sync set.
func (sh *shard) isHeldByAny(members ...*Member) bool {
	return slices.ContainsFunc(members, func(m *Member) bool { return sh.InSync.Contains(m.Number) })
}

// missingShards returns the numbers of m's shards that none of the given replicas holds.
func (s *State) missingShards(m *Member, replicas ...*Member) (missing []int) {
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == m.Number && !sh.isHeldByAny(replicas...) {
			missing = append(missing, i)
		}
	}
	return missing
}

// candidates returns the in-sync replicas of m's shards that are not down and satisfy eligible, which may be nil. Those
// that hold the most shards come first. Ties go to a replica that kept running, and then to one that is not leaving. If
// m has no shards, the candidates are the replicas of its log.
func (s *State) candidates(m *Member, eligible func(*Member) bool) (candidates []*Member) {
	held, shards := map[topology.MemberNumber]int{}, s.shardsOf(m)
	for _, sh := range shards {
		for _, n := range sh.Replicas().Members() {
			held[n]++
		}
	}
	for i := range s.members {
		replica := &s.members[i]
		isReplica := held[replica.Number] > 0 || len(shards) == 0 && m.waitsFor(replica.Number)
		if isReplica && !isDown(replica) && (eligible == nil || eligible(replica)) {
			candidates = append(candidates, replica)
		}
	}
	slices.SortStableFunc(candidates, func(a, b *Member) int {
		return cmp.Or(held[b.Number]-held[a.Number], boolToInt(m.keptRunning(b))-boolToInt(m.keptRunning(a)),
			boolToInt(a.Leaving)-boolToInt(b.Leaving))
	})
	return candidates
}

// canReplace reports whether there are candidates, and each of m's shards is held by one of them.
func (s *State) canReplace(m *Member, candidates []*Member) bool {
	return len(candidates) > 0 && len(s.missingShards(m, candidates...)) == 0
}

// CanFailOver reports whether each of m's shards has an in-sync replica that is not down and has kept running.
func (s *State) CanFailOver(m *Member) bool { return s.canReplace(m, s.candidates(m, m.keptRunning)) }

// narrow returns the candidates that satisfy keep. It returns nil unless they hold as many of m's shards as all
// candidates do.
func (s *State) narrow(m *Member, candidates []*Member, keep func(*Member) bool) []*Member {
	kept := slices.DeleteFunc(slices.Clone(candidates), func(replica *Member) bool { return !keep(replica) })
	if len(kept) == 0 || len(s.missingShards(m, kept...)) > len(s.missingShards(m, candidates...)) {
		return nil
	}
	return kept
}

// prefer is like narrow, but returns all candidates if the others are needed.
func (s *State) prefer(m *Member, candidates []*Member, keep func(*Member) bool) []*Member {
	if kept := s.narrow(m, candidates, keep); kept != nil {
		return kept
	}
	return candidates
}

// lastResortCandidates returns the in-sync replicas to promote when m is removed from the cluster. They include
// restored replicas, members that may have stopped and members that do not satisfy preferred only if those are needed.
func (s *State) lastResortCandidates(m *Member, preferred func(*Member) bool) []*Member {
	return s.prefer(m, s.prefer(m, s.prefer(m, s.candidates(m, nil), s.isRunning), preferred), m.keptRunning)
}
