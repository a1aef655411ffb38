package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// Shortage says why a request does not fit: a member would need more memory than its limit.
type Shortage struct {
	Member        topology.MemberNumber
	Needed, Limit int64
	// DiskFull is set if the member lacks disk space instead.
	DiskFull bool
}

// CheckDrain returns the worst shortage that draining the given members would cause, or nil if the other members have
// room for all of their shards and replicas. Having fewer members than the replication factor is not a shortage.
func (c Cluster) CheckDrain(drained ...topology.MemberNumber) *Shortage {
	c.Members, c.Shards = slices.Clone(c.Members), slices.Clone(c.Shards)
	for i := range c.Members {
		m := &c.Members[i]
		if slices.Contains(drained, m.Number) {
			m.State, m.Restarting, m.Forced = topology.Leaving, false, false
		}
	}
	for i := range c.Shards {
		s := &c.Shards[i]
		s.Holders, s.Source, s.Pinned = s.members(), 0, false
	}
	before := c.Shards
	// A repair that finishes can free memory for another.
	for steps, _ := c.repair(withinLimits); len(steps) > 0; steps, _ = c.repair(withinLimits) {
		c = c.after(steps...)
	}
	// Whatever is left has found no room. Placing it without limits shows how much is missing.
	unlimited := c
	unlimited.Members = slices.Clone(c.Members)
	for i := range unlimited.Members {
		unlimited.Members[i].Limit, unlimited.Members[i].DiskFull = 0, false
	}
	rest := slices.DeleteFunc(unlimited.Repair(), func(s Step) bool {
		return !slices.ContainsFunc(drained, before[s[0].Shard].members().Contains)
	})
	return c.worstShortage(c.after(rest...))
}

// PlanMove returns the move of a shard to the member to, with the best replicas. If splitAt is not 0, it is a split
// whose child has the given load. The shortage is nil if the target has room, and the shard keeps as many copies as it
// could have without limits.
func (c Cluster) PlanMove(index int, to topology.MemberNumber, splitAt int, childLoad int64) (Move, *Shortage) {
	p := newPlanner(c, 1)
	s, target := p.shards[index], p.node(to)
	if splitAt != 0 {
		s = s.child(splitAt, 2)
		s.load, s.weight = childLoad, s.weight-s.load+childLoad
	}
	if !target.stays() { // The catalog refuses such a move.
		return Move{Shard: index, From: s.at.primary().Number, To: to, SplitAt: splitAt}, nil
	}
	planned := p.moveTo(s, target)
	m := planned.move(0)
	m.SplitAt = splitAt
	if target.DiskFull || (splitAt != 0 || !s.isOn(target)) && target.lacks(s.load) {
		return m, target.shortage(s.load)
	}
	if len(planned.to) < min(p.copies, len(s.at)) {
		for _, n := range p.shortlist(planned.to, func(n *node) bool { return n.DiskFull || n.lacks(s.load) }) {
			return m, n.shortage(s.load)
		}
	}
	return m, nil
}

// SplitTarget returns the member that should receive the child of a split that an operator has requested: the one that
// serves the fewest slots for its capacity, among those that have room. The shard's primary wins ties, and always
// wins in a dense cluster.
func (c Cluster) SplitTarget(index, splitAt int, childLoad int64) topology.MemberNumber {
	if c.Dense {
		return c.Shards[index].Primary
	}
	p := newPlanner(c, 1)
	s := p.shards[index]
	best := s.at.primary()
	best.served.add(s.child(splitAt, 2).size, -1)
	for _, n := range slices.SortedFunc(slices.Values(p.byPrimaryLoad), byNumber) {
		fewer := float64(n.served.slots)*best.share < float64(best.served.slots)*n.share
		if p.hasRoom(n, childLoad) && (fewer || !p.hasRoom(best, childLoad)) {
			best = n
		}
	}
	return best.Number
}

// lacks reports whether the additional load would take n beyond its limit.
func (n *node) lacks(load int64) bool { return n.Limit > 0 && n.reserved+load > n.Limit }

func (n *node) shortage(load int64) *Shortage {
	return &Shortage{Member: n.Number, Needed: n.reserved + load, Limit: n.Limit, DiskFull: n.DiskFull}
}

// worstShortage returns the greatest shortage among the members whose usage differs between c and after.
func (c Cluster) worstShortage(after Cluster) (worst *Shortage) {
	old, usage := c.Usage(), after.Usage()
	byNumber := func(a, b Member) int { return cmp.Compare(a.Number, b.Number) }
	for _, m := range slices.SortedFunc(slices.Values(c.Members), byNumber) {
		u := usage[m.Number]
		if u == old[m.Number] || !m.DiskFull && (m.Limit == 0 || u.Bytes() <= m.Limit) || m.State != topology.Up {
			continue
		}
		if worst == nil || u.Bytes()-m.Limit > worst.Needed-worst.Limit {
			worst = &Shortage{Member: m.Number, Needed: u.Bytes(), Limit: m.Limit, DiskFull: m.DiskFull}
		}
	}
	return worst
}
