package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// After a power failure, each node's log ends at a different point in time, so a transaction may survive in one log but
// not in another. The catalog therefore stores the latest recovery point that is durable on all disks (see package
// recovery). If all members are down and at least one has lost power, every log is truncated to that recovery point.

// RecoveryPoint is a consistent cut across the logs of all members.
type RecoveryPoint struct {
	Number        uint64 `json:"number"`         // sequence number
	LayoutVersion uint64 `json:"layout_version"` // see Topology.LayoutVersion
	// Positions is empty if there is no valid recovery point. The slice is replaced rather than modified.
	Positions []LogPosition `json:"positions"`
}

// LogPosition is the position of a recovery point in one incarnation's log.
type LogPosition struct {
	IncarnationID topology.IncarnationID `json:"incarnation_id"`
	Position      uint64                 `json:"position"`
	// BootID identifies the machine boot during which the incarnation ran. It is 0 if unknown.
	BootID uint64 `json:"boot_id"`
}

// PositionOf returns the recovery point's position in the log of incarnation id, or the zero value if it has none.
func (rp *RecoveryPoint) PositionOf(id topology.IncarnationID) LogPosition {
	if i := slices.IndexFunc(rp.Positions, func(pos LogPosition) bool { return pos.IncarnationID == id }); i >= 0 {
		return rp.Positions[i]
	}
	return LogPosition{}
}

// LastRecoveryPoint returns the recovery point that the cluster would roll back to. The result has no positions if the
// shard layout has changed since the point was taken.
func (s *State) LastRecoveryPoint() RecoveryPoint {
	layout := uint64(0)
	for i := range s.shards {
		layout += s.shards[i].Epoch
	}
	if layout != s.recoveryPoint.LayoutVersion {
		return RecoveryPoint{Number: s.recoveryPoint.Number, LayoutVersion: layout}
	}
	return s.recoveryPoint
}

// NewRecoveryPoint returns an entry that makes point the latest recovery point. If point has positions, point.Number
// must equal the current recovery point's number. If it has none, the entry invalidates the current recovery point and
// any that are still being taken.
func NewRecoveryPoint(point RecoveryPoint) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_RecoveryPoint{RecoveryPoint: point.encode()}}
}

func (rp *RecoveryPoint) encode() *troupev1.CatalogRecoveryPoint {
	e := &troupev1.CatalogRecoveryPoint{Number: rp.Number, Layout: rp.LayoutVersion}
	for _, p := range rp.Positions {
		e.Positions = append(e.Positions,
			&troupev1.CatalogPosition{IncarnationId: uint32(p.IncarnationID), Position: p.Position, BootId: p.BootID})
	}
	return e
}

func decodeRecoveryPoint(e *troupev1.CatalogRecoveryPoint) (point RecoveryPoint, ok bool) {
	point = RecoveryPoint{Number: e.GetNumber(), LayoutVersion: e.GetLayout()}
	for _, p := range e.GetPositions() {
		if p.GetIncarnationId() > topology.MaxIncarnationID || len(point.Positions) >= MaxMembers {
			return point, false
		}
		point.Positions = append(point.Positions,
			LogPosition{topology.IncarnationID(p.GetIncarnationId()), p.GetPosition(), p.GetBootId()})
	}
	return point, true
}

// applyRecoveryPoint stores a recovery point. It does not increment the epoch, because recovery points are taken every
// second and do not affect routing.
func (s *State) applyRecoveryPoint(e *troupev1.CatalogRecoveryPoint) Result {
	point, ok := decodeRecoveryPoint(e)
	switch {
	case !ok:
		return refuse(Malformed)
	case len(point.Positions) > 0 && point.Number != s.recoveryPoint.Number:
		return refuse(StaleEpoch)
	}
	point.Number = s.recoveryPoint.Number + 1
	s.recoveryPoint = point
	return unchanged()
}

// RestartInfo is what a node's disk records about how its previous incarnation ended.
type RestartInfo struct {
	ReplicaLogs   []topology.IncarnationID // incarnations whose logs are replicated on this disk
	BootID        uint64                   // see LogPosition.BootID
	CleanShutdown uint64                   // the last incarnation that synced its whole log before stopping
	TruncatedAt   uint64                   // the position at which the log was truncated; see TruncationRequired
}

// AddTo adds r to a join entry.
func (r RestartInfo) AddTo(join *Entry) {
	e := join.GetJoin()
	e.BootId, e.CleanShutdown, e.TruncatedAt = r.BootID, r.CleanShutdown, r.TruncatedAt
	for _, id := range r.ReplicaLogs {
		e.ReplicaLogs = append(e.ReplicaLogs, uint32(id))
	}
}

// mayHaveLostLogTail reports whether a joining member may have lost the end of its log. That is the case if its machine
// has rebooted since the last recovery point and the member did not shut down cleanly.
func (s *State) mayHaveLostLogTail(m *Member, e *troupev1.CatalogJoin) bool {
	last := s.LastRecoveryPoint()
	previousBootID := last.PositionOf(m.IncarnationID).BootID
	return previousBootID != 0 && e.GetBootId() != 0 && e.GetBootId() != previousBootID &&
		e.GetCleanShutdown() != m.Incarnation
}

// allDataNodesDown reports whether every member other than the witnesses is down.
func (s *State) allDataNodesDown() bool {
	return s.find(func(m *Member) bool { return !m.Witness && m.State != topology.Down }) == nil
}

// MustAwaitPeers reports whether the join entry e must wait until the leader knows whether the whole cluster has lost
// power.
func (s *State) MustAwaitPeers(e *Entry, v View) bool {
	m := s.ByID(string(e.GetJoin().GetMember().GetId()))
	return m != nil && s.mayHaveLostLogTail(m, e.GetJoin()) &&
		s.find(func(other *Member) bool {
			return other != m && !other.Witness && other.State != topology.Down && v.responsive(other)
		}) == nil
}

func (s *State) newTruncate() *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Truncate{
		Truncate: &troupev1.CatalogTruncate{RecoveryPoint: s.recoveryPoint.Number},
	}}
}

// applyTruncate requires every member to truncate its log at the last recovery point. Afterwards, no current
// incarnation can be marked up again, so every member must restart.
func (s *State) applyTruncate(e *troupev1.CatalogTruncate) Result {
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
		m.TruncateAt = cmp.Or(m.TruncateAt, last.PositionOf(m.IncarnationID).Position)
		loss.At = max(loss.At, m.Since)
	}
	s.recordLoss(loss)
	s.recoveryPoint = RecoveryPoint{Number: last.Number + 1}
}

// AfterRestart returns the state to use when a restarted member recovers the cluster before it has rejoined. If the
// member has lost power, the result is a copy of s rolled back to the last recovery point. Otherwise it is s itself.
func (s *State) AfterRestart(id string, r RestartInfo) *State {
	if m := s.ByID(id); m == nil ||
		!s.mayHaveLostLogTail(m, &troupev1.CatalogJoin{BootId: r.BootID, CleanShutdown: r.CleanShutdown}) {
		return s
	}
	next := *s
	next.members = slices.Clone(s.members)
	next.rollBackToRecoveryPoint()
	return &next
}

// hasReplicaLog reports whether a joining member's disk holds a replica of the given incarnation's log.
func (s *State) hasReplicaLog(e *troupev1.CatalogJoin, id topology.IncarnationID) bool {
	return slices.Contains(e.GetReplicaLogs(), uint32(id))
}

// primariesReplicatedOnDisk returns the primaries whose whole logs are on the joining member m's disk, because m was
// their in-sync replica.
func (s *State) primariesReplicatedOnDisk(m *Member, e *troupev1.CatalogJoin) (primaries []*Member) {
	for i := range s.members {
		if primary := &s.members[i]; (primary.HasInSyncReplica(&m.Member) || primary.DiskReplica == m.Number) &&
			s.hasReplicaLog(e, primary.IncarnationID) {
			primaries = append(primaries, primary)
		}
	}
	return primaries
}

// promotionInterrupted reports whether a joining member can still complete a failover of sh that its restart
// interrupted. That is the case if its disk still holds the failed primary's replicated log.
func (s *State) promotionInterrupted(e *troupev1.CatalogJoin, sh *shard) bool {
	return sh.PromotedFrom != 0 && !sh.FromSwitchover() && s.hasReplicaLog(e, sh.PromotedFrom)
}
