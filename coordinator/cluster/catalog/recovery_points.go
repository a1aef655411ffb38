package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// After a power failure, each node's log ends at a different point in time, so a transaction may survive in one log but
// not in another. The catalog therefore stores the latest recovery point that is durable on all disks (see package
// recovery). If all data nodes are down and at least one has lost power, every log is rolled back to that point:
// its later records no longer count, although they stay in the journal until the next checkpoint.

// RecoveryPoint is a consistent cut across the logs of all members.
type RecoveryPoint struct {
	Number        uint64 // sequence number
	LayoutVersion uint64 // see Topology.LayoutVersion
	// Epoch is a catalog epoch that every data node had applied when it synced its journal. The catalog refuses the
	// point if a replica has gained a shard since that epoch, because the shard may not be on the replica's disk.
	Epoch uint64
	// Positions is empty if there is no valid recovery point. The slice is replaced rather than modified.
	Positions []LogPosition
}

// LogPosition is the position of a recovery point in one incarnation's log.
type LogPosition struct {
	IncarnationID topology.IncarnationID
	Position      uint64
}

// PositionOf returns the recovery point's position in the log of incarnation id, or the zero value if it has none.
func (rp *RecoveryPoint) PositionOf(id topology.IncarnationID) LogPosition {
	if i := slices.IndexFunc(rp.Positions, func(pos LogPosition) bool { return pos.IncarnationID == id }); i >= 0 {
		return rp.Positions[i]
	}
	return LogPosition{}
}

// LastRecoveryPoint returns the recovery point that the cluster would roll back to. The result has no positions if a
// rollback could not undo the changes of the shard layout since the point was taken.
func (s *State) LastRecoveryPoint() RecoveryPoint {
	if layout := s.layoutVersion(); layout != s.recoveryPoint.LayoutVersion && !s.canRollBack() {
		return RecoveryPoint{Number: s.recoveryPoint.Number, LayoutVersion: layout}
	}
	return s.recoveryPoint
}

// layoutVersion corresponds to Topology.LayoutVersion.
func (s *State) layoutVersion() (layout uint64) {
	for i := range s.shards {
		layout += s.shards[i].Epoch
	}
	return layout
}

// canRollBack reports whether a rollback to the recovery point would leave every shard with a primary that has
// its data as of that point. No member that took part may have restarted or left, or have failed over in a way that a
// rollback cannot keep. Each other shard with a new epoch must have been on a member that took part.
//
// Once the result is false it must stay so, because members then delete the files that a rollback needs.
func (s *State) canRollBack() bool {
	tookPart, failedOver := map[topology.MemberNumber]bool{}, map[topology.IncarnationID]bool{}
	for _, p := range s.recoveryPoint.Positions {
		if m := s.find(func(m *Member) bool { return m.IncarnationID == p.IncarnationID }); m != nil {
			tookPart[m.Number] = true
		}
	}
	for i, then := range s.pointShards {
		switch {
		case s.keepsFailover(i):
			failedOver[s.shards[i].Origin.From] = true
		case then.Epoch != s.shards[i].Epoch && !tookPart[then.Primary]:
			return false
		}
	}
	return len(s.pointShards) > 0 && len(tookPart)+len(failedOver) == len(s.recoveryPoint.Positions)
}

// keepsFailover reports whether shard i's only change since the recovery point is a failover to a replica that had
// synced the shard up to that point. A rollback keeps such a failover, and lowers its cut to the point. It thereby does
// not depend on the failed member, which may never return.
func (s *State) keepsFailover(i int) bool {
	then, sh := &s.pointShards[i], &s.shards[i]
	promoted := s.ByNumber(sh.Primary)
	if sh.Epoch != then.Epoch+1 || !sh.Origin.IsFailover() || promoted == nil {
		return false
	}
	failedAt := s.recoveryPoint.PositionOf(sh.Origin.From).Position
	return failedAt != 0 && sh.Origin.Cut >= failedAt &&
		s.recoveryPoint.PositionOf(promoted.IncarnationID).Position != 0 &&
		then.IsConfirmedOn(promoted.Number) && s.isPrevious(sh.Origin.From)
}

// NewRecoveryPoint returns an entry that makes point the latest recovery point. If point has positions, point.Number
// must equal the current recovery point's number. If it has none, the entry invalidates the current recovery point and
// any that are still being taken.
func NewRecoveryPoint(point RecoveryPoint) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_RecoveryPoint{RecoveryPoint: point.Encode()}}
}

// Encode returns the recovery point as a message.
func (rp *RecoveryPoint) Encode() *troupev1.CatalogRecoveryPoint {
	return &troupev1.CatalogRecoveryPoint{
		Number: rp.Number, Layout: rp.LayoutVersion, Epoch: rp.Epoch, Positions: EncodePositions(rp.Positions),
	}
}

// EncodePositions returns log positions as messages.
func EncodePositions(positions []LogPosition) (e []*troupev1.CatalogPosition) {
	for _, p := range positions {
		e = append(e, &troupev1.CatalogPosition{IncarnationId: uint32(p.IncarnationID), Position: p.Position})
	}
	return e
}

// DecodeRecoveryPoint is the inverse of RecoveryPoint.Encode. ok is false if the message is out of range.
func DecodeRecoveryPoint(e *troupev1.CatalogRecoveryPoint) (point RecoveryPoint, ok bool) {
	point = RecoveryPoint{Number: e.GetNumber(), LayoutVersion: e.GetLayout(), Epoch: e.GetEpoch()}
	for _, p := range e.GetPositions() {
		if p.GetIncarnationId() > topology.MaxIncarnationID || len(point.Positions) >= MaxMembers {
			return point, false
		}
		point.Positions = append(point.Positions,
			LogPosition{topology.IncarnationID(p.GetIncarnationId()), p.GetPosition()})
	}
	return point, true
}

// applyRecoveryPoint stores a recovery point. It does not increment the epoch, because recovery points are taken every
// second and do not affect routing.
func (s *State) applyRecoveryPoint(e *troupev1.CatalogRecoveryPoint) Result {
	point, ok := DecodeRecoveryPoint(e)
	switch {
	case !ok:
		return refuse(Malformed)
	case len(point.Positions) > 0 &&
		(point.Number != s.recoveryPoint.Number || point.LayoutVersion != s.layoutVersion()):
		return refuse(StaleEpoch)
	case len(point.Positions) > 0 && point.Epoch < s.replicatedEpoch:
		return refuse(StaleEpoch) // The catalog lists a replica that may not have the shard at this point.
	}
	point.Number = s.recoveryPoint.Number + 1
	s.recoveryPoint, s.pointShards = point, nil
	if len(point.Positions) > 0 {
		s.pointShards = s.shardsForRollback()
	}
	return unchanged()
}

// shardsForRollback returns a copy of the shards with only the fields that a rollback restores. The others would
// needlessly double the size of the largest snapshot.
func (s *State) shardsForRollback() []shard {
	kept := make([]shard, len(s.shards))
	for i, sh := range s.shards {
		kept[i].Assignment = topology.Assignment{
			Primary: sh.Primary, Epoch: sh.Epoch, SinceEpoch: sh.SinceEpoch, SourceMoveID: sh.SourceMoveID,
			InSync: sh.InSync, Inherited: sh.Inherited,
		}
	}
	return kept
}

// RestartInfo is what a node's disk records about how its previous incarnation ended.
type RestartInfo struct {
	ReplicaLogs    []LogPosition           // the ends of the logs that are replicated on this disk
	ReplicaCommits []LogPosition           // how far the disk shows those logs to be committed
	Position       uint64                  // the end of the node's own log
	Copies         []topology.StoredShard  // the shards in those replicas, and those between two logs
	Condition      topology.StoreCondition // as far as the store can tell; see Member.StoreCondition
	DurableOffset  uint64                  // the offset at which the journal ends
	RolledBackTo   uint64                  // the position to which the log was rolled back; see RollbackRequired
}

// AddTo adds r to a join entry.
func (r RestartInfo) AddTo(entry *Entry) {
	e := entry.GetJoin()
	e.StoreCondition, e.RolledBackTo = uint32(r.Condition), r.RolledBackTo
	e.Member.DurableOffset, e.Position = r.DurableOffset, r.Position
	e.ReplicaCommits = EncodePositions(r.ReplicaCommits)
	e.ReplicaLogs, e.Copies = EncodePositions(r.ReplicaLogs), encodeStoredShards(r.Copies)
}

// mayNeedRollback reports whether a joining member may have lost the end of its log, and the cluster has a recovery
// point that would make up for it. That includes a member that has received its shards only since that point.
func (s *State) mayNeedRollback(m *Member, e *troupev1.CatalogJoin) bool {
	last := s.LastRecoveryPoint()
	if len(last.Positions) == 0 || m.StoreCondition(e) != topology.StoreLostTail {
		return false
	}
	hadShards := slices.ContainsFunc(s.pointShards, func(sh shard) bool { return sh.Primary == m.Number })
	return last.PositionOf(m.IncarnationID).IncarnationID != 0 || !hadShards && s.ShardCount(m.Number) > 0
}

// allDataNodesDown reports whether every member other than the witnesses is down.
func (s *State) allDataNodesDown() bool {
	return s.find(func(m *Member) bool { return !m.Witness && m.State != topology.Down }) == nil
}

// HasResponsiveDataNode reports whether any data node is up and has recently sent a heartbeat.
func (s *State) HasResponsiveDataNode(v View) bool {
	return s.find(func(m *Member) bool { return !m.Witness && m.State != topology.Down && v.responsive(m) }) != nil
}

func (s *State) newRollback() *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Rollback{
		Rollback: &troupev1.CatalogRollback{RecoveryPoint: s.recoveryPoint.Number},
	}}
}

// applyRollback requires every member to roll its log back to the last recovery point. Afterwards, no current
// incarnation can be marked up again, so every member must restart.
func (s *State) applyRollback(e *troupev1.CatalogRollback) Result {
	last := s.LastRecoveryPoint()
	switch {
	case last.Number != e.GetRecoveryPoint() || len(last.Positions) == 0:
		return refuse(StaleEpoch)
	case !s.allDataNodesDown():
		return refuse(NotDown)
	}
	s.rollBackToRecoveryPoint()
	return changed()
}

func (s *State) rollBackToRecoveryPoint() {
	last := s.LastRecoveryPoint()
	loss := topology.Loss{Kind: topology.LossPowerFailure, Shards: len(s.shards)}
	for i := range s.members {
		m := &s.members[i]
		// A member that has been down since an earlier rollback keeps its earlier position.
		m.RollbackTo = cmp.Or(m.RollbackTo, last.PositionOf(m.IncarnationID).Position)
		loss.At = max(loss.At, m.Since)
	}
	s.recordLoss(loss)
	s.undoMoves(last)
	s.undoFullSyncs(last)
	s.pruneSets()
	s.voidRecoveryPoint()
}

// voidRecoveryPoint invalidates the recovery point, and any that are still being taken.
func (s *State) voidRecoveryPoint() {
	s.recoveryPoint, s.pointShards = RecoveryPoint{Number: s.recoveryPoint.Number + 1}, nil
}

// undoMoves gives each shard that has moved since the recovery point back to its primary of that time, in a new epoch.
// A shard that has failed over stays where it is, and returns to the point in the failed primary's log.
func (s *State) undoMoves(point RecoveryPoint) {
	for i, then := range s.pointShards {
		switch sh := &s.shards[i]; {
		case sh.Epoch == then.Epoch:
		case s.keepsFailover(i):
			sh.Origin.Cut = point.PositionOf(sh.Origin.From).Position
			s.rollBackPrevious(sh.Origin.From, sh.Origin.Cut)
		default:
			s.advanceLogVersions(sh.Primary, then.Primary)
			sh.Epoch++
			sh.SinceEpoch, sh.SourceMoveID = then.SinceEpoch, then.SourceMoveID
			sh.Origin, sh.PreferredPrimary = topology.Origin{Kind: topology.OriginRetained}, 0
			sh.endMove()
			sh.Wanted = then.Replicas().Filter(s.canHoldReplica)
			sh.inheritSet(s.ByNumber(then.Primary), topology.MemberSet{})
		}
	}
}

// undoFullSyncs records that each shard whose log is rolled back has only the replicas that it had at the recovery
// point. That matters if its primary does not return.
func (s *State) undoFullSyncs(point RecoveryPoint) {
	for i, then := range s.pointShards {
		sh := &s.shards[i]
		if primary := s.ByNumber(sh.Primary); point.PositionOf(primary.IncarnationID).Position != 0 {
			sh.inheritSet(primary, then.Replicas().Filter(primary.waitsFor))
		}
	}
	for i := range s.members {
		if m := &s.members[i]; point.PositionOf(m.IncarnationID).Position != 0 {
			s.dropLaterReplicas(m)
		}
	}
}

// dropLaterReplicas removes the in-sync replicas that had none of m's shards at the recovery point. They may not have
// received the log up to that point, so their reports could cut it too early.
func (s *State) dropLaterReplicas(m *Member) {
	hadShards, holders := false, map[topology.MemberNumber]bool{}
	for _, then := range s.pointShards {
		if then.Primary == m.Number {
			hadShards = true
			for _, n := range then.InSync.Members() {
				holders[n] = true
			}
		}
	}
	for _, ref := range m.InSync {
		if hadShards && !holders[ref.Member] {
			s.dropReplica(m, ref.Member)
		}
	}
}

// AfterRestart returns the state to use when a restarted member recovers the cluster before it has rejoined. If the
// member has lost power, the result is a copy of s rolled back to the last recovery point. Otherwise it is s itself.
func (s *State) AfterRestart(id string, r RestartInfo) *State {
	m := s.ByID(id)
	if m == nil {
		return s
	}
	join := NewJoin(*m, nil, 0)
	r.AddTo(join)
	if !s.mayNeedRollback(m, join.GetJoin()) {
		return s
	}
	next := *s
	next.members, next.shards = slices.Clone(s.members), slices.Clone(s.shards)
	next.rollBackToRecoveryPoint()
	return &next
}

// OwnLog stands for the joining member's own log in Result.Limits.
const OwnLog topology.IncarnationID = 0

// rollbackLimits returns the position to which each log on the joining member m's disk must be rolled back after a
// cluster-wide power failure. It omits the logs that need no rollback. m's replicas are rolled back too, because one
// may be promoted if its primary does not return.
func (s *State) rollbackLimits(m *Member, e *troupev1.CatalogJoin) (limits []LogPosition) {
	if m.RollbackTo != 0 && m.DiskID == e.GetMember().GetDiskId() && e.GetRolledBackTo() != m.RollbackTo {
		limits = append(limits, LogPosition{OwnLog, m.RollbackTo})
		// The entry does not list the log of a primary that has been failed over, because that replica has ended.
		for _, prev := range s.previous {
			holdsCopy := prev.Member == m.Number || slices.ContainsFunc(s.shards, func(sh shard) bool {
				return sh.Origin.From == prev.IncarnationID && sh.InSync.Contains(m.Number)
			})
			if holdsCopy && prev.RollbackTo != 0 && !hasReplicaLog(e, prev.IncarnationID) {
				limits = append(limits, LogPosition{prev.IncarnationID, prev.RollbackTo})
			}
		}
	}
	for _, stored := range e.GetReplicaLogs() {
		id := topology.IncarnationID(stored.GetIncarnationId())
		if limit := s.rollbackPosition(id); limit != 0 && stored.GetPosition() > limit {
			limits = append(limits, LogPosition{id, limit})
		}
	}
	return limits
}

// rollbackPosition returns the position to which an incarnation's log has been rolled back, or 0 if it has not or no
// longer matters.
func (s *State) rollbackPosition(id topology.IncarnationID) uint64 {
	if m := s.find(func(m *Member) bool { return m.IncarnationID == id }); m != nil {
		return m.RollbackTo
	}
	for _, prev := range s.previous {
		if prev.IncarnationID == id {
			return prev.RollbackTo
		}
	}
	return 0
}
