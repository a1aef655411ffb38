package placement

import (
	"cmp"
	"slices"
)

// balanceSizes relieves each node that is above the load limit with at most one move or swap, heaviest node first. No
// node takes part twice, so the moves and swaps are independent of each other.
func (p *planner) balanceSizes() {
	slices.SortFunc(p.nodes, byLoad)
	for _, hi := range slices.Backward(p.nodes) {
		if hi.load > p.loadLimit() && !hi.received {
			p.relieve(hi)
		}
	}
}

// loadSlack returns the difference between two nodes' loads that is tolerated.
func (p *planner) loadSlack() int64 { return max(p.minDiff, p.mean.load/tolerance) }

// relieve shifts data from hi to the first node with which there is a useful move or swap.
func (p *planner) relieve(hi *node) {
	for _, lo := range p.nodes {
		if lo.gave || lo.received || hi.load-lo.load <= p.loadSlack() {
			continue
		}
		if give, take, ok := p.bestSwap(hi, lo, max(1, p.loadSlack()/4)); ok {
			p.move(give, hi, lo, Load)
			if take >= 0 {
				p.move(take, lo, hi, Load)
			}
			return
		}
	}
}

// bestSwap finds the exchange that brings the loads of hi and lo closest together. give is the shard that moves from hi
// to lo, and take is the shard that moves back. The swap must narrow the difference between their loads by at least
// 2*gain. take is -1 if hi receives nothing.
func (p *planner) bestSwap(hi, lo *node, gain int64) (give, take int, ok bool) {
	takes := p.lightestFirst(lo)
	gap := hi.load - lo.load
	best := gap - 2*gain
	try := func(g, t int, shift int64) {
		if d := distance(gap, 2*shift); d < best || d == best && !ok {
			best, give, take, ok = d, g, t, true
		}
	}
	for _, g := range p.lightestFirst(hi) {
		load := p.shards[g].Load
		try(g, -1, load)
		pos, _ := slices.BinarySearchFunc(takes, load-gap/2, func(t int, want int64) int {
			return cmp.Compare(p.shards[t].Load, want)
		})
		for _, t := range takes[max(0, pos-1):min(len(takes), pos+1)] {
			try(g, t, load-p.shards[t].Load)
		}
	}
	return give, take, ok
}
