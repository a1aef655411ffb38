package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// memberList holds the members and provides lookups.
type memberList struct{ members []Member } // sorted by number

// Members returns the members, sorted by number. The caller must not modify the slice or use it after the next entry is
// applied.
func (l *memberList) Members() []Member { return l.members }

// ByID returns the member with the given node ID, or nil if there is none.
func (l *memberList) ByID(id string) *Member {
	return l.find(func(m *Member) bool { return m.ID == id })
}

// ByNumber returns the member with the given number, or nil if there is none.
func (l *memberList) ByNumber(n topology.MemberNumber) *Member {
	return l.find(func(m *Member) bool { return m.Number == n })
}

// ByName returns the member with the given name, or nil if there is none.
func (l *memberList) ByName(name string) *Member {
	return l.find(func(m *Member) bool { return m.Name == name && name != "" })
}

// ByRaftID returns the member with the given Raft ID, or nil if there is none.
func (l *memberList) ByRaftID(id uint64) *Member {
	return l.find(func(m *Member) bool { return m.RaftID == id })
}

func (l *memberList) find(match func(*Member) bool) *Member {
	for i := range l.members {
		if match(&l.members[i]) {
			return &l.members[i]
		}
	}
	return nil
}

// lookupIncarnation returns the member with the given ID, or a refusal if incarnation is not its current one.
func (l *memberList) lookupIncarnation(id []byte, incarnation uint64) (*Member, Refusal) {
	m := l.ByID(string(id))
	switch {
	case m == nil:
		return nil, UnknownMember
	case m.Incarnation != incarnation || incarnation == 0:
		return nil, StaleIncarnation
	}
	return m, Accepted
}

// lookupRef returns the member whose current incarnation is ref.
func (l *memberList) lookupRef(ref *troupev1.CatalogIncarnation) (*Member, Refusal) {
	return l.lookupIncarnation(ref.GetId(), ref.GetIncarnation())
}
