package catalog

import (
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// CheckPersistence refuses a data node without a disk if any data node of the cluster has one, unless the join allows
// that. Such a node would get its share of the keys, and lose them when the whole cluster restarts.
//
// A member that already has no disk may return, because the first node with a disk would otherwise lock all others out
// after a crash. The leader calls CheckPersistence before it proposes a join. join may be nil.
func (s *State) CheckPersistence(join *troupev1.CatalogJoin) Refusal {
	joiner := join.GetMember()
	if joiner == nil || joiner.GetDiskId() != 0 || joiner.GetWitness() || join.GetAllowEphemeral() {
		return Accepted
	}
	switch existing, namesake := s.ByID(string(joiner.GetId())), s.ByName(string(joiner.GetName())); {
	case existing != nil && existing.DiskID == 0 && !existing.Witness:
		return Accepted
	case existing == nil && namesake != nil && namesake.DiskID != 0 && !namesake.Witness:
		return MemberHasDisk
	case s.find(func(m *Member) bool { return m.DiskID != 0 && !m.Witness }) != nil:
		return DiskRequired
	}
	return Accepted
}
