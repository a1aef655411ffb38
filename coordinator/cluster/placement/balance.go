package placement

import (
	"cmp"
	"slices"
)

const (
	// balancedFill is the fraction of its limit up to which balancing gives data to a node. The rest is left for writes
	// and for repairs.
	balancedFill = 0.85
	// nearlyBest is the fraction of the best step's gain that the other steps of the same round must have.
	nearlyBest = 0.75
	// minBusyOps is the command rate below which a shard's traffic is too light to influence where it goes.
	minBusyOps = 1000
)

// Limits on one call of Balance. The caller plans again as the steps finish.
const (
	maxSteps  = 32
	maxTrials = 30_000 // no further round begins after this many changes have been evaluated
)

// Balance returns the next steps that lower the cost, in order. Each assumes that the earlier steps, and the changes in
// progress, have finished; see Startable. It should be called only when Repair finds nothing to do.
func (c Cluster) Balance() (steps []Step) {
	p := newBalancer(c)
	for len(steps) < maxSteps && p.trials < maxTrials {
		round := p.balanceRound(maxSteps - len(steps))
		if len(round) == 0 {
			break
		}
		steps = append(steps, round...)
	}
	return steps
}

// newBalancer returns a planner that treats the changes in progress as finished, so that the plan does not depend on
// how far they have got.
func newBalancer(c Cluster) *planner {
	p := newPlanner(c, balancedFill)
	for _, s := range p.shards {
		s.Holders = s.at.numbers()
	}
	return p
}

// movable returns the shards that balancing may change, by primary.
func (p *planner) movable() map[*node][]*shard {
	shards := map[*node][]*shard{}
	for _, s := range p.shards {
		if !s.Pinned && !slices.ContainsFunc(s.at, func(n *node) bool { return !n.stays() || n.Restarting }) {
			shards[s.at.primary()] = append(shards[s.at.primary()], s)
		}
	}
	return shards
}

// balanceRound finds the best step for each primary. It commits the best of them all, and then at most limit-1 of the
// others, as far as they are still nearly as good.
func (p *planner) balanceRound(limit int) (steps []Step) {
	movable := p.movable()
	var gains []choice
	for _, n := range slices.Backward(p.byPrimaryLoad) {
		if best := p.bestStep(n, movable); best.cost.isGain() {
			gains = append(gains, best)
		}
	}
	slices.SortStableFunc(gains, func(a, b choice) int { return a.cost.compare(b.cost) })
	var primaries []*node
	for _, g := range gains {
		primaries = append(primaries, g.changes[0].at.primary())
	}
	for i, n := range primaries {
		required := cost{}.plus(gains[0].cost, nearlyBest)
		if len(steps) == limit || gains[i].cost.compare(required) > 0 {
			break
		}
		if best := p.bestStep(n, movable); best.cost.compare(required) <= 0 {
			steps = append(steps, p.commit(p.reasonFor(best), best.changes...))
			movable = p.movable()
		}
	}
	return steps
}

// bestStep returns the cheapest step for the shards of one primary.
func (p *planner) bestStep(primary *node, movable map[*node][]*shard) (best choice) {
	shards := movable[primary]
	for _, s := range shards {
		p.considerMoves(&best, s)
		for _, replica := range s.at.replicas() {
			p.considerReplacing(&best, replica, s)
		}
	}
	for _, link := range slices.Clone(primary.links) {
		linked := slices.DeleteFunc(slices.Clone(shards), func(s *shard) bool { return !s.at.has(link.to) })
		if len(linked) > 1 {
			p.considerReplacing(&best, link.to, linked...)
		}
	}
	for _, other := range p.byPrimaryLoad[:min(len(p.byPrimaryLoad), shortlistSize)] {
		p.considerExchange(&best, shards, movable[other])
	}
	return best
}

// considerMoves considers other primaries for s.
func (p *planner) considerMoves(best *choice, s *shard) {
	for _, n := range p.primaryCandidates(s, func(n *node) bool { return p.mayServe(n, s) && p.mayShift(s, n) }) {
		p.consider(best, p.moveTo(s, n))
	}
}

// mayShift reports whether balancing may move s to n. A busy shard must not make n busier than its primary was, because
// that would bring the halves of a hot shard together again.
func (p *planner) mayShift(s *shard, n *node) bool {
	from := s.at.primary()
	return !from.avoids(n) && (!p.isBusy(s) || n.served.opsPerSec+s.opsPerSec <= from.served.opsPerSec)
}

// isBusy reports whether s has more than twice the average traffic per slot.
func (p *planner) isBusy(s *shard) bool {
	return s.opsPerSec >= minBusyOps && s.opsPerSec/s.slots > 2*p.total.opsPerSec/p.total.slots
}

// considerReplacing considers replacing one replica of the shards, which have the same primary, with another node. If
// they are all the shards of a link, the primary can do that without exceeding the spread.
func (p *planner) considerReplacing(best *choice, old *node, shards ...*shard) {
	var load int64
	for _, s := range shards {
		load += s.load
	}
	eligible := func(n *node) bool {
		return p.hasRoom(n, load) && !slices.ContainsFunc(shards, func(s *shard) bool { return s.at.has(n) })
	}
	candidates := layout(p.shortlist(shards[0].at.without(old), eligible))
	for _, link := range shards[0].at.primary().links {
		if eligible(link.to) && !candidates.has(link.to) {
			candidates = append(candidates, link.to)
		}
	}
	changes := make([]change, len(shards))
	for _, n := range candidates {
		for i, s := range shards {
			changes[i] = change{s, s.at.without(old).with(n)}
		}
		p.consider(best, changes...)
	}
}

// considerExchange considers exchanging the layouts of two shards of different primaries. That shifts less weight than
// any single move. It picks the pair that brings the two primaries closest to their shares.
func (p *planner) considerExchange(best *choice, gives, takes []*shard) {
	if len(gives) == 0 || len(takes) == 0 {
		return
	}
	from, to := gives[0].at.primary(), takes[0].at.primary()
	together := float64(from.served.weight + to.served.weight)
	ideal := from.served.weight - int64(together*from.share/(from.share+to.share))
	var give, take *shard
	closest := ideal
	for _, g := range gives {
		for _, t := range takes {
			if d := distance(g.weight-t.weight, ideal); d < closest {
				give, take, closest = g, t, d
			}
		}
	}
	if give != nil && p.mayExchange(give, take) && p.mayShift(give, to) && p.mayShift(take, from) {
		p.consider(best, exchange(give, take)...)
	}
}

func distance(a, b int64) int64 { return max(a-b, b-a) }

func exchange(a, b *shard) []change { return []change{{a, b.at}, {b, a.at}} }

// mayExchange reports whether each of the two shards fits in the other's layout.
func (p *planner) mayExchange(a, b *shard) bool {
	return !slices.ContainsFunc(exchange(a, b), func(c change) bool {
		return !p.mayServe(c.to.primary(), c.shard) || c.at.primary().avoids(c.to.primary()) ||
			slices.ContainsFunc(c.to, func(n *node) bool { return !p.mayHold(n, c.shard) })
	})
}

// reasonFor returns the reason for a step that lowers the cost.
func (p *planner) reasonFor(step choice) Reason {
	switch first := cmp.Or(step.cost[flaws], step.cost[crowding], step.cost[surplus]); {
	case first == 0 && p.evensSlots(step.changes):
		return Even
	case first == 0 || step.cost[flaws] == 0 && step.cost[crowding] < 0:
		return Load
	}
	return Layout
}

// evensSlots reports whether the changes would also reduce the imbalance if only slots counted. Such a step does not
// depend on loads, which fluctuate.
func (p *planner) evensSlots(changes []change) bool {
	weigh := func(s size) size { return size{weight: s.slots * (p.total.weight / p.total.slots)} }
	return p.difference(func(n *node) cost {
		bySlots := node{share: n.share, served: weigh(n.served), held: weigh(n.held)}
		for _, l := range n.links {
			bySlots.links = append(bySlots.links, link{size: weigh(l.size)})
		}
		return cost{imbalance: p.imbalance(&bySlots)}
	}, changes...)[imbalance] < -1
}
