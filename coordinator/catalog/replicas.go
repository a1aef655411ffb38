package catalog

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// Process names a member's process.
type IncarnationRef struct {
	ID          string // the member's
	Incarnation uint64
}

// process returns m's process by name.
func (m *Member) incarnationRef() IncarnationRef { return IncarnationRef{m.ID, m.Incarnation} }

func (p IncarnationRef) encode() *troupev1.CatalogIncarnation {
	return &troupev1.CatalogIncarnation{Id: []byte(p.ID), Incarnation: p.Incarnation}
}

// NewCopyAdd says that the process by has all of the log of m's process, and the data of these shards under their present
// epochs. m's process must wait for it from before the entry is proposed. The entry has no effect once the copies have
// changed that m has here.
func NewReplicaAdd(m *Member, replica IncarnationRef, shards []topology.StoredShard) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ReplicaAdd{ReplicaAdd: &troupev1.CatalogReplicaAdd{
		Primary: m.incarnationRef().encode(), Replica: replica.encode(), InSyncVersion: m.inSyncVersion, Shards: encodeStoredShards(shards),
	}}}
}

// NewCopyDrop says that the process by may not have all of the log of m's any more. m's process must wait for it until the
// entry is known to be carried out. From then on no earlier NewCopyAdd has an effect. alone: m reaches no other member,
// so the leader may refuse it, see Sick.
func NewReplicaDrop(m *Member, replica IncarnationRef, isolated bool) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_ReplicaDrop{ReplicaDrop: &troupev1.CatalogReplicaDrop{
		Primary: m.incarnationRef().encode(), Replica: replica.encode(), InSyncVersion: m.inSyncVersion, Isolated: isolated,
	}}}
}

// NewCovered says that all copies of the log of m's process have the data of these shards, under their present epochs. It has
// no effect once the copies have changed that m has here.
func NewMarkReplicated(m *Member, shards []topology.StoredShard) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_MarkReplicated{MarkReplicated: &troupev1.CatalogMarkReplicated{
		Primary: m.incarnationRef().encode(), Shards: encodeStoredShards(shards), InSyncVersion: m.inSyncVersion,
	}}}
}

// NewTakeOver gives the shards of m's process, and all that it has promised, to heir, which must have a copy of its log that
// is in sync. ended: that process has ended for certain, else m must be down. In either case the process is over for good.
func NewFailover(m, promoted *Member, ended bool, keys []KeyCount, at int64) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Failover{Failover: &troupev1.CatalogFailover{
		Dead: m.incarnationRef().encode(), Candidate: promoted.incarnationRef().encode(), At: at, Keys: encodeKeys(keys), Ended: ended,
		Stale: m.HasStaleReplica(&promoted.Member),
	}}}
}

// Copies returns how many processes are to have each shard's data, the owner's included.
func (s *State) ReplicationFactor() int {
	text, _ := s.Setting("replication-factor")
	n, err := strconv.Atoi(text)
	if err != nil {
		return topology.DefaultReplicationFactor
	}
	return min(max(n, 1), topology.MaxReplicationFactor)
}

// Heir returns the member that can take over from m's process, as it has a copy of that one's log which is in sync; nil:
// there is none for which fit is true, which may be nil. whole tells that nothing would be lost. Such members come first, then those
// that do not leave, then those whose own copies have m's log too, then the next in the ring.
func (s *State) PromotionCandidate(m *Member, eligible func(*Member) bool) (chosen *Member, complete bool) {
	var best []int
	for _, c := range m.InSync {
		replica := s.ByNumber(c.Member)
		if replica == nil || replica.IncarnationID != c.IncarnationID || replica.State == topology.Down || eligible != nil && !eligible(replica) {
			continue
		}
		if cost := s.promotionCost(m, replica); chosen == nil || slices.Compare(cost, best) < 0 {
			chosen, best = replica, cost
		}
	}
	return chosen, chosen != nil && s.missingShards(m, chosen) == 0
}

// copyAdd takes a copy into those of its owner that may take over.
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
	case e.GetInSyncVersion() != primary.inSyncVersion:
		return refuse(StaleEpoch)
	case primary == replica || replica.State == topology.Down || replica.Witness:
		return refuse(IneligibleTarget)
	case primary.HasInSyncReplica(&replica.Member):
		return Result{Changed: s.addSurvivingReplica(primary, replica.IncarnationID, s.currentShards(primary, e.GetShards()))}
	case free < 0:
		return refuse(TooManyReplicas)
	}
	present := s.currentShards(primary, e.GetShards())
	for i := range s.shards {
		if p := &s.shards[i]; p.Primary == primary.Number && !p.UnderReplicated && !present[i] {
			return refuse(ShardMissing)
		}
	}
	for i := range present {
		s.shards[i].UnderReplicated = s.shards[i].UnderReplicated && free > 0 // else this is the only copy
	}
	primary.InSync[free] = topology.Replica{Member: replica.Number, IncarnationID: replica.IncarnationID}
	primary.inSyncVersion, primary.Stale = s.applied, without(primary.Stale, replica.Number)
	s.releaseStale(primary)
	s.addSurvivingReplica(primary, replica.IncarnationID, present)
	return changed()
}

// have returns those of the shards that are the owner's, under the same epochs.
func (s *State) currentShards(primary *Member, shards []*troupev1.CatalogStoredShard) map[int]bool {
	present := map[int]bool{}
	for _, k := range shards {
		if i := int(k.GetShard()); i < len(s.shards) && s.shards[i].Primary == primary.Number && s.shards[i].Epoch == k.GetEpoch() {
			present[i] = true
		}
	}
	return present
}

// copyDrop removes a copy. It is a change even if the copy is not there, so that an entry that adds it, and is still under
// way, has no effect.
func (s *State) applyReplicaDrop(e *troupev1.CatalogReplicaDrop) Result {
	primary, refused := s.lookupRef(e.GetPrimary())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetInSyncVersion() != primary.inSyncVersion:
		return refuse(StaleEpoch)
	case primary.TruncateAt != 0: // what it has done since the mark must not be acknowledged
		return refuse(TruncationRequired)
	}
	if replica, refused := s.lookupRef(e.GetReplica()); refused == Accepted { // else the process is over, and was removed with that
		wasInSync := primary.HasInSyncReplica(&replica.Member)
		keptStale := primary.Stale
		primary.dropReplicaOn(replica.Number)
		switch {
		case !e.GetRetained():
		case wasInSync:
			primary.addStale(topology.Replica{Member: replica.Number, IncarnationID: replica.IncarnationID})
		default: // A repeated entry, or a failed attempt to rejoin the set, leaves a stale replica as it was.
			primary.Stale = keptStale
		}
		s.releaseStale(primary)
	}
	primary.inSyncVersion, primary.DiskReplica = s.applied, 0
	return changed()
}

// copiedAtAll tells whether there is a copy of the log of m's process.
func (m *Member) hasReplicas() bool { return m.InSync[0].Member != 0 }

// copyCount returns how many copies the log of m's process has.
func (m *Member) inSyncCount() int {
	return slices.Index(append(m.InSync[:], topology.Replica{}), topology.Replica{})
}

// dropCopies removes the copy that a member has.
func (m *Member) dropReplicaOn(member topology.MemberNumber) {
	if m.DiskReplica == member {
		m.DiskReplica = 0
	}
	m.InSync, m.Stale = without(m.InSync, member), without(m.Stale, member)
}

// covered notes that shards are in all copies of their owner's log.
func (s *State) applyMarkReplicated(e *troupev1.CatalogMarkReplicated) Result {
	primary, refused := s.lookupRef(e.GetPrimary())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetInSyncVersion() != primary.inSyncVersion:
		return refuse(StaleEpoch)
	}
	r := unchanged()
	for i := range s.currentShards(primary, e.GetShards()) {
		if s.shards[i].UnderReplicated {
			s.shards[i].UnderReplicated, r = false, changed()
		}
	}
	return r
}

// takeOver gives what a process had to another one that has a copy of its log.
func (s *State) applyFailover(e *troupev1.CatalogFailover) Result {
	failed, refused := s.lookupRef(e.GetDead())
	if refused != Accepted {
		return refuse(refused)
	}
	promoted, refused := s.lookupRef(e.GetCandidate())
	if refused != Accepted {
		return refuse(refused)
	}
	stale := !failed.HasInSyncReplica(&promoted.Member) && failed.DiskReplica != promoted.Number
	switch {
	case failed.State != topology.Down && !e.GetEnded():
		return refuse(NotDown)
	case promoted.State == topology.Down || s.mayHaveStopped(promoted) || stale && !(e.GetStale() && failed.HasStaleReplica(&promoted.Member)):
		return refuse(IneligibleTarget)
	}
	loss := topology.Loss{Kind: topology.LossEmptied, At: e.GetAt(), Node: failed.Name}
	s.setKeyCounts(failed.Number, e.GetKeys())
	if owned := s.ShardCount(failed.Number); owned > 0 {
		s.recordFailover(topology.Failover{From: failed.Number, To: promoted.Number, At: e.GetAt(), UnresponsiveMillis: e.GetUnresponsiveMillis(), Shards: owned})
	}
	for i := range s.shards {
		p := &s.shards[i]
		if p.MoveTarget == failed.Number || p.Primary == failed.Number {
			p.MoveTarget, p.MoveID = 0, 0
		}
		if p.Primary != failed.Number {
			continue
		}
		if p.Primary = promoted.Number; p.PreferredPrimary == promoted.Number {
			p.PreferredPrimary = 0
		}
		p.Epoch++
		switch p.PromotedFrom = failed.IncarnationID; {
		case stale:
			p.SurvivingReplicas, p.StaleEpoch, p.LostAt, p.LostKeys = incarnationSet{}, p.Epoch, e.GetAt(), 0
			loss.Kind, loss.Shards = topology.LossStaleReplica, loss.Shards+1
		case p.ReplicatedOn(promoted.IncarnationID):
			p.SurvivingReplicas = s.survivingReplicas(p, failed, promoted)
		default:
			p.resetEmpty(&loss)
		}
		p.UnderReplicated = true // also if it is empty, which copies of the heir's log do not know yet
	}
	s.recordLoss(loss)
	if stale {
		// A stale replica must not answer for the primary's transactions, because it would deny votes that it has missed.
		s.dropPrevious(failed.Number)
	} else {
		s.transferPrevious(failed, promoted.Number)
	}
	s.retireIncarnation(failed)
	failed.IncarnationID, failed.Incarnation = s.nextIncarnationID(), 0
	failed.setState(true, e.GetAt(), s.epoch+1)
	return changed()
}

// heirFirst returns the member that has to take over from m's last process before the next one joins by e;
// nil: there is none for which fit is true, or shards would be lost with that which the disk has.
func (s *State) candidateBeforeJoin(m *Member, e *troupev1.CatalogJoin, eligible func(*Member) bool) *Member {
	chosen, complete := s.PromotionCandidate(m, eligible)
	if chosen == nil || complete {
		return chosen
	}
	present := matchingShards(s.shards, e.GetStoredShards())
	for i := range s.shards {
		if p := &s.shards[i]; p.Primary == m.Number && !p.ReplicatedOn(chosen.IncarnationID) && !present[i] && !s.promotionInterrupted(e, p) {
			return chosen
		}
	}
	return nil
}

// Before returns the entry that is to be carried out before a NewJoin or a NewForget, nil: there is none. With that a copy
// takes over what the member's process has. The copy must be at a member that is fit.
func (s *State) Prerequisite(e *Entry, v View) *Entry {
	join, remove := e.GetJoin(), e.GetRemove()
	m := s.ByID(string(join.GetMember().GetId()) + string(remove.GetId()))
	if m == nil || m.Incarnation == join.GetMember().GetIncarnation() || m.Incarnation == 0 || s.hasUnclaimedShards(m, join) {
		return nil
	}
	ended := join != nil && join.GetEnded() == m.Incarnation
	promoted := s.candidateBeforeJoin(m, join, v.promotionFilter(s, m))
	if remove != nil {
		promoted = s.lastResortCandidate(m, v.responsive)
	} else if promoted == nil {
		promoted = s.staleCandidateBeforeJoin(m, join, v.responsive)
	}
	switch {
	case promoted != nil:
		return v.failoverEntry(s, m, promoted, ended)
	case s.mayHaveLostLogTail(m, join) && s.allDataNodesDown():
		return s.newTruncate()
	case ended && m.State != topology.Down && cmp.Or(s.candidateBeforeJoin(m, join, nil), s.staleCandidateBeforeJoin(m, join, nil)) != nil:
		// If all processes have ended, each member would wait for the process that another one had.
		return NewDown(m, s.term, v.Loads.Keys(s, m.Number), v.At)
	}
	return nil
}

// end notes that a member's process is over for good: the copies that it has, and those of its log, are of no use.
func (s *State) retireIncarnation(m *Member) {
	if m.Incarnation != 0 {
		m.pastIncarnations = append(slices.Clone(m.pastIncarnations), m.Incarnation)
		m.pastIncarnations = m.pastIncarnations[max(0, len(m.pastIncarnations)-maxPastIncarnations):]
	}
	m.InSync, m.inSyncVersion = [len(m.InSync)]topology.Replica{}, s.applied
	m.DiskReplica, m.TruncateAt, m.Stale = 0, 0, replicaSet{}
	s.dropReplicasOn(m.Number)
}

// Deposed tells whether another member has taken over from a process, and its own member has no process since; or
// whether the cluster has gone back to a mark while the process did not answer.
func (s *State) Superseded(id string, incarnation uint64) bool {
	m := s.ByID(id)
	return m != nil && (m.Incarnation == 0 && slices.Contains(m.pastIncarnations, incarnation) || m.Incarnation == incarnation && m.TruncateAt != 0)
}
