package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A replica that is dropped from the in-sync set becomes a stale replica, and keeps its data until its primary is fully
// replicated again. Because it lacks acknowledged writes, it is never promoted while the primary's data may still
// return. It is promoted only when the shards would otherwise restart empty: the primary restarts without a disk, or an
// operator removes the primary.

// hasStaleCopy reports whether other is a stale member of any of m's shards.
func (s *State) hasStaleCopy(m, other *Member) bool {
	return slices.ContainsFunc(s.shardsOf(m), func(sh *shard) bool { return sh.Stale.Contains(other.Number) })
}

// staleCandidate returns the first stale member of m's shards that is up and satisfies eligible. A nil eligible accepts
// all. The result is nil if there is no such member, or if an in-sync replica is up.
func (s *State) staleCandidate(m *Member, eligible func(*Member) bool) *Member {
	if inSync, _ := s.bestReplica(m, nil); inSync != nil {
		return nil
	}
	for _, sh := range s.shardsOf(m) {
		for _, n := range sh.Stale.Members() {
			if stale := s.ByNumber(n); both(s.isRunning, eligible)(stale) {
				return stale
			}
		}
	}
	return nil
}

// isRunning reports whether m is neither down nor about to exit.
func (s *State) isRunning(m *Member) bool { return m.State != topology.Down && !s.mayHaveStopped(m) }

// staleCandidateBeforeJoin returns the stale replica to promote before m's next incarnation joins. It returns nil if
// there is none, or if the new incarnation may have the data itself.
func (s *State) staleCandidateBeforeJoin(m *Member, join *troupev1.CatalogJoin, eligible func(*Member) bool) *Member {
	if m.DiskID != 0 || len(join.GetStoredShards()) > 0 {
		return nil
	}
	return s.staleCandidate(m, eligible)
}
