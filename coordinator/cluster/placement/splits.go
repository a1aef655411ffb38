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
	// A split for balance must transfer at least 1/minPiece of a node's share.
	minPiece = 32
)

// PlanSplits returns the splits that are worth making, most urgent first. They are alternatives: after making one, the
// caller must plan again. minDiff is as in Plan.
//
// A split cannot be undone, so there are none unless all members are up. A split for balance also requires that no
// shard is pinned and that Plan finds no moves.
func PlanSplits(shards []Shard, members []Member, minDiff int64) []Move {
	p := newPlanner(shards, members, minDiff)
	if len(p.nodes) == 0 || len(p.nodes) < len(members) || len(shards) >= topology.MaxShards {
		return nil
	}
	for _, n := range p.nodes {
		for _, i := range n.movable {
			p.splitIfExcessive(i, n)
		}
	}
	slices.SortFunc(p.moves, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(shards[b.Shard].Load, shards[a.Shard].Load),
			cmp.Compare(a.Shard, b.Shard))
	})
	pinned := slices.ContainsFunc(shards, func(s Shard) bool { return s.Pinned })
	if !pinned && len(Plan(shards, members, minDiff)) == 0 && !p.splitForSlots() {
		p.splitForData()
	}
	return p.moves
}

func (p *planner) split(shard, at int, from, to *node, reason Reason) {
	p.moves = append(p.moves, Move{Shard: shard, From: from.Number, To: to.Number, Reason: reason, SplitAt: at})
}

// splitIfExcessive plans to halve shard i if it is oversized or hot. The child stays on the same node, unless moving it
// improves the balance and it would not be moved back.
func (p *planner) splitIfExcessive(i int, from *node) {
	switch s := p.shards[i]; {
	case s.Oversized && s.DataMedian != 0:
		to := slices.MinFunc(p.nodes, byLoad)
		if !narrows(from.load-to.load, s.Load/2) || p.wouldReturn(s, s.DataMedian, from, to) {
			to = from
		}
		p.split(i, s.DataMedian, from, to, Oversized)
	case s.Hot && s.OpsMedian != 0 && len(p.shards) < maxShardsForHeat:
		to := slices.MinFunc(p.nodes, byOps)
		if !narrows(from.opsPerSec-to.opsPerSec, s.OpsPerSec/2) || p.wouldReturn(s, s.OpsMedian, from, to) {
			to = from
		}
		p.split(i, s.OpsMedian, from, to, Hot)
	}
}

// wouldReturn reports whether evening out the slots could move the child of s back to from, if s were halved at the
// given slot and to received the child.
func (p *planner) wouldReturn(s Shard, at int, from, to *node) bool {
	child := Shard{Slots: s.Slots - int64(at-s.FirstSlot), Load: s.Load / 2, OpsPerSec: s.OpsPerSec / 2}
	source, target := *from, *to
	source.weight.add(child, -1)
	target.weight.add(child, 1)
	return p.evensSlots(child, &target, &source)
}

// slotLimit returns the number of slots above which a node justifies a split.
func (p *planner) slotLimit() int64 { return p.mean.slots + max(1, p.mean.slots/tolerance) }

// splitForSlots plans to give part of a shard of the node with the most slots to the node with the fewest, and reports
// whether it did. The first must be above the slot limit, or the second must have less than half of its share.
func (p *planner) splitForSlots() bool {
	from, to := slices.MaxFunc(p.nodes, bySlots), slices.MinFunc(p.nodes, bySlots)
	if from.slots <= p.slotLimit() && to.slots >= p.mean.slots/2 || to.load > from.load+p.minDiff/2 {
		return false
	}
	narrowestFirst := slices.SortedStableFunc(slices.Values(from.movable), func(a, b int) int {
		return cmp.Compare(p.shards[a].Slots, p.shards[b].Slots)
	})
	for _, i := range narrowestFirst {
		s := p.shards[i]
		for parts := int64(2); s.Slots/parts > p.mean.slots/minPiece; parts *= 2 {
			child := Shard{Slots: s.Slots / parts, Load: s.Load / parts, OpsPerSec: s.OpsPerSec / parts}
			if p.evensSlots(child, from, to) {
				p.split(i, s.FirstSlot+int(s.Slots-child.Slots), from, to, Even)
				return true
			}
		}
	}
	return false
}

// splitForData plans to give half of a shard of a node with too much data to the node with the least. It tolerates half
// as much excess again as a move does, so that random differences do not split shards whose slots are balanced.
func (p *planner) splitForData() {
	slices.SortFunc(p.nodes, byLoad)
	to, limit := p.nodes[0], p.loadLimit()+(p.loadLimit()-p.mean.load)/2
	for _, from := range slices.Backward(p.nodes) {
		if from.load <= limit || from.load-to.load <= p.loadSlack() {
			return
		}
		for _, i := range p.lightestFirst(from) {
			if s := p.shards[i]; s.DataMedian != 0 && s.Load > p.loadSlack()/2 && narrows(from.load-to.load, s.Load/2) {
				p.split(i, s.DataMedian, from, to, Load)
				return
			}
		}
	}
}
