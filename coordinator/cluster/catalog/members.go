package catalog

import (
	"reflect"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// isID reports whether id consists of 40 hexadecimal digits.
func isID(id string) bool {
	return len(id) == 40 && strings.Trim(id, "0123456789abcdef") == ""
}

// newMember decodes a member's description, and reports whether it is valid.
func newMember(e *troupev1.CatalogMember, at int64) (m Member, ok bool) {
	m = Member{RaftID: e.GetRaftId(), Member: topology.Member{
		ID: string(e.GetId()), Name: string(e.GetName()), Zone: string(e.GetZone()), Host: string(e.GetHost()),
		ClientPort: int(e.GetClientPort()), GossipPort: int(e.GetGossipPort()),
		ActorPort: int(e.GetActorPort()), PeerPort: int(e.GetPeerPort()),
		Endpoints: topology.Endpoints{
			ClusterModePort: int(e.GetClusterModePort()), ConsolePort: int(e.GetConsolePort()),
		},
		Incarnation: e.GetIncarnation(), Status: topology.Status{Since: at},
		Capabilities: topology.Capabilities{
			Commands: string(e.GetCommands()), DiskID: e.GetDiskId(), Witness: e.GetWitness(),
		},
	}}
	m.durableOffset = e.GetDurableOffset()
	m.Announced, ok = decodeAnnounced(e.GetAnnounced())
	ok = ok && isID(m.ID) && len(m.Name) <= MaxText && len(m.Zone) <= MaxText && len(m.Host) <= MaxHost &&
		len(m.Commands) <= MaxCommands && m.RaftID != 0
	for _, port := range []int{m.ClientPort, m.GossipPort, m.ActorPort, m.PeerPort, m.ClusterModePort, m.ConsolePort} {
		ok = ok && port >= 0 && port <= 1<<16-1
	}
	return m, ok
}

// setState derives the member's State from down and from whether it is leaving or restarting. epoch is the catalog
// epoch after the current entry.
func (m *Member) setState(down bool, at int64, epoch uint64) {
	state := topology.Up
	if m.Leaving || m.Restarting {
		state = topology.Leaving
	}
	if down {
		state = topology.Down
	}
	if down != (m.State == topology.Down) {
		m.livenessEpoch = epoch
	}
	m.BadDisk = m.BadDisk && (down || m.Restarting)
	if m.State != state {
		m.State, m.Since = state, at
	}
}

// applyJoin adds a new member or readmits an existing one.
func (s *State) applyJoin(e *troupev1.CatalogJoin) Result {
	m, ok := newMember(e.GetMember(), e.GetAt())
	if !ok || m.Incarnation == 0 || len(e.GetStoredShards()) > MaxShards ||
		len(e.GetCopies()) > maxCopies || max(len(e.GetReplicaLogs()), len(e.GetReplicaCommits())) > MaxMembers {
		return refuse(Malformed)
	}
	if !supports(e.GetMember(), s.clusterVersion) {
		return refuse(UnsupportedVersion)
	}
	existing := s.ByID(m.ID)
	if other := s.ByRaftID(m.RaftID); other != nil && other != existing {
		return refuse(RaftIDTaken)
	}
	if other := s.ByName(m.Name); other != nil && other != existing {
		return refuse(NameTaken)
	}
	if existing != nil {
		m.Number = existing.Number
	}
	if !s.hasRoomFor(&m, e.GetConfigured()) {
		return refuse(TooManySettings)
	}
	if existing != nil {
		return s.rejoin(existing, m, e)
	}
	if len(e.GetStoredShards()) > 0 {
		return refuse(DataAbandoned)
	}
	pos := 0 // Find the lowest unused number. Numbers start at 1.
	for pos < len(s.members) && s.members[pos].Number == topology.MemberNumber(pos+1) {
		pos++
	}
	if pos >= MaxMembers {
		return refuse(TooManyMembers)
	}
	m.Number, m.IncarnationID = topology.MemberNumber(pos+1), s.nextIncarnationID()
	s.members = slices.Insert(s.members, pos, m)
	s.peakDataNodes = max(s.peakDataNodes, s.dataNodes())
	s.setConfigured(s.configured.with(&m, e.GetConfigured()))
	return Result{Changed: true, Number: m.Number}
}

// nextIncarnationID allocates an ID for a new incarnation. It cycles through the ID space to delay reuse, because other
// nodes may still remember an ended incarnation's sagas.
func (s *State) nextIncarnationID() topology.IncarnationID {
	for {
		s.lastIncarnationID = s.lastIncarnationID%topology.MaxIncarnationID + 1
		if s.find(func(m *Member) bool { return m.IncarnationID == s.lastIncarnationID }) == nil &&
			s.find(func(m *Member) bool { return m.listsInSync(s.lastIncarnationID) }) == nil &&
			!s.isPrevious(s.lastIncarnationID) &&
			!slices.ContainsFunc(s.shards, func(sh shard) bool {
				return sh.Origin.From == s.lastIncarnationID || sh.Origin.Base.Log == s.lastIncarnationID
			}) {
			return s.lastIncarnationID
		}
	}
}

// rejoin readmits the existing member m, which now describes itself as next. If next is a new incarnation, the member's
// moves are cancelled, and a shard that is missing from its disk goes to the best remaining copy or restarts empty. The
// previous incarnation must be down or known to have ended, because otherwise both incarnations could serve. If a
// replica should be promoted in its place, the join is refused until that failover has happened (see Prerequisite). It
// is also refused while a replica that may have more data is down (see awaitedReplicas).
func (s *State) rejoin(m *Member, next Member, e *troupev1.CatalogJoin) Result {
	next.Number, next.pastIncarnations, next.LogVersion = m.Number, m.pastIncarnations, m.LogVersion
	if next.Incarnation == m.Incarnation {
		if next.RaftID != m.RaftID && e.GetDiscardedRaftId() != m.RaftID {
			return refuse(StaleIncarnation) // This is a delayed duplicate from before the log was discarded.
		}
		next.Status, next.Leaving, next.livenessEpoch, next.IncarnationID, next.InSync =
			m.Status, m.Leaving, m.livenessEpoch, m.IncarnationID, m.InSync
		next.forced, next.committed, next.resumedFrom = m.forced, m.committed, m.resumedFrom
		if reflect.DeepEqual(next.Member, m.Member) && next.RaftID == m.RaftID {
			return Result{Number: m.Number}
		}
		*m = next
		return Result{Changed: true, Number: m.Number}
	}
	if slices.Contains(m.pastIncarnations, next.Incarnation) {
		return refuse(StaleIncarnation) // This is a delayed duplicate from an incarnation that has ended.
	}
	// If the member was failed over, the shards on its disk are outdated. It frees them once they are fully
	// replicated, so it must set them aside for an operator if they may have writes that the cluster has lost.
	if m.Incarnation == 0 && s.holdsLostWrites(e) && !s.hasAnyReplicaOnDisk(m, e) {
		return refuse(DataAbandoned)
	}
	candidates := s.candidatesBeforeJoin(m, e)
	if s.lacksDisk(m, e) {
		return refuse(DiskMissing)
	}
	// Ended names an incarnation that the proposer knows can no longer be serving.
	if m.State != topology.Down && e.GetEnded() != m.Incarnation {
		return refuse(PreviousMayServe)
	}
	if candidates != nil || len(s.awaitedReplicas(m, e, isDown)) > 0 || s.staleCandidateBeforeJoin(m, e, nil) != nil {
		return refuse(FailoverPending)
	}
	if limits := s.rollbackLimits(m, e); len(limits) > 0 {
		return Result{Refused: RollbackRequired, Limits: limits}
	}
	if next.Witness && s.ShardCount(m.Number) > 0 {
		return refuse(WitnessHasShards)
	}
	if next.Witness {
		s.stopWanting(m.Number)
	}
	next.lostTailAt, next.resumedFrom = s.lostTailAfterJoin(m, e), s.resumedFromAfterJoin(m, e)
	s.recordReplicaCommits(m, e)
	s.recordStoreLoss(m, e)
	s.setKeyCounts(m.Number, e.GetKeys())
	s.discardMemoryState(m.Number, e, next.Since)
	s.recordRestart(m, m.keepsStore(e))
	next.IncarnationID = s.nextIncarnationID()
	s.classifyReplicas(m, e)
	s.retireIncarnation(m)
	next.pastIncarnations, next.LogVersion = m.pastIncarnations, m.LogVersion
	*m = next
	s.setConfigured(s.configured.with(m, e.GetConfigured()))
	return Result{Changed: true, Number: m.Number}
}

// setKeyCounts updates the key counts of member n's shards.
func (s *State) setKeyCounts(n topology.MemberNumber, keys []*troupev1.CatalogKeys) {
	for _, k := range keys {
		if i := int(k.GetShard()); i < len(s.shards) && s.shards[i].Primary == n {
			s.shards[i].keys = max(0, k.GetKeys())
		}
	}
}

// matchingShards maps each stored shard's number to whether the stored version is current.
func matchingShards(shards []shard, stored []*troupev1.CatalogStoredShard) map[int]bool {
	present := map[int]bool{}
	for _, sh := range stored {
		if i := int(sh.GetShard()); i < len(shards) {
			present[i] = shards[i].Matches(topology.StoredShard{Shard: i, Epoch: sh.GetEpoch(), MoveID: sh.GetMove()})
		}
	}
	return present
}

// maxCopies limits the number of copies in a join entry.
const maxCopies = 8 * MaxShards

// startsFromCopy reports whether the join entry e lists the copy with which shard i was promoted. The previous
// incarnation may have stopped before it opened the shard.
func (sh *shard) startsFromCopy(i int, e *troupev1.CatalogJoin) bool {
	isAnyVersion := func(c *troupev1.CatalogStoredShard) bool { return int(c.GetShard()) == i && c.GetEpoch() != 0 }
	if sh.Origin.Kind == topology.OriginStaleReplica &&
		(slices.ContainsFunc(e.GetCopies(), isAnyVersion) || slices.ContainsFunc(e.GetStoredShards(), isAnyVersion)) {
		return true
	}
	return sh.Origin.IsPromotion() && slices.ContainsFunc(e.GetCopies(), func(c *troupev1.CatalogStoredShard) bool {
		isBase := sh.Origin.Base.Log != 0 && c.GetEpoch() == sh.SinceEpoch-1
		return int(c.GetShard()) == i &&
			(isBase || sh.Matches(topology.StoredShard{Shard: i, Epoch: c.GetEpoch(), MoveID: c.GetMove()}))
	})
}

// missedFailover reports whether the primary of shard i is joining with a store from before it replicated the log from
// which the shard was failed over. Its copy of the shard then comes from an earlier log.
func (s *State) missedFailover(i int, e *troupev1.CatalogJoin) bool {
	sh := &s.shards[i]
	return sh.Origin.Kind == topology.OriginFailedOver &&
		s.ByNumber(sh.Primary).StoreCondition(e) != topology.StoreIntact && !hasReplicaLog(e, sh.Origin.From) &&
		!slices.ContainsFunc(e.GetCopies(), func(c *troupev1.CatalogStoredShard) bool {
			return int(c.GetShard()) == i && c.GetEpoch()+1 == sh.Epoch
		})
}

// discardMemoryState records that member n has lost its in-memory data. Its shards get new epochs. It keeps those
// that the join entry e reports on disk, either as its own or as the copy for a promotion, unless another member has
// more of them; see useLastCopy for the others. Moves to and from the member are cancelled. e is nil if the member is
// not returning.
func (s *State) discardMemoryState(n topology.MemberNumber, e *troupev1.CatalogJoin, at int64) {
	store := s.returningStore(s.ByNumber(n), e)
	present, losses := store.present, newShardLosses(s.ByNumber(n), at)
	sameDisk := s.ByNumber(n).keepsStore(e)
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.MoveTarget == n || sh.Primary == n {
			sh.endMove()
		}
		if sh.Primary != n {
			continue
		}
		// If the member had opened an emptied shard, its disk would have it.
		neverOpened := sameDisk && !present[i] && sh.justEmptied()
		resumesPromotion := !present[i] && sh.startsFromCopy(i, e)
		hasOlderCopy := resumesPromotion && s.missedFailover(i, e)
		newer := s.newerStaleMember(sh, store.salvaged[i])
		sh.Epoch++
		switch {
		case s.hasBetterCopy(sh, e), hasOlderCopy && !store.damaged && s.lastCopyHolder(sh) != nil:
			s.useLastCopy(sh, s.ByNumber(n), losses)
		case store.damaged && newer != nil:
			s.promoteCopy(sh, newer, losses)
		case hasOlderCopy:
			sh.Origin = topology.Origin{Kind: topology.OriginStaleReplica, From: sh.Origin.From, Base: sh.Origin.Base}
		case present[i]:
			sh.Origin = topology.Origin{Kind: topology.OriginRetained}
		case neverOpened: // Nothing more has been lost.
			sh.startEmpty()
		case resumesPromotion: // The new incarnation completes the promotion from the copy on its disk.
			if sh.Origin.Kind == topology.OriginSwitchedOver { // This is like a failover before the shard was opened.
				sh.Origin.Kind, sh.Origin.From = topology.OriginFailedOver, s.ByNumber(n).IncarnationID
			}
		case store.salvaged[i].exists():
			s.promoteCopy(sh, s.ByNumber(n), losses)
		default:
			s.useLastCopy(sh, s.ByNumber(n), losses)
		}
	}
	s.recordShardLosses(losses)
}

// resetEmpty restarts the shard empty at its current epoch, and adds it to loss.
func (sh *shard) resetEmpty(loss *topology.Loss) {
	loss.Shards, loss.Keys = loss.Shards+1, loss.Keys+sh.keys
	sh.startEmpty()
	sh.recordLostKeys(loss.At)
}

// justEmptied reports whether the shard restarted empty at its current epoch, and has reported no keys since.
func (sh *shard) justEmptied() bool {
	return sh.Origin.Kind == topology.OriginEmpty && sh.LostBefore == sh.Epoch && sh.keys == 0
}

// startEmpty makes all data from before the shard's current epoch obsolete.
func (sh *shard) startEmpty() {
	sh.SinceEpoch, sh.SourceMoveID, sh.PreferredPrimary, sh.LostBefore = sh.Epoch, 0, 0, sh.Epoch
	sh.clearSet()
	sh.Origin = topology.Origin{Kind: topology.OriginEmpty}
}

// recordLostKeys records that the shard lost its data. A node may crash repeatedly, so the loss of an empty shard does
// not overwrite the record of an earlier loss of keys.
func (sh *shard) recordLostKeys(at int64) {
	if sh.keys > 0 || sh.LostKeys == 0 {
		sh.LostAt, sh.LostKeys = at, sh.keys
	}
	sh.keys = 0
}

func (s *State) applyDown(e *troupev1.CatalogDown) Result {
	m, refused := s.lookupIncarnation(e.GetId(), e.GetIncarnation())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetTerm() != s.term:
		return refuse(StaleTerm) // The new leader may have renewed the lease.
	case m.State == topology.Down:
		return unchanged()
	case e.GetLivenessEpoch() != m.livenessEpoch:
		return refuse(StaleEpoch)
	}
	s.setKeyCounts(m.Number, e.GetKeys())
	// The nodes of a stopped cluster do not start at the same instant, and a late one must keep its replicas.
	m.Restarting = m.Restarting || m.Stop == topology.StopConfirmed && m.DiskID != 0 && !m.Leaving
	m.setState(true, e.GetAt(), s.epoch+1)
	return changed()
}

func (s *State) applyUp(e *troupev1.CatalogUp) Result {
	m, refused := s.lookupIncarnation(e.GetId(), e.GetIncarnation())
	switch {
	case refused != Accepted:
		return refuse(refused)
	case e.GetTerm() != s.term:
		return refuse(StaleTerm)
	case m.State != topology.Down:
		return unchanged()
	case m.RollbackTo != 0:
		return refuse(RollbackRequired)
	case e.GetLivenessEpoch() != m.livenessEpoch:
		return refuse(StaleEpoch)
	}
	m.setState(false, e.GetAt(), s.epoch+1)
	return changed()
}
