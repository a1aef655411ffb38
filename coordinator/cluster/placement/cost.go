package placement

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// cost says how bad a placement is, or how much a step changes that. An earlier part outweighs all later ones. The
// cost of a placement is the sum of the costs of its layouts and its nodes.
type cost [4]float64

// The parts of a cost.
const (
	flaws     = iota // see planner.flaws
	crowding         // the bytes by which nodes are too close to their limits
	surplus          // the slots that primaries replicate over more links than the spread allows
	imbalance        // see planner.imbalance; for a step, it includes the price
)

func (c cost) compare(other cost) int { return slices.Compare(c[:], other[:]) }

func (c cost) isGain() bool { return c.compare(cost{}) < 0 }

// plus returns c + factor*other.
func (c cost) plus(other cost, factor float64) cost {
	for i := range c {
		c[i] += float64(factor * other[i])
	}
	return c
}

// The flaws of a layout. Each kind outweighs any number of the later ones.
const (
	missingCopy = 1000
	avoided     = 100 // the primary avoids the replica
	diskless    = 10  // the primary has a disk, but the replica has none
	sameZone    = 1   // another copy is in the same zone
)

// flawsOf returns the flaws that n would add to l as a replica.
func (l layout) flawsOf(n *node) (sum int) {
	if l.primary().avoids(n) {
		sum += avoided
	}
	if l.primary().Persistent && !n.Persistent {
		sum += diskless
	}
	if l.hasZone(n.Zone) {
		sum += sameZone
	}
	return sum
}

func (l layout) hasZone(zone string) bool {
	return slices.ContainsFunc(l, func(n *node) bool { return n.Zone == zone })
}

// flaws returns the flaws of l that its primary could avoid. Those that it cannot avoid do not count, because they
// would drive all shards away from that primary.
func (p *planner) flaws(l layout) int {
	primary := l.primary()
	if primary.leastFlaws < 0 {
		ideal := layout{primary}
		for len(ideal) < p.copies {
			ideal = ideal.with(p.shortlist(ideal, (*node).stays)[0])
		}
		primary.leastFlaws = p.allFlaws(ideal)
	}
	return p.allFlaws(l) - primary.leastFlaws
}

func (p *planner) allFlaws(l layout) int {
	sum := missingCopy * max(0, p.copies-len(l))
	for i := 1; i < len(l); i++ {
		sum += l[:i].flawsOf(l[i])
	}
	return sum
}

// crowdedFill is the fraction of its limit from which a node is relieved even if that takes more links. It is above
// balancedFill, so that a load that hovers around it does not send a shard back and forth.
const crowdedFill = 0.9

// nodeCost returns the cost of what n has.
func (p *planner) nodeCost(n *node) (c cost) {
	if !n.stays() {
		return c
	}
	if n.Limit > 0 {
		c[crowding] = float64(max(0, n.held.load-int64(crowdedFill*float64(n.Limit))))
	}
	c[surplus], c[imbalance] = float64(p.surplus(n)), p.imbalance(n)
	return c
}

// surplus returns the slots on n's narrowest links, which it must give up to stay within the spread.
func (p *planner) surplus(n *node) (sum int64) {
	if len(n.links) <= p.spread {
		return 0
	}
	slots := make([]int64, 0, 4*topology.MaxReplicationFactor)
	for _, l := range n.links {
		slots = append(slots, l.slots)
	}
	slices.Sort(slots)
	for _, s := range slots[:len(slots)-p.spread] {
		sum += s
	}
	return sum
}

// Factors for the squares that make up the imbalance. They trade the goals against each other; see targets_test.go.
const (
	linkFactor = 12 // for what a link carries beyond an even part of the replicas
	// These apply to what a node serves or holds beyond half of the tolerance.
	servedExcessFactor = 10
	heldExcessFactor   = 50
)

// manyReplicas is the multiple of its share beyond which a node's replicas count only as what it holds. A node that
// must have that many, because it is alone in its zone, would otherwise become the primary of their shards.
const manyReplicas = 1.5

// tolerance is the fraction by which a node may exceed its share. Loads change constantly, and copying a shard costs
// more than a small difference does.
const tolerance = 0.1

// imbalance returns a sum of squares of weights, divided by n's share. Over all nodes, that is least if each serves,
// holds and replicates exactly its share, and spreads its own replicas evenly over as many links as it may have.
func (p *planner) imbalance(n *node) float64 {
	served, held := float64(n.served.weight), float64(n.held.weight)/float64(p.copies)
	limit := float64(n.share * (1 + tolerance/2))
	sum := square(served) + float64(servedExcessFactor*square(max(0, served-limit))) +
		square(held) + float64(heldExcessFactor*square(max(0, held-limit)))
	if p.copies > 1 {
		replicas := float64(p.copies - 1)
		sum += square(max(0, float64(manyReplicas*n.share)-float64(n.held.weight-n.served.weight)/replicas))
		for _, l := range n.links {
			sum += float64(linkFactor * square(max(0, float64(l.weight)-served*replicas/float64(p.spread))))
		}
	}
	return sum / n.share
}

func square(x float64) float64 { return float64(x * x) }

// The effort of a change, in copies of its shard.
const (
	baseEffort  = 0.25 // any change, including a switchover
	staleEffort = 0.5  // bringing a stale copy up to date
)

// noisePrice is the least price for each byte of a shard. It is about what a fluctuation of the loads by one percent
// can make a step seem to gain, so that even a switchover is not undone because of noise.
const noisePrice = 0.25

// price returns by how much a change must reduce the imbalance to be worth its effort. Between equal nodes, a move that
// copies everything pays off if their difference exceeds the shard by about a third of it, and by about the tolerance
// as far as the shard's weight is data.
func (p *planner) price(c change) float64 {
	effort, switches := baseEffort, c.Holders.Contains(c.to.primary().Number)
	for _, n := range c.to {
		switch {
		case switches && c.Holders.Contains(n.Number):
		case switches && c.Stale.Contains(n.Number):
			effort += staleEffort
		default:
			effort++
		}
	}
	fullMove := 4 * max(square(float64(c.weight))/3/p.meanShare(), tolerance*float64(c.load))
	return max(fullMove*effort/(baseEffort+float64(p.copies)), noisePrice*float64(c.load))
}

func (p *planner) meanShare() float64 { return float64(p.total.weight) / float64(len(p.byPrimaryLoad)) }

// evaluate returns by how much the changes would raise the cost, including their price.
func (p *planner) evaluate(changes ...change) cost {
	sum := p.difference(p.nodeCost, changes...)
	for _, c := range changes {
		sum[flaws] += float64(p.flaws(c.to) - p.flaws(c.at))
		sum[imbalance] += p.price(c)
	}
	return sum
}

// difference returns by how much the changes would raise the sum of a measure over all nodes.
func (p *planner) difference(measure func(*node) cost, changes ...change) (sum cost) {
	p.trials += len(changes)
	affected := make(layout, 0, 2*topology.MaxReplicationFactor)
	for _, c := range changes {
		for _, l := range [...]layout{c.at, c.to} {
			for _, n := range l {
				if !affected.has(n) {
					affected, sum = append(affected, n), sum.plus(measure(n), -1)
				}
			}
		}
	}
	for _, c := range changes {
		c.at.add(c.size, -1)
		c.to.add(c.size, 1)
	}
	for _, n := range affected {
		sum = sum.plus(measure(n), 1)
	}
	for _, c := range changes {
		c.to.add(c.size, -1)
		c.at.add(c.size, 1)
	}
	return sum
}
