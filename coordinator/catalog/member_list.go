package catalog

import (
	"github.com/troupedb/troupe/actors/topology"
	troupev1 "github.com/troupedb/troupe/proto/troupe/v1"
)

// roster has the members.
type memberList struct{ members []Member } // by number

// Members returns the members in the order of numbers. The caller must not change them, nor use them after the
// next entry.
func (r *memberList) Members() []Member { return r.members }

// ByID returns the member with this identity, nil if there is none.
func (r *memberList) ByID(id string) *Member {
	return r.find(func(m *Member) bool { return m.ID == id })
}

// ByNumber returns the member with this number, nil if there is none.
func (r *memberList) ByNumber(n topology.MemberNumber) *Member {
	return r.find(func(m *Member) bool { return m.Number == n })
}

// ByName returns the member with this name, nil if there is none.
func (r *memberList) ByName(name string) *Member {
	return r.find(func(m *Member) bool { return m.Name == name && name != "" })
}

// ByRaftID returns the member with this raft id, nil if there is none.
func (r *memberList) ByRaftID(id uint64) *Member {
	return r.find(func(m *Member) bool { return m.RaftID == id })
}

func (r *memberList) find(match func(*Member) bool) *Member {
	for i := range r.members {
		if match(&r.members[i]) {
			return &r.members[i]
		}
	}
	return nil
}

// in returns the member with this identity, if this is its incarnation.
func (r *memberList) lookupIncarnation(id []byte, incarnation uint64) (*Member, Refusal) {
	m := r.ByID(string(id))
	switch {
	case m == nil:
		return nil, UnknownMember
	case m.Incarnation != incarnation || incarnation == 0:
		return nil, StaleIncarnation
	}
	return m, Accepted
}

// is returns the member whose present process this is.
func (r *memberList) lookupRef(p *troupev1.CatalogIncarnation) (*Member, Refusal) {
	return r.lookupIncarnation(p.GetId(), p.GetIncarnation())
}

// dropCopies removes the copies that a member has of others' logs.
func (r *memberList) dropReplicasOn(member topology.MemberNumber) {
	for i := range r.members {
		r.members[i].dropReplicaOn(member)
	}
}
