package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Replicas returns up to count members that should replicate the log of member self. It arranges all members in a ring
// and picks those that follow self, so that each member hosts about the same number of replicas. It prefers zones that
// do not hold the data yet. It chooses only members that are up or in a graceful restart, and never witnesses.
//
// If self has a disk, members with a disk come first, so that its data stays on a disk after a change of primary.
func Replicas(members []topology.Member, self topology.MemberNumber, count int) (replicas []topology.MemberNumber) {
	order := ring(slices.DeleteFunc(slices.Clone(members), func(m topology.Member) bool { return m.Witness }))
	pos := slices.IndexFunc(order, func(m *topology.Member) bool { return m.Number == self })
	if pos < 0 {
		return nil
	}
	zoneCounts := map[string]int{order[pos].Zone: 1}
	candidates := slices.DeleteFunc(slices.Concat(order[pos+1:], order[:pos]), func(m *topology.Member) bool {
		return m.State != topology.Up && !m.Restarting
	})
	cost := func(m *topology.Member) int {
		if order[pos].DiskID != 0 && m.DiskID == 0 {
			return zoneCounts[m.Zone] + len(members) // exceeds any zone's count
		}
		return zoneCounts[m.Zone]
	}
	for len(replicas) < count && len(candidates) > 0 {
		best := 0
		for i, m := range candidates {
			if cost(m) < cost(candidates[best]) {
				best = i
			}
		}
		zoneCounts[candidates[best].Zone]++
		replicas = append(replicas, candidates[best].Number)
		candidates = slices.Delete(candidates, best, best+1)
	}
	return replicas
}

// ring arranges the members so that neighbors are in different zones, which is possible unless one zone has more than
// half of them. It deals the members out to rows, one zone after another, and joins the rows. There is one row for each
// member of the largest zone, which is dealt first, so no row has two members of a zone or ends with the largest one.
func ring(members []topology.Member) []*topology.Member {
	sizes, largest := map[string]int{}, 0
	sorted := make([]*topology.Member, len(members))
	for i := range members {
		m := &members[i]
		sizes[m.Zone]++
		sorted[i], largest = m, max(largest, sizes[m.Zone])
	}
	slices.SortFunc(sorted, func(a, b *topology.Member) int {
		return cmp.Or(cmp.Compare(sizes[b.Zone], sizes[a.Zone]), cmp.Compare(a.Zone, b.Zone),
			cmp.Compare(a.Number, b.Number))
	})
	order := make([]*topology.Member, 0, len(members))
	for row := range largest {
		for i := row; i < len(sorted); i += largest {
			order = append(order, sorted[i])
		}
	}
	return order
}
