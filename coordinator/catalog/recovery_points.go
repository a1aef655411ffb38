package catalog

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// After a loss of power each log ends somewhere else, so a transaction may be in one and not in another. The catalog has the last
// mark that all disks have (see coordinator/recovery). If all members are down and one of them has lost its power, all logs are cut off there.

// Mark is one moment in the logs of all processes.
type RecoveryPoint struct {
	Number        uint64        // marks are counted
	LayoutVersion uint64        // see directory.Directory.Layout
	Positions     []LogPosition // none: there is no such moment. The list is replaced, never changed.
}

// Position is where a mark is in the log of a process.
type LogPosition struct {
	IncarnationID topology.IncarnationID
	Position      uint64
	BootID        uint64 // names the start of its machine, 0: not known
}

// Of returns where the mark is in a process's log; the zero value if it is not there.
func (m *RecoveryPoint) PositionOf(p topology.IncarnationID) LogPosition {
	if i := slices.IndexFunc(m.Positions, func(at LogPosition) bool { return at.IncarnationID == p }); i >= 0 {
		return m.Positions[i]
	}
	return LogPosition{}
}

// LastMark returns the mark to which the cluster would go back. It has no positions once a shard has changed hands.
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

// NewMark makes m the last mark. m.Number must be that of the one before, unless m has no positions: that ends the last mark,
// and those that are still being made.
func NewRecoveryPoint(m RecoveryPoint) *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_RecoveryPoint{RecoveryPoint: m.encode()}}
}

func (m *RecoveryPoint) encode() *troupev1.CatalogRecoveryPoint {
	e := &troupev1.CatalogRecoveryPoint{Number: m.Number, Layout: m.LayoutVersion}
	for _, p := range m.Positions {
		e.Positions = append(e.Positions, &troupev1.CatalogPosition{IncarnationId: uint32(p.IncarnationID), Position: p.Position, BootId: p.BootID})
	}
	return e
}

func decodeRecoveryPoint(e *troupev1.CatalogRecoveryPoint) (m RecoveryPoint, ok bool) {
	m = RecoveryPoint{Number: e.GetNumber(), LayoutVersion: e.GetLayout()}
	for _, p := range e.GetPositions() {
		if p.GetIncarnationId() > topology.MaxIncarnationID || len(m.Positions) >= MaxMembers {
			return m, false
		}
		m.Positions = append(m.Positions, LogPosition{topology.IncarnationID(p.GetIncarnationId()), p.GetPosition(), p.GetBootId()})
	}
	return m, true
}

// setMark leaves the epoch as it is: marks come each second, and nobody routes by them.
func (s *State) applyRecoveryPoint(e *troupev1.CatalogRecoveryPoint) Result {
	m, ok := decodeRecoveryPoint(e)
	switch {
	case !ok:
		return refuse(Malformed)
	case len(m.Positions) > 0 && m.Number != s.recoveryPoint.Number:
		return refuse(StaleEpoch)
	}
	m.Number = s.recoveryPoint.Number + 1
	s.recoveryPoint = m
	return unchanged()
}

// Restart is what a node with a disk knows of the end of its last process.
type RestartInfo struct {
	ReplicaLogs   []topology.IncarnationID // whose logs its disk has copies of
	BootID        uint64                   // as in Position
	CleanShutdown uint64                   // incarnation of the last process that made all of its log durable before it ended
	TruncatedAt   uint64                   // where it has cut off its log, see RewindFirst
}

// AddTo adds r to a NewJoin.
func (r RestartInfo) AddTo(join *Entry) {
	e := join.GetJoin()
	e.BootId, e.CleanShutdown, e.TruncatedAt = r.BootID, r.CleanShutdown, r.TruncatedAt
	for _, p := range r.ReplicaLogs {
		e.ReplicaLogs = append(e.ReplicaLogs, uint32(p))
	}
}

// torn tells whether the last process of a member that joins may have lost the end of its log, and there is a mark before that.
func (s *State) mayHaveLostLogTail(m *Member, e *troupev1.CatalogJoin) bool {
	last := s.LastRecoveryPoint()
	was := last.PositionOf(m.IncarnationID).BootID
	return was != 0 && e.GetBootId() != 0 && e.GetBootId() != was && e.GetCleanShutdown() != m.Incarnation
}

// allDown tells whether no member is up that can have keys.
func (s *State) allDataNodesDown() bool {
	return s.find(func(m *Member) bool { return !m.Witness && m.State != topology.Down }) == nil
}

// Unheard tells whether a NewJoin must wait until the leader knows if the whole cluster has lost its power.
func (s *State) MustAwaitPeers(e *Entry, v View) bool {
	m := s.ByID(string(e.GetJoin().GetMember().GetId()))
	return m != nil && s.mayHaveLostLogTail(m, e.GetJoin()) &&
		s.find(func(o *Member) bool { return o != m && !o.Witness && o.State != topology.Down && v.responsive(o) }) == nil
}

func (s *State) newTruncate() *Entry {
	return &Entry{Change: &troupev1.CatalogEntry_Truncate{Truncate: &troupev1.CatalogTruncate{RecoveryPoint: s.recoveryPoint.Number}}}
}

// rewind ends the logs of all processes at the last mark. None of these processes is ever up again.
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
		m.TruncateAt = cmp.Or(m.TruncateAt, last.PositionOf(m.IncarnationID).Position) // one that is still away since the last time is not in the mark
		loss.At = max(loss.At, m.Since)
	}
	s.recordLoss(loss)
	s.recoveryPoint = RecoveryPoint{Number: last.Number + 1}
}

// Restarted returns the state from which a member recovers the cluster that has not joined since its start. That is a copy of s
// which has gone back to the last mark if the member has lost its power, else s.
func (s *State) AfterRestart(id string, r RestartInfo) *State {
	if m := s.ByID(id); m == nil || !s.mayHaveLostLogTail(m, &troupev1.CatalogJoin{BootId: r.BootID, CleanShutdown: r.CleanShutdown}) {
		return s
	}
	next := *s
	next.members = slices.Clone(s.members)
	next.rollBackToRecoveryPoint()
	return &next
}

// stores tells whether the disk of a member that joins has a copy of a process's log.
func (s *State) hasReplicaLog(e *troupev1.CatalogJoin, of topology.IncarnationID) bool {
	return slices.Contains(e.GetReplicaLogs(), uint32(of))
}

// stored returns the members of whose logs m had copies in sync, which are on the disk that it joins with.
func (s *State) primariesReplicatedOnDisk(m *Member, e *troupev1.CatalogJoin) (primaries []*Member) {
	for i := range s.members {
		if o := &s.members[i]; (o.HasInSyncReplica(&m.Member) || o.DiskReplica == m.Number) && s.hasReplicaLog(e, o.IncarnationID) {
			primaries = append(primaries, o)
		}
	}
	return primaries
}

// unopened tells whether a member that joins has the copy on its disk from which its last process was to take a shard over.
func (s *State) promotionInterrupted(e *troupev1.CatalogJoin, p *shard) bool {
	return p.PromotedFrom != 0 && !p.FromSwitchover() && s.hasReplicaLog(e, p.PromotedFrom)
}
