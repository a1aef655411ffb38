package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// StoreCondition returns the condition of the store with which a new incarnation of m asks to join. It combines what
// the store reports in e with what the catalog knows about it. A node without a journal counts as damaged, and so does
// a nil entry.
func (m *Member) StoreCondition(e *troupev1.CatalogJoin) topology.StoreCondition {
	reported := topology.StoreCondition(min(e.GetStoreCondition(), uint32(topology.StoreDamaged)))
	switch {
	case !m.keepsStore(e):
		return topology.StoreDamaged
	case e.GetMember().GetDurableOffset() < m.durableOffset:
		return topology.StoreDamaged // The store is an older copy, or its disk has lost data that it had synced.
	case reported == topology.StoreIntact && e.GetPosition() < max(m.committed, e.GetCommitted()):
		return topology.StoreDamaged // A record is committed only once the primary's journal has it.
	case reported == topology.StoreLostTail && m.RollbackTo != 0:
		return topology.StoreIntact // Only the writes up to the recovery point still count, and those were synced.
	}
	return reported
}

// keepsStore reports whether m has a journal, and the join entry e names the same one.
func (m *Member) keepsStore(e *troupev1.CatalogJoin) bool {
	return m.DiskID != 0 && m.DiskID == e.GetMember().GetDiskId()
}

// recordStoreLoss records a loss if m's shards are about to reopen from a journal that is not intact. It records none
// for a node without a journal, which may have loaded a complete snapshot.
func (s *State) recordStoreLoss(m *Member, e *troupev1.CatalogJoin) {
	condition := m.StoreCondition(e)
	if condition == topology.StoreIntact || !m.keepsStore(e) {
		return
	}
	loss := topology.Loss{Kind: topology.LossPowerFailure, At: e.GetAt(), Node: m.Name, Shards: s.ShardCount(m.Number)}
	if condition == topology.StoreDamaged {
		loss.Kind = topology.LossDamagedStore
	}
	s.recordLoss(loss)
	for i := range s.shards {
		if sh := &s.shards[i]; sh.Primary == m.Number {
			sh.LostBefore = sh.Epoch + 1 // the epoch that discardMemoryState is about to assign
		}
	}
}

// replicaCommit returns the highest position of a log that the store of m, which is joining with the entry e, shows to
// be committed. An older copy of a store shows nothing, because the IDs of its logs may have been reused.
func (m *Member) replicaCommit(e *troupev1.CatalogJoin, log topology.IncarnationID) uint64 {
	for _, p := range e.GetReplicaCommits() {
		if p.GetIncarnationId() == uint32(log) && m.StoreCondition(e) != topology.StoreDamaged {
			return p.GetPosition()
		}
	}
	return 0
}

// recordReplicaCommits notes how far the primaries' logs must reach according to m, which is joining with the entry e.
// If a primary has already reopened its shards with less, it is too late to replace it, and the loss is recorded.
func (s *State) recordReplicaCommits(m *Member, e *troupev1.CatalogJoin) {
	for _, primary := range s.dataNodesWhere(func(other *Member) bool { return other != m }) {
		primary.committed = max(primary.committed, m.replicaCommit(e, primary.IncarnationID))
		from := primary.resumedFrom
		if s.isPrevious(from.IncarnationID) && m.replicaCommit(e, from.IncarnationID) > from.Position {
			primary.resumedFrom = LogPosition{}
			s.recordLoss(topology.Loss{
				Kind: topology.LossDamagedStore, At: e.GetAt(), Node: primary.Name,
				Shards: max(s.ShardCount(primary.Number), 1), // The shards may have moved since.
			})
		}
	}
}

// resumedFromAfterJoin returns the end of the last replicated log from which m has reopened its shards without a
// reported loss, once it has joined with the entry e. Replicas that return later are compared with it.
func (s *State) resumedFromAfterJoin(m *Member, e *troupev1.CatalogJoin) LogPosition {
	if len(m.InSync) == 0 || s.ShardCount(m.Number) == 0 || m.RollbackTo != 0 ||
		m.StoreCondition(e) != topology.StoreIntact {
		return m.resumedFrom
	}
	return LogPosition{m.IncarnationID, e.GetPosition()}
}

// DurableOffsetsEntry returns the result of NewDurableOffsets for the offsets in the members' last heartbeats.
func (s *State) DurableOffsetsEntry(v View) *Entry {
	var offsets []LogPosition
	for i := range s.members {
		m := &s.members[i]
		if offset := v.lastHeartbeat(m).DurableOffset; offset > m.durableOffset {
			offsets = append(offsets, LogPosition{m.IncarnationID, offset})
		}
	}
	return s.NewDurableOffsets(offsets)
}

// NewDurableOffsets returns an entry with those of the reported offsets that exceed the recorded ones, or nil if there
// are none. It also returns nil for a single member, whose catalog would be restored together with its journal.
func (s *State) NewDurableOffsets(reported []LogPosition) *Entry {
	var offsets []LogPosition
	for _, offset := range reported {
		m := s.find(func(m *Member) bool { return m.IncarnationID == offset.IncarnationID })
		if m != nil && offset.Position > m.durableOffset {
			offsets = append(offsets, offset)
		}
	}
	if len(offsets) == 0 || len(s.members) == 1 {
		return nil
	}
	e := &troupev1.CatalogDurableOffsets{Offsets: EncodePositions(offsets)}
	return &Entry{Change: &troupev1.CatalogEntry_DurableOffsets{DurableOffsets: e}}
}

// applyDurableOffsets records the offsets of current incarnations. It ignores the others, because their members may
// have rejoined with shorter journals. It does not increment the epoch, because the offsets change every second and do
// not affect routing.
func (s *State) applyDurableOffsets(e *troupev1.CatalogDurableOffsets) Result {
	offsets := make(map[uint32]uint64, len(e.GetOffsets()))
	for _, p := range e.GetOffsets() {
		offsets[p.GetIncarnationId()] = p.GetPosition()
	}
	for i := range s.members {
		m := &s.members[i]
		m.durableOffset = max(m.durableOffset, offsets[uint32(m.IncarnationID)])
	}
	return unchanged()
}

// ResumedFrom returns the result of resumedFromAfterJoin at the member's last join.
func (m *Member) ResumedFrom() LogPosition { return m.resumedFrom }
