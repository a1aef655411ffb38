package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// maxShardsForHeat is the number of shards from which hot shards no longer split. Shards never merge, so a hot spot
	// that keeps changing could otherwise use up the shards that the cluster needs in order to grow.
	maxShardsForHeat = topology.MaxShards / 2
	// A split for balance must transfer at least 1/minPiece of the average node's share.
	minPiece = 32
)

// Splits returns the splits that are worth making, most urgent first. They are alternatives: after making one, the
// caller must plan again.
//
// No keys are evicted for a split, so it respects all limits.
//
// A split cannot be undone, so there are none unless all members are up. A split for balance also requires that no
// shard is pinned or moving, and that the caller sets balanced because Balance finds no steps.
//
// A dense cluster splits only for size, and in place. All of its shards look hot while scripts lock them together.
func (c Cluster) Splits(balanced bool) (splits []Move) {
	if len(c.Members) == 0 || len(c.Shards) >= topology.MaxShards ||
		slices.ContainsFunc(c.Members, func(m Member) bool { return m.State != topology.Up || m.Restarting }) {
		return nil
	}
	p := newPlanner(c, 1)
	steady := balanced && !c.Dense
	for _, s := range p.shards {
		if s.Pinned || s.Source != 0 {
			steady = false
		} else if split, ok := p.halve(s); ok {
			splits = append(splits, split)
		}
	}
	slices.SortStableFunc(splits, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(c.Shards[b.Shard].Load, c.Shards[a.Shard].Load))
	})
	if steady {
		splits = append(splits, newBalancer(c).splitsForBalance()...)
	}
	return splits
}

// child returns the part of s from the given slot onward, assuming that it has 1/parts of the data and the traffic. The
// child begins in the layout of s, as part of which the nodes already count it, but no node has a copy of it.
func (s *shard) child(at int, parts int64) *shard {
	slots, growthPerSlot := int64(s.FirstSlot-at)+s.slots, (s.weight-s.load)/s.slots
	return &shard{
		Shard: Shard{FirstSlot: at}, index: s.index, at: s.at,
		size: size{slots, s.load / parts, s.load/parts + slots*growthPerSlot, s.opsPerSec / parts},
	}
}

// split returns the move that creates the child of a change.
func (c change) split(reason Reason) Move {
	m := c.move(reason)
	m.SplitAt = c.FirstSlot
	return m
}

// considerTargets considers other primaries for a child. The target needs room even if it holds the parent, because it
// has those slots twice until the split commits.
func (p *planner) considerTargets(best *choice, child *shard) {
	for _, n := range p.primaryCandidates(child, func(n *node) bool {
		return p.hasRoom(n, child.load) && p.mayShift(child, n)
	}) {
		p.consider(best, p.moveTo(child, n))
	}
}

// halve splits s if it is oversized or hot, and some node has room for the new shard. The new half of a hot shard goes
// to the least busy node if that evens out the traffic. Otherwise it stays on the nodes of s, unless a different layout
// has a lower cost.
func (p *planner) halve(s *shard) (_ Move, ok bool) {
	var child *shard
	var reason Reason
	switch {
	case s.Oversized && s.DataMedian != 0:
		child, reason = s.child(s.DataMedian, 2), Oversized
	case s.Hot && !p.dense && s.OpsMedian != 0 && len(p.shards) < maxShardsForHeat:
		child, reason = s.child(s.OpsMedian, 2), Hot
	default:
		return Move{}, false
	}
	from, idle := s.at.primary(), slices.MinFunc(p.byPrimaryLoad, byOps)
	if reason == Hot && p.isBusy(child) && p.hasRoom(idle, child.load) && !from.avoids(idle) &&
		3*(from.served.opsPerSec-idle.served.opsPerSec) >= 4*child.opsPerSec {
		if c := p.moveTo(child, idle); p.flaws(c.to) <= p.flaws(c.at) {
			return c.split(reason), true
		}
	}
	var best choice
	if p.hasRoom(from, child.load) {
		best.changes = []change{{child, s.at}}
	}
	if !p.dense {
		p.considerTargets(&best, child)
	}
	if best.changes == nil || len(best.changes[0].to) < len(s.at) {
		return Move{}, false
	}
	return best.changes[0].split(reason), true
}

// misfit returns by how much n is further from its share than is worth a split to correct: more than the tolerance
// above it, or below half of it. The tolerance is half as large again for data, so that random differences do not split
// shards whose slots are balanced.
func (p *planner) misfit(n *node) cost {
	limit := float64(n.share * (1 + tolerance + tolerance/2*float64(p.total.load)/float64(p.total.weight)))
	served, held := float64(n.served.weight), float64(n.held.weight)/float64(p.copies)
	return cost{imbalance: max(0, served-limit) + max(0, held-limit) + max(0, float64(n.share/2)-max(served, held))}
}

// splitsForBalance returns the splits that lower both the cost and the misfit, best first, and at most one per shard.
func (p *planner) splitsForBalance() (splits []Move) {
	if !slices.ContainsFunc(p.byPrimaryLoad, func(n *node) bool { return p.misfit(n) != cost{} }) {
		return nil
	}
	var gains []choice
	for _, s := range p.shards {
		var best choice
		for _, child := range p.pieces(s) {
			var c choice
			p.considerTargets(&c, child)
			if c.cost.compare(best.cost) < 0 && p.difference(p.misfit, c.changes...)[imbalance] < -1 {
				best = c
			}
		}
		if best.changes != nil {
			gains = append(gains, best)
		}
	}
	slices.SortStableFunc(gains, func(a, b choice) int { return a.cost.compare(b.cost) })
	for _, g := range gains {
		reason := Load
		if p.evensSlots(g.changes) {
			reason = Even
		}
		splits = append(splits, g.changes[0].split(reason))
	}
	return splits
}

// pieces returns the children that s could give up: its upper half, its upper quarter, and so on. The halves have equal
// slots unless most of the shard's weight is data. Such a shard has no pieces if its data cannot be divided.
func (p *planner) pieces(s *shard) (children []*shard) {
	end := s.FirstSlot + int(s.slots)
	slots := int(s.slots / 2)
	if 2*s.load > s.weight {
		slots = end - cmp.Or(s.DataMedian, end)
	}
	for parts := int64(2); slots > 0 && float64(s.weight/parts) > p.meanShare()/minPiece; parts *= 2 {
		children = append(children, s.child(end-slots, parts))
		slots /= 2
	}
	return children
}
