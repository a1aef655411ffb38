package catalog

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// replicaSet lists replicas, followed by zero values.
type replicaSet = [topology.MaxReplicationFactor - 1]topology.Replica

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

// NewReplicaAdd returns an entry that adds replica to m's in-sync set. The replica must hold all of m's log, and the
// given shards at their current epochs. Before proposing the entry, m must start waiting for the replica's
// acknowledgements. The entry has no effect if m's LogVersion has changed since m was read from the catalog. m proposes
// it again whenever the replica has received further shards.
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

// PromotionCandidate is like bestReplica, but ignores restored replicas.
func (s *State) PromotionCandidate(m *Member, eligible func(*Member) bool) (chosen *Member, complete bool) {
	inSync := func(replica *Member) bool { return m.HasInSyncReplica(&replica.Member) }
	return s.bestReplica(m, both(inSync, eligible))
}

// bestReplica returns the best in-sync replica to promote in place of m, or nil if none is up and satisfies eligible. A
// nil eligible accepts every replica. complete reports whether the candidate holds all of m's shards. The best
// candidate is the one that lacks the fewest shards. Ties go to a replica that kept running, then to a member that is
// not leaving, then to the one that shares the most replicas with m, and finally to the first in ring order (see
// placement.Replicas).
func (s *State) bestReplica(m *Member, eligible func(*Member) bool) (chosen *Member, complete bool) {
	var best []int
	for _, ref := range m.InSync {
		replica := s.ByNumber(ref.Member)
		if replica == nil || replica.State == topology.Down || eligible != nil && !eligible(replica) {
			continue
		}
		if cost := s.promotionCost(m, replica); chosen == nil || slices.Compare(cost, best) < 0 {
			chosen, best = replica, cost
		}
	}
	return chosen, chosen != nil && s.missingShards(m, chosen) == 0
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
	free := slices.Index(primary.InSync[:], topology.Replica{})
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
	case free < 0:
		return refuse(TooManyReplicas)
	}
	present := s.currentShards(primary, e.GetShards())
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == primary.Number && !present[i] && !s.isUnderReplicated(sh) {
			return refuse(ShardMissing)
		}
	}
	primary.InSync[free] = topology.Replica{Member: replica.Number, IncarnationID: replica.IncarnationID}
	primary.LogVersion = s.applied
	s.confirmShards(replica.Number, present)
	return s.recordReplicaProgress()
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

// currentShards returns the subset of shards that are still assigned to primary at the given epochs.
func (s *State) currentShards(primary *Member, shards []*troupev1.CatalogStoredShard) map[int]bool {
	present := map[int]bool{}
	for _, stored := range shards {
		if i := int(stored.GetShard()); i < len(s.shards) && s.shards[i].Primary == primary.Number &&
			s.shards[i].Epoch == stored.GetEpoch() {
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
		primary.dropReplicaOn(replica.Number)
		if !e.GetRetained() { // Otherwise pruneSets makes the replica stale.
			for _, sh := range s.shardsOf(primary) {
				sh.forget(replica.Number)
			}
		}
	}
	primary.LogVersion = s.applied
	return changed()
}

// hasReplicas reports whether m has at least one in-sync replica.
func (m *Member) hasReplicas() bool { return m.InSync[0].Member != 0 }

// inSyncCount returns the size of m's in-sync replica set.
func (m *Member) inSyncCount() int {
	return slices.Index(append(m.InSync[:], topology.Replica{}), topology.Replica{})
}

// dropReplicaOn removes the given member from the replicas that m waits for.
func (m *Member) dropReplicaOn(member topology.MemberNumber) {
	var rest replicaSet
	copy(rest[:], slices.DeleteFunc(m.InSync[:], func(r topology.Replica) bool { return r.Member == member }))
	m.InSync = rest
}

// dropReplicasOn removes the given member from the replica lists of all members.
func (s *State) dropReplicasOn(member topology.MemberNumber) {
	for i := range s.members {
		m := &s.members[i]
		inSync := m.InSync
		m.dropReplicaOn(member)
		if m.InSync != inSync {
			m.LogVersion = s.applied
		}
	}
}

// advanceLogVersions records that the current entry changes the shards of the given members' logs.
func (s *State) advanceLogVersions(members ...topology.MemberNumber) {
	for _, n := range members {
		s.ByNumber(n).LogVersion = s.applied
	}
}

// candidateBeforeJoin returns the replica that must be promoted before m's next incarnation can join with the entry e.
// It returns nil if no replica is eligible. It also returns nil if the best replica lacks some shards, and the joining
// member can restore all of the missing shards from its disk.
func (s *State) candidateBeforeJoin(m *Member, e *troupev1.CatalogJoin, eligible func(*Member) bool) *Member {
	chosen, complete := s.bestReplica(m, both(m.successorsAtJoin(e), eligible))
	if chosen == nil || complete {
		return chosen
	}
	present := matchingShards(s.shards, e.GetStoredShards())
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == m.Number && !sh.InSync.Contains(chosen.Number) && !present[i] &&
			!sh.startsFromCopy(i, e) {
			return chosen
		}
	}
	return nil
}

// Prerequisite returns the entry that must be applied before the join or remove entry e, or nil if there is none. The
// prerequisite is usually a failover to a responsive replica, which preserves the previous incarnation's data. The
// leader must seal the log first if NeedsSeal says so. The prerequisite may instead mark the member down.
func (s *State) Prerequisite(e *Entry, v View) *Entry {
	join, remove := e.GetJoin(), e.GetRemove()
	// At most one of join and remove is set, so the concatenation is the ID from that entry.
	m := s.ByID(string(join.GetMember().GetId()) + string(remove.GetId()))
	if m == nil || m.Incarnation == join.GetMember().GetIncarnation() || m.Incarnation == 0 {
		return nil
	}
	processExited := join != nil && join.GetEnded() == m.Incarnation
	promoted := s.candidateBeforeJoin(m, join, v.promotionFilter(s, m, m.successorsAtJoin(join)))
	if remove != nil {
		// An in-sync replica that is unresponsive but not yet down is still better than empty shards.
		promoted = cmp.Or(s.lastResortCandidate(m, v.responsive), s.lastResortCandidate(m, nil))
	} else if promoted == nil {
		promoted = s.staleCandidateBeforeJoin(m, join, v.responsive)
	}
	switch {
	case promoted != nil:
		return v.failoverEntry(s, m, promoted, processExited)
	case processExited && m.State != topology.Down &&
		cmp.Or(s.candidateBeforeJoin(m, join, nil), s.staleCandidateBeforeJoin(m, join, nil)) != nil:
		// Mark the ended incarnation down. Otherwise, after a restart of all nodes, each member would wait to fail over
		// to another member's ended incarnation.
		return NewDown(m, s.term, v.Loads.Keys(s, m.Number), v.At)
	}
	return nil
}

// retireIncarnation records that m's incarnation has ended permanently, and discards the replicas of its log.
func (s *State) retireIncarnation(m *Member) {
	if m.Incarnation != 0 {
		m.pastIncarnations = append(slices.Clone(m.pastIncarnations), m.Incarnation)
		m.pastIncarnations = m.pastIncarnations[max(0, len(m.pastIncarnations)-maxPastIncarnations):]
	}
	m.InSync, m.LogVersion = replicaSet{}, s.applied
	m.RollbackTo = 0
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
