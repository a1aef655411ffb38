package placement

import (
	"cmp"
	"slices"
)

// opsTolerance sets the tolerated difference between two members' command rates, which is 1/opsTolerance of the mean.
const opsTolerance = 4

// Limits on the search for an exchange.
const (
	maxBusyNodes  = 4 // busiest nodes to consider
	maxCandidates = 8 // shards to consider on each node
	maxSwapTries  = 8 // exchanges to check against Balance, for each busy node
)

// BalanceOps returns an exchange of two shards that shifts traffic from a busy member to the least busy member, or nil
// if none helps. minDiff is the difference in commands per second that is always tolerated.
//
// It should be called only when Balance finds no steps. It rejects any exchange after which Balance would find some, or
// that would justify a split, because they would otherwise undo each other's work forever.
func (c Cluster) BalanceOps(minDiff int64) []Step {
	p := newBalancer(c)
	movable := p.movable()
	nodes := slices.DeleteFunc(slices.Clone(p.byPrimaryLoad), func(n *node) bool { return len(movable[n]) == 0 })
	if len(nodes) < 2 {
		return nil
	}
	slices.SortStableFunc(nodes, func(a, b *node) int { return byOps(b, a) })
	idle, slack := nodes[len(nodes)-1], max(minDiff, p.total.opsPerSec/int64(len(nodes))/opsTolerance)
	for _, busy := range nodes[:min(len(nodes), maxBusyNodes)] {
		gap := busy.served.opsPerSec - idle.served.opsPerSec
		if gap <= slack {
			break
		}
		for _, changes := range p.trafficExchanges(movable[busy], movable[idle], gap, max(1, slack/2)) {
			step := Step{changes[0].move(Busy), changes[1].move(Busy)}
			if newBalancer(c.after(step)).isBalanced() {
				return []Step{step}
			}
		}
	}
	return nil
}

func byOps(a, b *node) int { return cmp.Compare(a.served.opsPerSec, b.served.opsPerSec) }

// isBalanced reports whether no step lowers the cost.
func (p *planner) isBalanced() bool {
	movable := p.movable()
	for _, n := range slices.Backward(p.byPrimaryLoad) {
		if p.bestStep(n, movable).cost.isGain() {
			return false
		}
	}
	return true
}

// trafficExchanges returns exchanges that reduce the gap between two nodes' command rates by at least gain, best first.
func (p *planner) trafficExchanges(gives, takes []*shard, gap, gain int64) (exchanges [][]change) {
	byRate := func(a, b *shard) int { return cmp.Compare(a.opsPerSec, b.opsPerSec) }
	slices.SortStableFunc(gives, byRate)
	slices.SortStableFunc(takes, byRate)
	newGap := func(e []change) int64 { return distance(gap, 2*(e[0].opsPerSec-e[1].opsPerSec)) }
	for _, give := range gives[max(0, len(gives)-maxCandidates):] {
		for _, take := range takes[:min(len(takes), maxCandidates)] {
			e := exchange(give, take)
			if newGap(e) <= gap-gain && p.mayExchange(give, take) && p.difference(p.misfit, e...)[imbalance] < 1 {
				exchanges = append(exchanges, e)
			}
		}
	}
	slices.SortStableFunc(exchanges, func(a, b []change) int { return cmp.Compare(newGap(a), newGap(b)) })
	return exchanges[:min(len(exchanges), maxSwapTries)]
}
