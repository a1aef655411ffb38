package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

const (
	// maxLoad caps a shard's load and command rate, so that sums over all shards cannot overflow.
	maxLoad = 1 << 48
	// expectedGrowth is how much more data each member is expected to serve in the future, spread evenly over the
	// slots. It makes slots decide the placement while there is little data.
	expectedGrowth = 320 << 20
	// growthDivisor limits the expected growth to a fraction of the cluster's capacity, so that data decides the
	// placement before a small cluster is full.
	growthDivisor = 4
)

// size measures a shard, or several together. The weight is the load plus the growth that is expected of the slots.
type size struct{ slots, load, weight, opsPerSec int64 }

// add adds other to s, or subtracts it if sign is -1.
func (s *size) add(other size, sign int64) {
	s.slots += sign * other.slots
	s.load += sign * other.load
	s.weight += sign * other.weight
	s.opsPerSec += sign * other.opsPerSec
}

// node is a member, with the shards that it has in the plan.
type node struct {
	Member
	// share is the weight that the node should serve, in proportion to its capacity. It is 0 unless the node stays.
	share        float64
	served, held size   // the shards of which it is the primary, and those of which it has any copy
	links        []link // to the nodes that stay
	// reserved is the load of every shard that the node holds now or at any point of the plan. It never falls, because
	// an old copy is freed only once its replacement is in sync.
	reserved int64
	// leastFlaws is the number of flaws that the node's shards cannot avoid, or -1 if that is not known yet.
	leastFlaws int
}

// link sums up the shards that a primary replicates to one node.
type link struct {
	to *node
	size
}

// stays reports whether the node keeps its shards.
func (n *node) stays() bool { return n.State == topology.Up || n.Restarting }

// accepts reports whether the node may be given more.
func (n *node) accepts() bool { return n.State == topology.Up && !n.Restarting && !n.DiskFull }

// avoids reports whether n cannot send data to other. A restarting node is expected to be unreachable for a while.
func (n *node) avoids(other *node) bool {
	return other != n && slices.Contains(n.Avoid, other.Number) && !other.Restarting
}

// addToLink adds a shard to the link to a replica, or subtracts it if sign is -1. A link without shards is removed.
func (n *node) addToLink(to *node, s size, sign int64) {
	i := slices.IndexFunc(n.links, func(l link) bool { return l.to == to })
	if i < 0 { // The links are sorted, so that the plan does not depend on which changes have been tried and undone.
		i, _ = slices.BinarySearchFunc(n.links, to, func(l link, to *node) int { return byNumber(l.to, to) })
		n.links = slices.Insert(n.links, i, link{to: to})
	}
	n.links[i].add(s, sign)
	if n.links[i].slots == 0 {
		n.links = slices.Delete(n.links, i, i+1)
	}
}

func byNumber(a, b *node) int { return cmp.Compare(a.Number, b.Number) }

// layout lists the nodes that hold a shard, beginning with its primary. A layout is never changed in place.
type layout []*node

func (l layout) primary() *node   { return l[0] }
func (l layout) replicas() layout { return l[1:] }
func (l layout) has(n *node) bool { return slices.Contains(l, n) }

func (l layout) with(n *node) layout { return append(slices.Clip(l), n) }

func (l layout) without(n *node) layout {
	return slices.DeleteFunc(slices.Clone(l), func(other *node) bool { return other == n })
}

func (l layout) numbers() (set topology.MemberSet) {
	for i, n := range l {
		set[i] = n.Number
	}
	return set
}

// add adds a shard to the sums of the layout's nodes, or subtracts it if sign is -1.
func (l layout) add(s size, sign int64) {
	l.primary().served.add(s, sign)
	for _, n := range l {
		n.held.add(s, sign)
		if n != l.primary() && n.stays() {
			l.primary().addToLink(n, s, sign)
		}
	}
}

// shard is a Shard, with its layout in the plan.
type shard struct {
	Shard
	size
	index int
	at    layout
}

// isOn reports whether n has reserved memory for the shard.
func (s *shard) isOn(n *node) bool { return s.at.has(n) || s.Holders.Contains(n.Number) }

// change gives a shard a new layout.
type change struct {
	*shard
	to layout
}

// planner holds a cluster as it will be after the steps that have been planned so far.
type planner struct {
	shards []*shard
	nodes  map[topology.MemberNumber]*node
	// byPrimaryLoad and byStoredLoad list the nodes that stay, beginning with those that are furthest below their
	// share.
	byPrimaryLoad, byStoredLoad []*node

	total  size // of all shards, counting each once
	copies int  // the replication factor, or the number of nodes that stay if that is lower
	spread int
	dense  bool
	zones  int // the number of zones with a node that stays
	// maxFill is the fraction of its limit up to which a node is given data.
	maxFill   float64
	allowance allowance
	trials    int // how many changes have been evaluated
}

func newPlanner(c Cluster, maxFill float64) *planner {
	p := &planner{nodes: make(map[topology.MemberNumber]*node, len(c.Members)), maxFill: maxFill, dense: c.Dense}
	zones := map[string]bool{}
	for _, m := range c.Members {
		n := &node{Member: m, leastFlaws: -1}
		p.nodes[m.Number] = n
		if n.stays() {
			p.byPrimaryLoad, zones[m.Zone] = append(p.byPrimaryLoad, n), true
		}
	}
	slices.SortFunc(p.byPrimaryLoad, byNumber)
	p.byStoredLoad, p.zones = slices.Clone(p.byPrimaryLoad), len(zones)
	p.copies = max(1, min(c.Factor, len(p.byPrimaryLoad)))
	p.spread = max(p.copies-1, min(c.Spread, len(p.byPrimaryLoad)-1))

	capacities, totalCapacity := p.capacities()
	growth := min(expectedGrowth*float64(len(capacities)), totalCapacity/float64(p.copies)/growthDivisor)
	for i, s := range c.Shards {
		p.addShard(i, s, max(1, int64(growth/topology.SlotCount)))
	}
	for i, n := range p.byPrimaryLoad {
		n.share = float64(p.total.weight) * capacities[i] / totalCapacity
	}
	p.rank()
	return p
}

// capacities returns the capacities of the nodes in byPrimaryLoad. One that is unknown counts as the mean of the
// others.
func (p *planner) capacities() (capacities []float64, total float64) {
	var sum, known float64
	for _, n := range p.byPrimaryLoad {
		if n.Capacity > 0 {
			sum, known = sum+float64(n.Capacity), known+1
		}
	}
	mean := float64(maxLoad)
	if known > 0 {
		mean = sum / known
	}
	for _, n := range p.byPrimaryLoad {
		capacities = append(capacities, cmp.Or(float64(n.Capacity), mean))
	}
	return capacities, mean * float64(len(capacities))
}

func (p *planner) addShard(index int, in Shard, growthPerSlot int64) {
	load := min(max(in.Load, 0), maxLoad)
	s := &shard{Shard: in, index: index}
	s.size = size{in.Slots, load, load + in.Slots*growthPerSlot, min(max(in.OpsPerSec, 0), maxLoad)}
	for _, number := range append([]topology.MemberNumber{in.Primary}, in.Replicas.Without(in.Primary).Members()...) {
		s.at = append(s.at, p.node(number))
	}
	for _, number := range in.Holders.With(in.members().Members()...).Members() {
		p.node(number).reserved += load
	}
	s.at.add(s.size, 1)
	p.total.add(s.size, 1)
	p.shards = append(p.shards, s)
}

// removed is the state of a node that is not a member.
const removed = topology.Down + 1

// node returns the node with the given number, which need not be a member.
func (p *planner) node(number topology.MemberNumber) *node {
	if p.nodes[number] == nil {
		p.nodes[number] = &node{Member: Member{Number: number, State: removed, Forced: true}}
	}
	return p.nodes[number]
}

// rank sorts byPrimaryLoad and byStoredLoad. It counts half of an average shard more for each node, so that a node that
// is too small for any shard does not come first.
func (p *planner) rank() {
	half := p.total.weight / int64(max(1, 2*len(p.shards)))
	compare := func(a, b *node, x, y size) int {
		return cmp.Compare(float64(x.weight+half)*b.share, float64(y.weight+half)*a.share)
	}
	sortAgain(p.byPrimaryLoad, func(a, b *node) int { return compare(a, b, a.served, b.served) })
	sortAgain(p.byStoredLoad, func(a, b *node) int { return compare(a, b, a.held, b.held) })
}

// sortAgain is a stable sort that is fast if few nodes are out of order, as after one step.
func sortAgain(nodes []*node, compare func(a, b *node) int) {
	for i := 1; i < len(nodes); i++ {
		for j := i; j > 0 && compare(nodes[j-1], nodes[j]) > 0; j-- {
			nodes[j-1], nodes[j] = nodes[j], nodes[j-1]
		}
	}
}

// hasRoom reports whether n may be given shards with the given load.
func (p *planner) hasRoom(n *node, load int64) bool {
	return n.accepts() && !n.Unmeasured && (n.Limit == 0 || float64(n.reserved+load) <= p.maxFill*float64(n.Limit))
}

// mayHold reports whether n may have a copy of s in a new layout.
func (p *planner) mayHold(n *node, s *shard) bool {
	return n.stays() && s.isOn(n) || p.hasRoom(n, s.load) || p.mayOverdraw(n, s)
}

// commit makes the changes part of the plan, and returns them as a step.
func (p *planner) commit(reason Reason, changes ...change) (step Step) {
	for _, c := range changes {
		step = append(step, c.move(reason))
		for _, n := range c.to {
			if !c.isOn(n) {
				n.reserved += c.load
			}
		}
		c.at.add(c.size, -1)
		c.to.add(c.size, 1)
		c.at, c.Holders = c.to, c.to.numbers()
	}
	p.rank()
	return step
}

func (c change) move(reason Reason) Move {
	return Move{
		Shard: c.index, From: c.at.primary().Number, To: c.to.primary().Number, Replicas: c.to.replicas().numbers(),
		Reason: reason,
	}
}
