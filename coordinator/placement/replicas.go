package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Partners returns the members that are to have copies of the log of a member's process, count of them or as many as there
// are that are up, or rest. They are the next ones in a ring of all members, so that each has about as many copies of others. Those in
// other zones come first, if possible each in its own. Witnesses have no part in that.
func Replicas(members []topology.Member, self topology.MemberNumber, count int) (replicas []topology.MemberNumber) {
	order := ring(slices.DeleteFunc(slices.Clone(members), func(m topology.Member) bool { return m.Witness }))
	at := slices.IndexFunc(order, func(m *topology.Member) bool { return m.Number == self })
	if at < 0 {
		return nil
	}
	used := map[string]int{order[at].Zone: 1}
	next := slices.DeleteFunc(slices.Concat(order[at+1:], order[:at]), func(m *topology.Member) bool { return m.State != topology.Up && !m.Restarting })
	for len(replicas) < count && len(next) > 0 {
		best := 0
		for i, m := range next {
			if used[m.Zone] < used[next[best].Zone] {
				best = i
			}
		}
		used[next[best].Zone]++
		replicas = append(replicas, next[best].Number)
		next = slices.Delete(next, best, best+1)
	}
	return replicas
}

// Dispensable tells whether this node is to drop a partner now that Partners does not name any more. ready tells that those whom it
// names have everything.
//
// With three copies or more, two partners of each member must be such that one has the other's log too: then the first can take over, and die
// at once. So a partner stays until the ring has such a pair for all who rely on it.
func CanDropReplica(d *topology.Topology, replica *topology.Member, ready bool) bool {
	me := d.LocalMember()
	switch {
	case d.ReplicationFactor <= 1:
		return true
	case me == nil || !me.HasInSyncReplica(replica):
		return ready
	case !ready:
		return replicaToEvict(d, me) == replica.Number
	}
	return !slices.ContainsFunc(d.Members, func(m topology.Member) bool {
		relies := m.Number == me.Number || m.State == topology.Up && m.HasInSyncReplica(me) && m.HasInSyncReplica(replica)
		return relies && !hasChainedReplicas(d, &m)
	})
}

// inTheWay returns the copy that must make room for a partner of m, as the catalog counts no further one; 0: none must.
func replicaToEvict(d *topology.Topology, m *topology.Member) topology.MemberNumber {
	wanted := Replicas(d.Members, m.Number, d.ReplicationFactor-1)
	if slices.Contains(m.InSync[:], topology.Replica{}) || !slices.ContainsFunc(wanted, func(n topology.MemberNumber) bool { return !m.HasInSyncReplica(d.Member(n)) }) {
		return 0
	}
	for _, c := range m.InSync {
		if !slices.Contains(wanted, c.Member) {
			return c.Member
		}
	}
	return 0
}

// paired tells whether m has two partners of the ring in sync, of which one is that for the other too, or is to have fewer.
func hasChainedReplicas(d *topology.Topology, m *topology.Member) bool {
	wanted := Replicas(d.Members, m.Number, d.ReplicationFactor-1)
	for _, n := range wanted {
		candidate := d.Member(n)
		holds := func(n topology.MemberNumber) bool {
			return slices.Contains(wanted, n) && m.HasInSyncReplica(d.Member(n)) && candidate.HasInSyncReplica(d.Member(n))
		}
		if m.HasInSyncReplica(candidate) && slices.ContainsFunc(Replicas(d.Members, n, d.ReplicationFactor-1), holds) {
			return true
		}
	}
	return len(wanted) < 2
}

// ring returns the members in the order of numbers, but with those of each zone spread evenly over the whole.
func ring(members []topology.Member) []*topology.Member {
	zones := map[string]int{}
	for _, m := range members {
		zones[m.Zone]++
	}
	type place struct {
		*topology.Member
		at float64 // from 0 to 1
	}
	places, seen := make([]place, len(members)), map[string]int{}
	for i := range members {
		m := &members[i]
		places[i] = place{m, (float64(seen[m.Zone]) + 0.5) / float64(zones[m.Zone])}
		seen[m.Zone]++
	}
	slices.SortFunc(places, func(a, b place) int {
		return cmp.Or(cmp.Compare(a.at, b.at), cmp.Compare(a.Zone, b.Zone), cmp.Compare(a.Number, b.Number))
	})
	order := make([]*topology.Member, len(places))
	for i, p := range places {
		order[i] = p.Member
	}
	return order
}
