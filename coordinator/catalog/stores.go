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
