package catalog

import (
	"fmt"
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// A failover is one catalog entry, which ends a primary's log and promotes a replica for each of its shards.
//
// The leader first seals the log (see package failover), and adds the cut and the reporters to the entry. All reporters
// cut the log at the same position, so no transaction is torn between them, and those that hold the same shard have
// identical copies. They all stay in the shard's in-sync set, and its other replicas become stale. A shard that the
// primary was not allowed to open yet does not depend on the log, so its replicas stay in sync without a report
// (bench/models/inherit.pml).
//
// A promotion of last resort has no seal: the first candidate applies everything that it has, and the other copies
// leave the sets.
//
// A shard can be left without an in-sync replica only if the primary's data is known to be gone. It then goes to
// whichever member has the best copy of it.

// NewFailover returns an entry that transfers m's shards to its in-sync replicas. There must be at least one candidate.
// m must be down, unless the caller sets processExited to assert that m's process has exited, or turns the entry into
// an early failover (see failover.go). Once the entry is applied, that incarnation can never return.
//
// The entry is refused until WithReports or AsLastResort has completed it.
func NewFailover(m *Member, candidates []*Member, processExited bool, keys []KeyCount, at int64) *Entry {
	e := &troupev1.CatalogFailover{
		Primary: m.incarnationRef().encode(), At: at, Keys: encodeKeys(keys), Ended: processExited,
		LogVersion: m.LogVersion,
	}
	for _, candidate := range candidates {
		e.Candidates = append(e.Candidates, candidate.incarnationRef().encode())
	}
	return &Entry{Change: &troupev1.CatalogEntry_Failover{Failover: e}}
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

// AsLastResort returns a copy of a Failover entry that promotes its first candidate without a seal. That may be a
// stale member.
func AsLastResort(e *Entry) *Entry {
	e = WithReports(e, e.GetFailover().GetLogVersion(), 0, nil)
	e.GetFailover().LastResort = true
	return e
}

// failover is a Failover entry together with the members that it names.
type failover struct {
	*troupev1.CatalogFailover
	failed     *Member
	candidates []*Member
}

// checkFailover looks up the members that e names, or returns the reason why e would be refused regardless of the
// seal's result.
func (s *State) checkFailover(e *troupev1.CatalogFailover) (f failover, refused Refusal) {
	f.CatalogFailover = e
	if f.failed, refused = s.lookupRef(e.GetPrimary()); refused != Accepted {
		return f, refused
	}
	if n := len(e.GetCandidates()); n == 0 || n > len(s.members) {
		return f, Malformed
	}
	for _, ref := range e.GetCandidates() {
		candidate, refused := s.lookupRef(ref)
		if refused != Accepted {
			return f, refused
		}
		f.candidates = append(f.candidates, candidate)
	}
	isIneligible := func(m *Member) bool {
		hasCopy := f.failed.waitsFor(m.Number) || s.holdsShardOf(f.failed, m) ||
			e.GetLastResort() && s.hasStaleCopy(f.failed, m)
		return m == f.failed || !s.isRunning(m) || !hasCopy
	}
	switch {
	case e.GetBadDisk() && !s.canSpare(f.failed):
		return f, CannotSpare
	case e.GetEarly() && (e.GetLastResort() || !s.canFailOverEarly(f.failed, f.candidates)):
		return f, IneligibleTarget
	case f.failed.State != topology.Down && !e.GetEnded() && !e.GetEarly():
		return f, NotDown
	case slices.ContainsFunc(f.candidates, isIneligible):
		return f, IneligibleTarget
	}
	return f, Accepted
}

// holdsShardOf reports whether other is in the set of any of m's shards.
func (s *State) holdsShardOf(m, other *Member) bool {
	return slices.ContainsFunc(s.shardsOf(m), func(sh *shard) bool { return sh.isHeldByAny(other) })
}

// Seal describes the seal that a Failover entry needs.
type Seal struct {
	Primary *Member
	// Replicas are the members that must be asked to seal the log.
	Replicas []*Member
	// Needs has a list of candidates for each shard that depends on the log. One of each list has to report.
	Needs [][]topology.IncarnationID
}

// SealFor returns the seal that e needs, or the reason why e would be refused regardless of the seal's result. That is
// checked first, because a seal stops a running primary from committing. The members belong to s.
func (s *State) SealFor(e *troupev1.CatalogFailover) (Seal, Refusal) {
	f, refused := s.checkFailover(e)
	if refused != Accepted {
		return Seal{}, refused
	}
	seal := Seal{Primary: f.failed}
	// A restored replica acknowledges nothing, so it is asked only if a candidate is a restored replica too. Otherwise,
	// unnoticed damage to its store could lower the cut.
	includesRestored := slices.ContainsFunc(f.candidates, func(m *Member) bool { return !f.failed.keptRunning(m) })
	for _, ref := range f.failed.InSync {
		if m := s.ByNumber(ref.Member); includesRestored || f.failed.keptRunning(m) {
			seal.Replicas = append(seal.Replicas, m)
		}
	}
	for _, sh := range s.shardsOf(f.failed) {
		var holders []topology.IncarnationID
		for _, m := range f.candidates {
			if sh.InSync.Contains(m.Number) {
				holders = append(holders, m.IncarnationID)
			}
		}
		if holders != nil && !sh.AwaitsLinks() {
			seal.Needs = append(seal.Needs, holders)
		}
	}
	return seal, Accepted
}

// CheckReports returns the reason, if any, why the catalog would refuse the Failover entry e now.
func (s *State) CheckReports(e *troupev1.CatalogFailover) Refusal {
	f, refused := s.checkFailover(e)
	if refused != Accepted {
		return refused
	}
	return s.checkReports(f)
}

// checkReports returns the reason, if any, why the version, cut and reporters of a failover are not valid.
func (s *State) checkReports(f failover) Refusal {
	notInSync := func(id uint32) bool {
		m := s.find(func(m *Member) bool { return uint32(m.IncarnationID) == id })
		return m == nil || !f.failed.waitsFor(m.Number)
	}
	lacksReport := func(sh *shard) bool {
		return s.successors(sh, f).Len() == 0 && (!f.GetPartial() || sh.isHeldByAny(f.candidates...))
	}
	switch {
	case f.GetLogVersion() != f.failed.LogVersion:
		return StaleEpoch
	case slices.ContainsFunc(f.GetReporters(), notInSync),
		f.GetLastResort() && (f.GetCut() != 0 || len(f.GetReporters()) > 0):
		return Malformed
	case !f.GetLastResort() && slices.ContainsFunc(s.shardsOf(f.failed), lacksReport):
		return NoReport
	}
	return Accepted
}

// successors returns the running replicas of sh that have identical copies of it after a failover.
//
// Without a cut, only one candidate qualifies, because each node keeps a different part of the log. The nodes
// cannot tell a cut of 0 from a promotion of last resort.
func (s *State) successors(sh *shard, f failover) topology.MemberSet {
	hasReported := func(m *Member) bool { return slices.Contains(f.GetReporters(), uint32(m.IncarnationID)) }
	sole := slices.IndexFunc(f.candidates, func(m *Member) bool { return hasReported(m) || f.GetLastResort() })
	return sh.Replicas().Filter(func(n topology.MemberNumber) bool {
		switch m := s.ByNumber(n); {
		case !s.isRunning(m):
			return false
		case sh.AwaitsLinks():
			return true
		case f.GetCut() == 0:
			return sole >= 0 && m == f.candidates[sole]
		default:
			return hasReported(m)
		}
	})
}

// bestSuccessor returns the successor that becomes the primary of sh. Among those that are equally suitable, it is the
// one with the fewest slots, so that several members share the shards of the failed primary. In a dense cluster, it
// is the one with the most, so that they stay together.
func (s *State) bestSuccessor(sh *shard, f failover, successors topology.MemberSet) *Member {
	rank := func(n topology.MemberNumber) []int {
		m, slots := s.ByNumber(n), s.slotCount(n)
		if s.isDense() {
			slots = -slots
		}
		return []int{
			boolToInt(!slices.Contains(f.candidates, m)), boolToInt(!f.failed.keptRunning(m)),
			boolToInt(m.State != topology.Up), boolToInt(n != sh.PreferredPrimary), boolToInt(m.DiskID == 0),
			slots, int(n),
		}
	}
	return s.ByNumber(slices.MinFunc(successors.Members(), func(a, b topology.MemberNumber) int {
		return slices.Compare(rank(a), rank(b))
	}))
}

// reassignShard starts a new epoch of a failed primary's shard.
func (s *State) reassignShard(sh *shard, f failover, losses *shardLosses) {
	sh.Epoch++
	successors := s.successors(sh, f)
	if successors.Len() == 0 {
		// The primary may still be running, and only a member of the set can stop it (failover.md, invariant 1).
		if invariants.Enabled && f.GetEarly() {
			panic(fmt.Sprintf("catalog: no member of the set %v is promoted in an early failover", sh.InSync.Members()))
		}
		s.useLastCopy(sh, f.candidates[0], losses)
		return
	}
	if !sh.AwaitsLinks() {
		sh.Origin = topology.Origin{
			Kind: topology.OriginFailedOver, From: f.failed.IncarnationID, Base: sh.Origin.Base, Cut: f.GetCut(),
		}
	}
	promoted := s.bestSuccessor(sh, f, successors)
	s.changePrimary(sh, promoted, s.retainedReplicas(promoted, successors))
}

// applyFailover gives all shards of a failed incarnation to other members.
func (s *State) applyFailover(e *troupev1.CatalogFailover) Result {
	f, refused := s.checkFailover(e)
	if refused == Accepted {
		refused = s.checkReports(f)
	}
	if refused != Accepted {
		return refuse(refused)
	}
	failed := f.failed
	s.setKeyCounts(failed.Number, e.GetKeys())
	losses, received := newShardLosses(failed, e.GetAt()), map[topology.MemberNumber]int{}
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.MoveTarget == failed.Number || sh.Primary == failed.Number {
			sh.endMove()
		}
		if sh.Primary == failed.Number {
			s.reassignShard(sh, f, losses)
			received[sh.Primary]++
		}
	}
	for _, n := range slices.Sorted(maps.Keys(received)) {
		s.recordFailover(topology.Failover{From: failed.Number, To: n,
			FromName: failed.Name, ToName: s.ByNumber(n).Name, At: e.GetAt(),
			UnresponsiveMillis: e.GetUnresponsiveMillis(), Shards: received[n], Early: e.GetEarly()})
	}
	s.recordShardLosses(losses)
	// A stale replica may have missed records, so it does not count as holding the primary's data.
	newPrimaries := append(slices.Sorted(maps.Keys(received)), f.candidates[0].Number)
	if i := slices.IndexFunc(newPrimaries, failed.waitsFor); i >= 0 {
		s.transferPrevious(failed, newPrimaries[i])
	} else {
		s.dropPrevious(failed.Number)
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
