package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// weight is the sum of the slots, loads and command rates of some shards.
type weight struct{ slots, load, opsPerSec int64 }

// add adds s to w, or subtracts it if sign is -1.
func (w *weight) add(s Shard, sign int64) {
	w.slots += sign * s.Slots
	w.load += sign * s.Load
	w.opsPerSec += sign * s.OpsPerSec
}

// node is a member that can receive shards.
type node struct {
	Member
	weight
	zone    *zone
	movable []int // the shards that are not pinned and have not moved in this plan, in ascending order
	// Within one plan, a node either gives or receives shards, except in a swap. A move is therefore still an
	// improvement if earlier moves of the plan are skipped.
	gave, received bool
}

// zone sums up the members of a zone that are up.
type zone struct{ members, slots int64 }

// add adds the weight of s to n and its zone, or subtracts it if sign is -1.
func (n *node) add(s Shard, sign int64) {
	n.weight.add(s, sign)
	n.zone.slots += sign * s.Slots
}

// bySlots orders nodes by their slots, then by their zones' slots per member, and then by load.
func bySlots(a, b *node) int {
	return cmp.Or(cmp.Compare(a.slots, b.slots),
		cmp.Compare(a.zone.slots*b.zone.members, b.zone.slots*a.zone.members), byLoad(a, b))
}

func persistentFirst(a, b *node) int {
	switch {
	case a.Persistent == b.Persistent:
		return 0
	case a.Persistent:
		return -1
	}
	return 1
}

func byLoad(a, b *node) int {
	return cmp.Or(cmp.Compare(a.load, b.load), cmp.Compare(a.Number, b.Number))
}

func byOps(a, b *node) int { return cmp.Or(cmp.Compare(a.opsPerSec, b.opsPerSec), bySlots(a, b)) }

// planner holds a cluster as it will be after the moves that have been planned so far.
type planner struct {
	shards     []Shard
	nodes      []*node
	unassigned []Move // the shards that need a new primary, largest first, so that smaller ones can fill the gaps
	mean       weight // per node, including the unassigned shards
	minDiff    int64  // see Plan
	moves      []Move
	// persistent holds the members that have a disk, in any state.
	persistent map[topology.MemberNumber]bool
}

func newPlanner(shards []Shard, members []Member, minDiff int64) *planner {
	p := &planner{shards: slices.Clone(shards), minDiff: minDiff, persistent: map[topology.MemberNumber]bool{}}
	nodes, states := p.addNodes(members), map[topology.MemberNumber]topology.State{}
	for _, m := range members {
		if states[m.Number] = m.State; m.Persistent {
			p.persistent[m.Number] = true
		}
	}
	var total weight
	for i := range p.shards {
		s := &p.shards[i]
		s.Load, s.OpsPerSec = min(max(s.Load, 0), maxLoad), min(max(s.OpsPerSec, 0), maxLoad)
		switch state, known := states[s.Primary]; {
		case !known:
			p.unassigned = append(p.unassigned, Move{Shard: i, From: s.Primary, Reason: Orphan})
		case state == topology.Up:
			n := nodes[s.Primary]
			n.add(*s, 1)
			if !s.Pinned {
				n.movable = append(n.movable, i)
			}
		case state == topology.Down || s.Pinned:
			continue
		default:
			p.unassigned = append(p.unassigned, Move{Shard: i, From: s.Primary, Reason: Evacuate})
		}
		total.add(*s, 1)
	}
	slices.SortStableFunc(p.unassigned, func(a, b Move) int {
		x, y := p.shards[a.Shard], p.shards[b.Shard]
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(y.Load, x.Load), cmp.Compare(y.Slots, x.Slots))
	})
	n := int64(max(1, len(p.nodes)))
	p.mean = weight{total.slots / n, total.load / n, total.opsPerSec / n}
	return p
}

// addNodes creates a node for each member that is up, and returns the nodes by number.
func (p *planner) addNodes(members []Member) map[topology.MemberNumber]*node {
	nodes, zones := map[topology.MemberNumber]*node{}, map[string]*zone{}
	for _, m := range members {
		if m.State != topology.Up {
			continue
		}
		if zones[m.Zone] == nil {
			zones[m.Zone] = &zone{}
		}
		zones[m.Zone].members++
		nodes[m.Number] = &node{Member: m, zone: zones[m.Zone]}
		p.nodes = append(p.nodes, nodes[m.Number])
	}
	return nodes
}

// loadLimit returns the load above which a node has too much data. It does not depend on where the shards are.
func (p *planner) loadLimit() int64 { return p.mean.load + max(p.minDiff/2, p.mean.load/tolerance) }

// overflow returns by how much s would take n beyond the load limit. It is 0 for an empty shard.
func (p *planner) overflow(s Shard, n *node) int64 {
	if s.Load == 0 {
		return 0
	}
	return max(0, n.load+s.Load-p.loadLimit())
}

// place assigns an unassigned shard to the node with the fewest slots, among those that have the most room for it. It
// prefers nodes with a disk. A shard that is on a disk waits for such a node, unless no other member has one.
func (p *planner) place(m Move) {
	s, candidates := p.shards[m.Shard], p.nodes
	if p.persistent[m.From] && len(p.persistent) > 1 {
		candidates = slices.DeleteFunc(slices.Clone(candidates), func(n *node) bool { return !n.Persistent })
	}
	if len(candidates) == 0 {
		return
	}
	to := slices.MinFunc(candidates, func(a, b *node) int {
		return cmp.Or(cmp.Compare(p.overflow(s, a), p.overflow(s, b)), persistentFirst(a, b), bySlots(a, b))
	})
	to.add(s, 1)
	m.To, to.received = to.Number, true
	p.moves = append(p.moves, m)
}

func (p *planner) move(shard int, from, to *node, reason Reason) {
	from.movable = slices.DeleteFunc(from.movable, func(i int) bool { return i == shard })
	from.add(p.shards[shard], -1)
	to.add(p.shards[shard], 1)
	from.gave, to.received = true, true
	p.moves = append(p.moves, Move{Shard: shard, From: from.Number, To: to.Number, Reason: reason})
}

// lightestFirst returns n's movable shards in order of load.
func (p *planner) lightestFirst(n *node) []int {
	return slices.SortedStableFunc(slices.Values(n.movable), func(a, b int) int {
		return cmp.Compare(p.shards[a].Load, p.shards[b].Load)
	})
}

func distance(a, b int64) int64 { return max(a-b, b-a) }
