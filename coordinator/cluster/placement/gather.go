package placement

import (
	"cmp"
	"slices"
)

// memoryPercent is the part of its memory that a node without a limit may fill with gathered data. The rest is left for
// buffers, full syncs and the garbage collector.
const memoryPercent = 70

// Gather replaces Balance in a dense cluster. It returns the next steps that give all shards the same layout, whose
// primary is the hub. It should be called only when Repair finds nothing to do.
//
// There are no steps unless all of the data fits without evictions, because gathering a part would gain nothing. There
// are none during a restart or a failure of a primary either, because that may change the hub.
func (c Cluster) Gather() (steps []Step) {
	p := newBalancer(c)
	target := p.hubLayout()
	if !p.canGatherOn(target) || slices.ContainsFunc(target, func(n *node) bool { return !n.accepts() }) ||
		slices.ContainsFunc(target, target.primary().avoids) {
		return nil
	}
	for _, s := range p.shards {
		switch from := s.at.primary(); {
		case s.Pinned || !from.stays() || from.Restarting:
			return nil
		case s.Source == 0 && !s.at.equals(target) && !from.avoids(target.primary()):
			steps = append(steps, p.commit(Gather, change{s, target}))
		}
	}
	return steps
}

// equals reports whether two layouts have the same primary and the same replicas.
func (l layout) equals(other layout) bool {
	return l.primary() == other.primary() && len(l) == len(other) &&
		!slices.ContainsFunc(l, func(n *node) bool { return !other.has(n) })
}

// hubLayout returns the layout that all shards of a dense cluster should have. It is empty if no node stays. It gives
// up a node that is nearly full only if all copies then have room, because a larger hub would outgrow such a replica.
func (p *planner) hubLayout() layout {
	best, roomy := p.densestLayout(func(*node) bool { return true }), p.densestLayout(p.hasRoomForAll)
	if len(best) > 0 && len(roomy) == len(best) && p.allFlaws(roomy) <= p.allFlaws(best) &&
		(roomy.primary().Persistent || !best.primary().Persistent) {
		return roomy
	}
	return best
}

// densestLayout fills as many places as possible with eligible nodes.
func (p *planner) densestLayout(eligible func(*node) bool) (l layout) {
	for range min(p.copies, len(p.byPrimaryLoad)) {
		l = append(l, p.densest(l, func(n *node) bool { return !l.has(n) && eligible(n) })...)
	}
	return l
}

// densest returns the eligible node, if there is one, that should get the next place in l if the cluster is dense. That
// is the place of the primary if l is empty. Among suitable nodes, it prefers the one that has the most slots already.
// Each choice therefore confirms itself, and all shards make the same one.
func (p *planner) densest(l layout, eligible func(*node) bool) (best layout) {
	rank := func(n *node) []int64 {
		var flaws, lacksRoom, served int64
		if len(l) > 0 {
			flaws = int64(l.flawsOf(n))
		} else if served = n.served.slots; !n.Persistent {
			flaws = diskless
		}
		if !p.canHoldAll(n) {
			lacksRoom = 1
		}
		return []int64{flaws, lacksRoom, -served, -n.held.slots, -n.Capacity, int64(n.Number)}
	}
	for _, n := range p.byStoredLoad {
		if eligible(n) && (best == nil || slices.Compare(rank(n), rank(best[0])) < 0) {
			best = layout{n}
		}
	}
	return best
}

// canGatherOn reports whether l has room for all shards.
func (p *planner) canGatherOn(l layout) bool {
	return len(l) > 0 && !slices.ContainsFunc(l, func(n *node) bool { return !p.canHoldAll(n) })
}

// canHoldAll reports whether n has all shards already, or has room for them.
func (p *planner) canHoldAll(n *node) bool {
	return n.held.slots == p.total.slots || p.hasRoomForAll(n)
}

// hasRoomForAll reports whether all shards fit on n with room to spare.
func (p *planner) hasRoomForAll(n *node) bool {
	return !n.DiskFull && !n.Unmeasured &&
		(n.hubCapacity() == 0 || float64(p.total.load) <= balancedFill*float64(n.hubCapacity()))
}

// hubCapacity returns how much data n can hold as the hub or its replica, or 0 if that is unknown.
func (n *node) hubCapacity() int64 { return cmp.Or(n.Limit, n.Capacity/100*memoryPercent) }
