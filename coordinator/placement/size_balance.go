package placement

import (
	"cmp"
	"slices"
)

// balanceSizes evens out the nodes' loads by swapping shards, which keeps their shard counts even. It terminates
// because each swap reduces the sum of the squared loads. The loop bound only limits the planning time.
func (p *planner) balanceSizes(minDiff int64) {
	slack := max(minDiff, p.totalLoad()/int64(len(p.nodes))/LoadSlack)
	for range p.shards {
		if !p.swapOnce(slack) {
			return
		}
	}
}

// swapOnce makes one swap, trying the most heavily loaded nodes first. It reports whether it found a useful swap.
func (p *planner) swapOnce(slack int64) bool {
	order := slices.Clone(p.nodes)
	slices.SortFunc(order, func(a, b *node) int {
		return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.Number, b.Number))
	})
	for _, hi := range slices.Backward(order) {
		for _, lo := range order {
			if hi.load-lo.load <= slack {
				break
			}
			if give, take, ok := p.bestSwap(hi, lo, max(1, slack/4)); ok {
				p.move(give, hi, lo, Load)
				if take >= 0 {
					p.move(take, lo, hi, Load)
				}
				return true
			}
		}
	}
	return false
}

// bestSwap finds the exchange that brings the loads of hi and lo closest together. give is the shard that moves from hi
// to lo, and take is the shard that moves back. The swap must narrow the difference between their loads by at least
// 2*gain. If hi has one more shard than lo, it may receive nothing, in which case take is -1.
func (p *planner) bestSwap(hi, lo *node, gain int64) (give, take int, ok bool) {
	takes := p.byLoad(lo)
	oneWay := len(hi.shards) == len(lo.shards)+1
	gap := hi.load - lo.load
	best := gap - 2*gain
	try := func(g, t int, shift int64) {
		if d := distance(gap, 2*shift); d < best || d == best && !ok {
			best, give, take, ok = d, g, t, true
		}
	}
	for _, g := range p.byLoad(hi) {
		load := p.shards[g].Load
		if oneWay {
			try(g, -1, load)
		}
		pos, _ := slices.BinarySearchFunc(takes, load-gap/2, func(t int, want int64) int {
			return cmp.Compare(p.shards[t].Load, want)
		})
		for _, t := range takes[max(0, pos-1):min(len(takes), pos+1)] {
			try(g, t, load-p.shards[t].Load)
		}
	}
	return give, take, ok
}

// byLoad returns n's movable shards, lightest first.
func (p *planner) byLoad(n *node) []int {
	movable := slices.DeleteFunc(slices.Clone(n.shards), func(i int) bool { return p.shards[i].Pinned })
	slices.SortFunc(movable, func(a, b int) int {
		return cmp.Or(cmp.Compare(p.shards[a].Load, p.shards[b].Load), cmp.Compare(a, b))
	})
	return movable
}
