package catalog

import (
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// IncarnationRef identifies one incarnation of a member in a catalog entry.
type IncarnationRef struct {
	ID          string // the member's node ID
	Incarnation uint64
}

// incarnationRef returns a reference to m's current incarnation.
func (m *Member) incarnationRef() IncarnationRef { return IncarnationRef{m.ID, m.Incarnation} }

func (r IncarnationRef) encode() *troupev1.CatalogIncarnation {
	return &troupev1.CatalogIncarnation{Id: []byte(r.ID), Incarnation: r.Incarnation}
}

// NewReplicaAdd returns an entry that adds replica to m's in-sync set. The replica must have stored every committed
// position of m's log, and hold the given shards at their current epochs. There may be none. Before proposing the
// entry, m must start waiting for the replica's acknowledgements. The entry has no effect if m's LogVersion has changed
// since m was read from the catalog. m proposes it again whenever the replica has received further shards.
func NewReplicaAdd(m *Member, replica IncarnationRef, shards []topology.StoredShard) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ReplicaAdd{ReplicaAdd: &troupev1.CatalogReplicaAdd{
		Primary: m.incarnationRef().encode(), Replica: replica.encode(), LogVersion: m.LogVersion,
		Shards: encodeStoredShards(shards),
	}}}
}

// NewReplicaDrop returns an entry that removes replica's member from m's in-sync set, whichever incarnation was added.
// m must keep waiting for the replica's acknowledgements until it knows that the entry was applied. After that, no
// earlier NewReplicaAdd entry can take effect. The caller sets partitioned if m has lost all of its peer connections,
// in which case the leader may refuse the entry; see ShouldFailOverPartitioned.
func NewReplicaDrop(m *Member, replica IncarnationRef, partitioned bool) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ReplicaDrop{ReplicaDrop: &troupev1.CatalogReplicaDrop{
		Primary: m.incarnationRef().encode(), Replica: replica.encode(), LogVersion: m.LogVersion,
		Isolated: partitioned,
	}}}
}

// ReplicationFactor returns the number of nodes that should store each shard, including its primary.
func (s *State) ReplicationFactor() int {
	text, _ := s.Setting("replication-factor")
	n, err := strconv.Atoi(text)
	if err != nil {
		return topology.DefaultReplicationFactor
	}
	return min(max(n, 1), topology.MaxReplicationFactor)
}

// both returns a predicate that accepts the members that a and b accept. A nil b accepts every member.
func both(a, b func(*Member) bool) func(*Member) bool {
	return func(m *Member) bool { return a(m) && (b == nil || b(m)) }
}

// applyReplicaAdd adds a replica to its primary's in-sync set, which makes it eligible for promotion.
func (s *State) applyReplicaAdd(e *troupev1.CatalogReplicaAdd) Result {
	primary, refused := s.lookupRef(e.GetPrimary())
	if refused != Accepted {
		return refuse(refused)
	}
	replica, refused := s.lookupRef(e.GetReplica())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetLogVersion() != primary.LogVersion:
		return refuse(StaleEpoch)
	case primary == replica || replica.State == topology.Down || replica.Witness ||
		primary.HasRestoredReplica(&replica.Member):
		return refuse(IneligibleTarget)
	case primary.HasInSyncReplica(&replica.Member):
		if !s.confirmShards(replica.Number, s.currentShards(primary, e.GetShards())) {
			return unchanged()
		}
		return s.recordReplicaProgress()
	case s.listedReplicas() >= maxListedReplicas:
		return refuse(TooManyReplicas)
	}
	primary.InSync = append(slices.Clone(primary.InSync),
		topology.Replica{Member: replica.Number, IncarnationID: replica.IncarnationID})
	primary.LogVersion = s.applied
	s.confirmShards(replica.Number, s.currentShards(primary, e.GetShards()))
	return s.recordReplicaProgress()
}

// listedReplicas returns the total size of the in-sync sets of all logs.
func (s *State) listedReplicas() (count int) {
	for i := range s.members {
		count += len(s.members[i].InSync)
	}
	return count
}

// confirmShards adds a replica to the sets of the given shards, and reports whether that changed anything.
func (s *State) confirmShards(replica topology.MemberNumber, shards map[int]bool) (changed bool) {
	for i := range shards { // Iteration order does not affect the result.
		changed = s.shards[i].confirm(replica) || changed
	}
	return changed
}

// recordReplicaProgress advances replicatedEpoch and returns the result of an entry that has changed the state. Call it
// when a replica gains a shard or joins an in-sync set, so that the catalog refuses recovery points taken before then.
func (s *State) recordReplicaProgress() Result {
	s.replicatedEpoch = s.epoch + 1
	return changed()
}

// currentShards returns the subset of shards that are still assigned to primary at the given epochs, and may be open.
func (s *State) currentShards(primary *Member, shards []*troupev1.CatalogStoredShard) map[int]bool {
	present := map[int]bool{}
	for _, stored := range shards {
		if i := int(stored.GetShard()); i < len(s.shards) && s.shards[i].Primary == primary.Number &&
			s.shards[i].Epoch == stored.GetEpoch() && !s.shards[i].AwaitsLinks() {
			present[i] = true
		}
	}
	return present
}

// applyReplicaDrop removes a replica from the in-sync set. It counts as a change even if the replica is not in the set,
// so that a NewReplicaAdd entry still in flight is refused.
func (s *State) applyReplicaDrop(e *troupev1.CatalogReplicaDrop) Result {
	primary, refused := s.lookupRef(e.GetPrimary())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetLogVersion() != primary.LogVersion:
		return refuse(StaleEpoch)
	case primary.RollbackTo != 0: // Writes after the recovery point must not be acknowledged.
		return refuse(RollbackRequired)
	case primary.stopping():
		return refuse(ClusterStopping)
	}
	if replica := s.ByID(string(e.GetReplica().GetId())); replica != nil {
		if e.GetIdle() && s.needsLink(primary, replica.Number) {
			return refuse(ReplicaInUse)
		}
		s.dropReplica(primary, replica.Number)
		for _, sh := range s.shardsOf(primary) {
			if e.GetRetained() {
				sh.demoteAt(replica.Number, e.GetCommitted())
			} else {
				sh.forget(replica.Number)
			}
		}
	}
	primary.LogVersion = s.applied
	return changed()
}

// needsLink reports whether member n holds a shard of primary, or receives one that is moving to primary.
func (s *State) needsLink(primary *Member, n topology.MemberNumber) bool {
	return slices.ContainsFunc(s.shards, func(sh shard) bool {
		return sh.Primary == primary.Number && sh.InSync.Contains(n) ||
			sh.MoveTarget == primary.Number && sh.MoveReplicas.Contains(n)
	})
}

// dropReplica records that primary neither waits for member n nor will link to it. pruneSets then makes n stale.
func (s *State) dropReplica(primary *Member, n topology.MemberNumber) {
	var remaining []topology.Replica // stays nil if empty, to match a state restored from a snapshot
	for _, ref := range primary.InSync {
		if ref.Member != n {
			remaining = append(remaining, ref)
		}
	}
	if len(remaining) < len(primary.InSync) {
		primary.InSync, primary.LogVersion = remaining, s.applied
	}
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.Primary == primary.Number {
			sh.Unlinked = sh.Unlinked.Without(n)
		}
		if sh.MoveTarget == primary.Number {
			s.loseMoveReplica(sh, n)
		}
	}
}

// dropReplicasOn removes member n from the in-sync sets of all logs.
func (s *State) dropReplicasOn(n topology.MemberNumber) {
	s.abandonLinksTo(n)
	for i := range s.members {
		if m := &s.members[i]; m.waitsFor(n) {
			s.dropReplica(m, n)
		}
	}
}

// abandonLinksTo stops every shard and every move from relying on a link to member n, whose incarnation has ended.
func (s *State) abandonLinksTo(n topology.MemberNumber) {
	for i := range s.shards {
		sh := &s.shards[i]
		sh.Unlinked = sh.Unlinked.Without(n)
		s.loseMoveReplica(sh, n)
	}
}

// advanceLogVersions records that the current entry changes the shards of the given members' logs.
func (s *State) advanceLogVersions(members ...topology.MemberNumber) {
	for _, n := range members {
		s.ByNumber(n).LogVersion = s.applied
	}
}

// candidatesBeforeJoin returns the replicas that must be promoted before m's next incarnation can join with the entry
// e. It returns nil if there are none. It also returns nil if they lack some shards, and the joining member can restore
// all of the missing shards from its disk, or has a damaged store with the last copy of one.
func (s *State) candidatesBeforeJoin(m *Member, e *troupev1.CatalogJoin) []*Member {
	candidates := s.candidates(m, m.successorsAtJoin(e))
	missing, store := s.missingShards(m, candidates...), s.returningStore(m, e)
	isLost := func(i int) bool {
		sh, salvaged := &s.shards[i], store.salvaged[i]
		return !store.canContinue(i, sh) && (!salvaged.exists() || s.newerStaleMember(sh, salvaged) != nil)
	}
	// A failover would empty a shard of which only the joining member has a copy.
	isLastCopy := func(i int) bool { return !isLost(i) && s.lastCopyHolder(&s.shards[i]) == nil }
	if len(missing) > 0 && !slices.ContainsFunc(missing, isLost) ||
		store.damaged && slices.ContainsFunc(missing, isLastCopy) {
		return nil
	}
	return candidates
}

// Prerequisite returns the entry that must be applied before the join or remove entry e, or nil if there is none. The
// prerequisite is usually a failover to responsive replicas, which preserves the previous incarnation's data. The
// leader must seal the log first if NeedsSeal says so. The prerequisite may instead mark the member down.
func (s *State) Prerequisite(e *Entry, v View) *Entry {
	join, remove := e.GetJoin(), e.GetRemove()
	// At most one of join and remove is set, so the concatenation is the ID from that entry.
	m := s.ByID(string(join.GetMember().GetId()) + string(remove.GetId()))
	switch {
	case m == nil || m.Incarnation == join.GetMember().GetIncarnation() || m.Incarnation == 0:
		return nil
	case remove != nil:
		return v.failoverBeforeRemoval(s, m)
	}
	processExited, candidates := join.GetEnded() == m.Incarnation, s.candidatesBeforeJoin(m, join)
	if ready := v.readyCandidates(s, m, candidates); ready != nil {
		return v.failoverEntry(s, m, ready, processExited)
	}
	if stale := s.staleCandidateBeforeJoin(m, join, v.responsive); stale != nil {
		return AsLastResort(v.failoverEntry(s, m, []*Member{stale}, processExited))
	}
	if processExited && m.State != topology.Down &&
		(candidates != nil || s.staleCandidateBeforeJoin(m, join, nil) != nil) {
		// Mark the ended incarnation down. Otherwise, after a restart of all nodes, each member would wait to fail over
		// to another member's ended incarnation.
		return NewDown(m, s.term, v.Loads.Keys(s, m.Number), v.At)
	}
	return nil
}

// failoverBeforeRemoval returns the failover that saves the most of m's data, or nil if no member has a copy. A replica
// that is unresponsive but not yet down is still better than empty shards.
func (v *View) failoverBeforeRemoval(s *State, m *Member) *Entry {
	if candidates := s.lastResortCandidates(m, v.responsive); candidates != nil {
		return v.failoverEntry(s, m, candidates, false)
	}
	if stale := s.staleCandidate(m, nil); stale != nil {
		return AsLastResort(v.failoverEntry(s, m, []*Member{stale}, false))
	}
	return nil
}

// retireIncarnation records that m's incarnation has ended permanently, and discards the replicas of its log.
func (s *State) retireIncarnation(m *Member) {
	if m.Incarnation != 0 {
		m.pastIncarnations = append(slices.Clone(m.pastIncarnations), m.Incarnation)
		m.pastIncarnations = m.pastIncarnations[max(0, len(m.pastIncarnations)-maxPastIncarnations):]
	}
	m.InSync, m.LogVersion, m.RollbackTo = nil, s.applied, 0
	for _, sh := range s.shardsOf(m) {
		sh.Unlinked = topology.MemberSet{}
	}
}

// HasRestarted reports whether the member has had an earlier incarnation in this cluster.
func (m *Member) HasRestarted() bool { return len(m.pastIncarnations) > 0 }

// Superseded reports whether the given incarnation may never serve again. That is the case if it was failed over and
// the member has not rejoined since, or if the cluster rolled back to a recovery point while it was unresponsive.
func (s *State) Superseded(id string, incarnation uint64) bool {
	m := s.ByID(id)
	return m != nil && (m.Incarnation == 0 && slices.Contains(m.pastIncarnations, incarnation) ||
		m.Incarnation == incarnation && m.RollbackTo != 0)
}
