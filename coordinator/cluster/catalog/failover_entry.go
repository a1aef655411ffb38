package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A failover is one catalog entry, which ends a primary's log and promotes one replica for all of its shards.
//
// The leader first seals the log (see package failover), and adds the cut and the reporters to the entry. All reporters
// cut the log at the same position, so they hold identical data. A reporter stays in sync if it has kept running and is
// already a replica of the new primary, and becomes stale otherwise. A promotion of last resort has no seal: the
// promoted node applies everything that it has, and the other copies leave the sets.
//
// The promoted replica can lack shards only if the primary's data is known to be gone. Each of those goes to whichever
// member has the best copy of it.

// NewFailover returns an entry that transfers m's shards to promoted. m must be down, unless the caller sets
// processExited to assert that m's process has exited, or turns the entry into an early failover (see failover.go).
// Once the entry is applied, that incarnation can never return.
//
// If promoted is an in-sync replica of m, the entry is refused until WithReports has completed it. Otherwise it is a
// promotion of last resort, and promoted must be a fallback that lastResortCandidate allows.
func NewFailover(m, promoted *Member, processExited bool, keys []KeyCount, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Failover{Failover: &troupev1.CatalogFailover{
		Primary: m.incarnationRef().encode(), Candidate: promoted.incarnationRef().encode(), At: at,
		Keys: encodeKeys(keys), Ended: processExited, LogVersion: m.LogVersion,
		LastResort: !m.hasInSyncStore(promoted),
	}}}
}

// NeedsSeal reports whether e is a Failover entry that depends on a seal.
func NeedsSeal(e *Entry) bool { return e.GetFailover() != nil && !e.GetFailover().GetLastResort() }

// WithReports returns a copy of a Failover entry that has the outcome of sealing the given version of the log. cut is
// the lowest stored position among the reporters.
func WithReports(e *Entry, version, cut uint64, reporters []topology.IncarnationID) *Entry {
	e = e.Clone()
	r := e.GetFailover()
	r.LogVersion, r.Cut, r.Reporters = version, cut, nil
	for _, id := range reporters {
		r.Reporters = append(r.Reporters, uint32(id))
	}
	return e
}

// AsLastResort returns a copy of a Failover entry that promotes its candidate without a seal.
func AsLastResort(e *Entry) *Entry {
	e = WithReports(e, e.GetFailover().GetLogVersion(), 0, nil)
	e.GetFailover().LastResort = true
	return e
}

// WithOtherCandidate returns a copy of a Failover entry that promotes the best of the reporters, for use if its own
// candidate has not reported. It returns nil if no reporter holds all shards. It also returns nil for an early
// failover, whose candidate has suspected the primary or was chosen for the state of its disk.
func (s *State) WithOtherCandidate(e *Entry, reporters []topology.IncarnationID) *Entry {
	failed, refused := s.lookupRef(e.GetFailover().GetPrimary())
	if refused != Accepted || e.GetFailover().GetEarly() {
		return nil
	}
	promoted, complete := s.bestReplica(failed, func(replica *Member) bool {
		return slices.Contains(reporters, replica.IncarnationID) && !s.mayHaveStopped(replica)
	})
	if !complete {
		return nil
	}
	e = e.Clone()
	e.GetFailover().Candidate = promoted.incarnationRef().encode()
	return e
}

// CheckFailover returns the members that e names, or the reason why e would be refused whatever a seal yields. The
// leader calls it first, because a seal stops a running primary from committing.
func (s *State) CheckFailover(e *troupev1.CatalogFailover) (failed, promoted *Member, refused Refusal) {
	if failed, refused = s.lookupRef(e.GetPrimary()); refused != Accepted {
		return nil, nil, refused
	}
	if promoted, refused = s.lookupRef(e.GetCandidate()); refused != Accepted {
		return nil, nil, refused
	}
	hasCopy := failed.hasInSyncStore(promoted) || e.GetLastResort() && s.hasStaleCopy(failed, promoted)
	switch {
	case e.GetBadDisk() && !s.canSpare(failed):
		return nil, nil, CannotSpare
	case e.GetEarly() && (e.GetLastResort() || !s.canFailOverEarly(failed, promoted)):
		return nil, nil, IneligibleTarget
	case failed.State != topology.Down && !e.GetEnded() && !e.GetEarly():
		return nil, nil, NotDown
	case promoted.State == topology.Down || s.mayHaveStopped(promoted) || !hasCopy:
		return nil, nil, IneligibleTarget
	}
	return failed, promoted, Accepted
}

// checkReports returns the reason, if any, why the version, cut and reporters of e are not valid for failed's log.
func (s *State) checkReports(e *troupev1.CatalogFailover, failed, promoted *Member) Refusal {
	notInSync := func(id uint32) bool {
		return s.find(func(m *Member) bool { return uint32(m.IncarnationID) == id && failed.hasInSyncStore(m) }) == nil
	}
	switch {
	case e.GetLogVersion() != failed.LogVersion:
		return StaleEpoch
	case slices.ContainsFunc(e.GetReporters(), notInSync),
		e.GetLastResort() && (e.GetCut() != 0 || len(e.GetReporters()) > 0):
		return Malformed
	case !e.GetLastResort() && !slices.Contains(e.GetReporters(), uint32(promoted.IncarnationID)):
		return NoReport
	}
	return Accepted
}

// endsAtCut reports whether m ends its replica at the cut of e, because it has reported. That is never the case
// if the cut is 0, because the nodes cannot tell that from a promotion of last resort, after which each of them would
// keep a different part of the log.
func endsAtCut(m *Member, e *troupev1.CatalogFailover) bool {
	return e.GetCut() != 0 && slices.Contains(e.GetReporters(), uint32(m.IncarnationID))
}

// reassignShard starts a new epoch of a failed primary's shard. The shard goes to the candidate of e if that is in its
// set, and otherwise to another member of the set that has reported.
func (s *State) reassignShard(sh *shard, candidate *Member, e *troupev1.CatalogFailover, losses *shardLosses) {
	// The primary may still be running, and only a member of the set can stop it (failover.md, invariant 1).
	if invariants.Enabled && e.GetEarly() && !sh.InSync.Contains(candidate.Number) {
		panic(fmt.Sprintf("catalog: member %d is promoted early, but the set is %v", candidate.Number, sh.InSync))
	}
	sh.Epoch++
	reporters := sh.InSync.Filter(func(n topology.MemberNumber) bool { return endsAtCut(s.ByNumber(n), e) })
	promoted := candidate
	if !sh.InSync.Contains(candidate.Number) {
		running := reporters.Filter(func(n topology.MemberNumber) bool { return s.isRunning(s.ByNumber(n)) })
		if running.Len() == 0 {
			s.useLastCopy(sh, candidate, losses)
			return
		}
		promoted = s.ByNumber(running[0])
	}
	sh.Origin = topology.Origin{
		Kind: topology.OriginFailedOver, From: s.ByNumber(sh.Primary).IncarnationID, Base: sh.Origin.Base,
		Cut: e.GetCut(),
	}
	s.changePrimary(sh, promoted, reporters.Filter(func(n topology.MemberNumber) bool {
		return promoted.HasInSyncReplica(&s.ByNumber(n).Member)
	}))
}

// applyFailover gives all shards of a failed incarnation to other members.
func (s *State) applyFailover(e *troupev1.CatalogFailover) Result {
	failed, promoted, refused := s.CheckFailover(e)
	if refused == Accepted {
		refused = s.checkReports(e, failed, promoted)
	}
	if refused != Accepted {
		return refuse(refused)
	}
	s.setKeyCounts(failed.Number, e.GetKeys())
	losses, received := newShardLosses(failed, e.GetAt()), map[topology.MemberNumber]int{}
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.MoveTarget == failed.Number || sh.Primary == failed.Number {
			sh.endMove()
		}
		if sh.Primary == failed.Number {
			s.reassignShard(sh, promoted, e, losses)
			received[sh.Primary]++
		}
	}
	for _, n := range slices.Sorted(maps.Keys(received)) {
		s.recordFailover(topology.Failover{From: failed.Number, To: n,
			FromName: failed.Name, ToName: s.ByNumber(n).Name, At: e.GetAt(),
			UnresponsiveMillis: e.GetUnresponsiveMillis(), Shards: received[n], Early: e.GetEarly()})
	}
	s.recordShardLosses(losses)
	if !failed.hasInSyncStore(promoted) {
		// A stale replica may have missed records, so it does not count as holding the primary's data.
		s.dropPrevious(failed.Number)
	} else {
		s.transferPrevious(failed, promoted.Number)
	}
	s.retireIncarnation(failed)
	// Until it rejoins, the member gets an ID that no process uses, so that its old ID counts as ended (see
	// Topology.IncarnationEnded).
	failed.IncarnationID, failed.Incarnation = s.nextIncarnationID(), 0
	failed.BadDisk = failed.BadDisk || e.GetBadDisk()
	s.keepStoreInSync(failed)
	failed.setState(true, e.GetAt(), s.epoch+1)
	return changed()
}
