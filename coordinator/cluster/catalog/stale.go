package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A stale member lacks acknowledged writes, so it is never promoted while the primary's data may still return. It is
// promoted only if the primary returns without the shard or is removed, or if the primary's store is damaged and has an
// older copy. A member that has only lost its tail replaces a damaged store in any case, because that may have gaps.
//
// Invariant S4: no shard restarts empty while the catalog lists a copy of it on a running member.

// shardLosses collects what one entry loses of a failed member's shards.
type shardLosses struct{ stale, emptied topology.Loss }

func newShardLosses(failed *Member, at int64) *shardLosses {
	return &shardLosses{
		stale:   topology.Loss{Kind: topology.LossStaleReplica, At: at, Node: failed.Name},
		emptied: topology.Loss{Kind: topology.LossEmptied, At: at, Node: failed.Name},
	}
}

func (s *State) recordShardLosses(losses *shardLosses) {
	s.recordLoss(losses.stale)
	s.recordLoss(losses.emptied)
}

// lastCopyHolder returns the best running member other than the primary that has a copy of sh, or nil if there is none.
// That is a member of the set, or else the stale member with the newest copy.
func (s *State) lastCopyHolder(sh *shard) *Member {
	for _, n := range append(sh.Replicas().Members(), sh.Stale.Members()...) {
		if holder := s.ByNumber(n); s.isRunning(holder) {
			return holder
		}
	}
	return nil
}

// useLastCopy starts a new epoch of a shard whose primary has lost it, and promotes its lastCopyHolder. That counts as
// a loss even for a member of the set, because its copy need not end where the copies of the primary's other shards do.
// If there is no holder, the shard restarts empty on fallback. The caller must have raised the epoch.
func (s *State) useLastCopy(sh *shard, fallback *Member, losses *shardLosses) {
	holder := s.lastCopyHolder(sh)
	if holder == nil {
		s.changePrimary(sh, fallback, topology.MemberSet{})
		sh.resetEmpty(&losses.emptied)
		return
	}
	s.promoteCopy(sh, holder, losses)
}

// promoteCopy makes a shard continue from whichever copy holder has. The caller must have raised the epoch.
func (s *State) promoteCopy(sh *shard, holder *Member, losses *shardLosses) {
	sh.Origin = topology.Origin{
		Kind: topology.OriginStaleReplica, From: s.ByNumber(sh.Primary).IncarnationID, Base: sh.Origin.Base,
	}
	s.changePrimary(sh, holder, topology.MemberSet{})
	sh.LostAt, sh.LostKeys, sh.LostBefore = losses.stale.At, 0, sh.Epoch
	losses.stale.Shards++
}

// changePrimary gives a shard to promoted, which inherits the given holders of the same copy.
func (s *State) changePrimary(sh *shard, promoted *Member, holders topology.MemberSet) {
	s.advanceLogVersions(promoted.Number)
	sh.inheritSet(promoted, holders)
	if sh.PreferredPrimary == promoted.Number {
		sh.PreferredPrimary = 0
	}
}

// verifyStale keeps m, whose next incarnation is joining with the entry e, as a stale member of only those shards of
// which its store has a copy. It ranks those copies by the versions in e.
func (s *State) verifyStale(m *Member, e *troupev1.CatalogJoin) {
	versions := s.storedVersions(e)
	for i := range s.shards {
		switch sh := &s.shards[i]; {
		case !sh.Stale.Contains(m.Number):
		case !m.keepsStore(e) || !versions[i].exists():
			sh.forget(m.Number)
		default:
			sh.rankStale(staleCopy{m.Number, versions[i]})
		}
	}
}

// returningStore is what the store of a joining primary has of that primary's shards.
type returningStore struct {
	join    *troupev1.CatalogJoin
	present map[int]bool // see matchingShards
	// damaged is set if the store is the member's own, but is damaged. Its shards then rank like stale copies, by the
	// versions in salvaged.
	damaged  bool
	salvaged map[int]copyVersion
}

func (s *State) returningStore(m *Member, e *troupev1.CatalogJoin) returningStore {
	store := returningStore{join: e, present: matchingShards(s.shards, e.GetStoredShards())}
	if m.keepsStore(e) && m.StoreCondition(e) == topology.StoreDamaged {
		store.damaged, store.salvaged = true, s.storedVersions(e)
	}
	return store
}

// canContinue reports whether the store has sh, which is shard i, from its primary's tenure or from the start of that.
func (r *returningStore) canContinue(i int, sh *shard) bool {
	return r.present[i] || sh.startsFromCopy(i, r.join)
}

// newerStaleMember returns the running stale member with the newest copy of sh, if that beats the given version.
func (s *State) newerStaleMember(sh *shard, than copyVersion) *Member {
	for _, n := range sh.Stale.Members() {
		if m := s.ByNumber(n); s.isRunning(m) && sh.staleVersion(n).compare(than) > 0 {
			return m
		}
	}
	return nil
}

// holdsLostWrites reports whether the join entry e lists a shard that has lost data since it was stored. That store may
// have the last copy of the lost writes.
func (s *State) holdsLostWrites(e *troupev1.CatalogJoin) bool {
	return slices.ContainsFunc(e.GetStoredShards(), func(stored *troupev1.CatalogStoredShard) bool {
		i := int(stored.GetShard())
		return i < len(s.shards) && stored.GetEpoch() < s.shards[i].LostBefore
	})
}

// hasStaleCopy reports whether other is a stale member of any of m's shards.
func (s *State) hasStaleCopy(m, other *Member) bool {
	return slices.ContainsFunc(s.shardsOf(m), func(sh *shard) bool { return sh.Stale.Contains(other.Number) })
}

// staleCandidate returns the first stale member of m's shards that is up and satisfies eligible. A nil eligible accepts
// all. The result is nil if there is no such member, or if an in-sync replica is up.
func (s *State) staleCandidate(m *Member, eligible func(*Member) bool) *Member {
	if s.candidates(m, nil) != nil {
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
// there is none, or if the new incarnation may have more data itself.
func (s *State) staleCandidateBeforeJoin(m *Member, join *troupev1.CatalogJoin, eligible func(*Member) bool) *Member {
	switch {
	case m.DiskID == 0 && len(join.GetStoredShards()) == 0:
		return s.staleCandidate(m, eligible)
	case m.keepsStore(join) && m.StoreCondition(join) == topology.StoreDamaged:
		return s.staleCandidate(m, both(func(stale *Member) bool { return s.lacksOnlyTail(m, stale) }, eligible))
	}
	return nil
}

// lostTailAfterJoin returns the index of the join at which m left its in-sync sets because its store had lost its tail,
// or 0 if the store is damaged. m is joining with the entry e. A later restart keeps the index.
func (s *State) lostTailAfterJoin(m *Member, e *troupev1.CatalogJoin) uint64 {
	switch condition := m.StoreCondition(e); {
	case condition == topology.StoreDamaged:
		return 0
	case condition == topology.StoreLostTail && s.find(func(p *Member) bool { return p.hasInSyncStore(m) }) != nil:
		return s.applied
	}
	return m.lostTailAt
}

// lacksOnlyTail reports whether stale was in sync for all of m's shards until it joined without the tail of its
// journal, and m's log has not changed its version since. Any other stale copy may be older than a damaged store.
func (s *State) lacksOnlyTail(m, stale *Member) bool {
	return stale.lostTailAt != 0 && stale.lostTailAt == m.LogVersion &&
		!slices.ContainsFunc(s.shardsOf(m), func(sh *shard) bool { return sh.Stale[0] != stale.Number })
}
