package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/ledger"
)

// DrainMargin is the inverse of the margin that data needs on the members that receive it in a drain, because it keeps
// growing until it has moved.
const DrainMargin = 8

// Budget tells a member what the rest of the cluster means for its memory. Sizes are in bytes.
type Budget struct {
	// Reservations holds the sizes of the shards that the member is going to receive, by first slot.
	Reservations map[int]int64
	// MaxServed is the size to which the member's shards can grow before one of their replicas runs out of memory, or 0
	// if that is unknown.
	MaxServed int64
	// MaxGrowth is by how much the member's shards may grow before it must evict keys, because their replicas would
	// displace another member's own keys. It is negative if they must shrink, and counts only if LimitsGrowth is set.
	MaxGrowth    int64
	LimitsGrowth bool
	// MayEvict is Cluster.MayEvict.
	MayEvict bool
}

// Reserve adds a reservation.
func (b *Budget) Reserve(firstSlot int, bytes int64) {
	if b.Reservations == nil {
		b.Reservations = map[int]int64{}
	}
	b.Reservations[firstSlot] = bytes
}

// Budgets returns the budget of every member. The reservations cover the changes in progress, and the evacuations in
// plan, so that writes cannot take the room of a drain whose moves wait for their turn.
func (c Cluster) Budgets(plan []Step) map[topology.MemberNumber]*Budget {
	budgets, members := map[topology.MemberNumber]*Budget{}, map[topology.MemberNumber]Member{}
	for _, m := range c.Members {
		budgets[m.Number], members[m.Number] = &Budget{MayEvict: c.MayEvict}, m
	}
	isDraining := func(n topology.MemberNumber) bool {
		return members[n].State == topology.Leaving && !members[n].Restarting
	}
	reserve := func(s *Shard, targets topology.MemberSet) {
		bytes := min(s.Load, maxLoad)
		if slices.ContainsFunc(s.Holders.Members(), isDraining) {
			bytes += bytes / DrainMargin
		}
		for _, n := range targets.Members() {
			if members[n].Limit > 0 && !s.Holders.Contains(n) && !slices.Contains(members[s.Primary].Avoid, n) {
				budgets[n].Reserve(s.FirstSlot, bytes)
			}
		}
	}
	for _, m := range slices.Concat(plan...) {
		if s := &c.Shards[m.Shard]; m.Reason == Evacuate && s.Primary == m.From {
			reserve(s, m.Replicas.With(m.To))
		}
	}
	usage := c.Usage()
	for i := range c.Shards {
		s := &c.Shards[i]
		reserve(s, s.members())
		for _, n := range s.Replicas.Filter(s.Holders.Contains).Members() {
			if b := budgets[s.Primary]; b != nil && members[n].Capacity > 0 {
				most := max(1, usage[s.Primary].PrimaryBytes+members[n].roomForReplicas(usage[n]))
				b.MaxServed = min(cmp.Or(b.MaxServed, most), most)
			}
		}
	}
	c.limitGrowth(budgets, members, usage)
	return budgets
}

// limitGrowth sets Budget.MaxGrowth for the members that evict keys. A member can evict only from the shards that it
// serves, so a larger primary would otherwise fill it with replicas.
func (c Cluster) limitGrowth(
	budgets map[topology.MemberNumber]*Budget, members map[topology.MemberNumber]Member,
	usage map[topology.MemberNumber]Usage,
) {
	servedSlots := map[topology.MemberNumber]int64{}
	for i := range c.Shards {
		servedSlots[c.Shards[i].Primary] += c.Shards[i].Slots
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		for _, n := range s.Replicas.Filter(s.Holders.Contains).Members() {
			if !members[s.Primary].isCache() || !members[n].isCache() {
				continue
			}
			b, growth := budgets[s.Primary], members[n].toleratedGrowth(usage[n], servedSlots[n])
			if !b.LimitsGrowth || growth < b.MaxGrowth {
				b.MaxGrowth, b.LimitsGrowth = growth, true
			}
		}
	}
}

func (m Member) isCache() bool { return m.Evicts && m.Limit > 0 }

const (
	// protectedShare is the part of its share by slots that a cache keeps for its own keys. While it has fewer keys, it
	// keeps only protectedGrowth of its limit beyond their size.
	protectedShare, protectedGrowth = 0.75, 1.0 / 16
	// shrinkSteps is the inverse of the part of an excess that each budget takes back. Sizes are reported late, and
	// several primaries may act on the same excess.
	shrinkSteps = 8
)

// toleratedGrowth returns by how much the replicas on a cache may grow. They need to shrink only once they have taken
// half of the memory that it keeps for its own keys, so a change of placement evicts nothing.
func (m Member) toleratedGrowth(u Usage, servedSlots int64) int64 {
	limit := min(m.Limit, maxLoad)
	share := float64(limit) * float64(servedSlots) / float64(max(u.Slots, 1))
	kept := min(int64(protectedShare*share), u.PrimaryBytes+int64(protectedGrowth*float64(limit)))
	room := limit + limit/drainTolerance - kept - u.ReplicaBytes
	if kept > 0 && -room > kept/2 {
		return room / shrinkSteps
	}
	return max(room, 0)
}

// roomForReplicas returns by how much the replicas on a member with usage u can grow.
func (m Member) roomForReplicas(u Usage) int64 {
	room := min(m.Capacity, maxLoad) + ledger.Overdraft(m.Limit) - u.ReplicaBytes
	if m.isCache() {
		return room
	}
	return room - u.PrimaryBytes
}
