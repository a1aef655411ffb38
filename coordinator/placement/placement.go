package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// LoadSlack sets the tolerated imbalance: two members' loads may differ by 1/LoadSlack of the mean before shards are
// moved. Load changes constantly, and a move costs more than a small difference does.
const LoadSlack = 4

// maxLoad caps a shard's load and command rate, so that sums over all shards cannot overflow.
const maxLoad = 1 << 48

// Member describes a cluster member to Plan.
type Member struct {
	Number topology.MemberNumber
	Zone   string
	State  topology.State
}

// Shard describes a shard to Plan. For a moving shard, Primary should be the move's target.
type Shard struct {
	Primary topology.MemberNumber // the shard is unassigned if no member has this number
	// Load is the shard's size in any unit, or 0 if it is unknown.
	Load int64
	// OpsPerSec is the shard's command rate.
	OpsPerSec int64
	// Pinned prevents the shard from being moved, for example because it is already moving.
	Pinned bool
}

// Reason is why a shard is moved.
type Reason uint8

// Reasons for a move, most urgent first.
const (
	Orphan   Reason = iota // the shard has no primary
	Evacuate               // its primary is leaving
	Even                   // its primary has too many shards
	Load                   // its primary has too much data
	Busy                   // its primary handles too many commands
)

var reasonNames = [...]string{"orphan", "evacuate", "shard_count", "data_size", "command_load"}

// String returns the reason's machine-readable name, or "" for a reason that this version does not know.
func (r Reason) String() string {
	if int(r) >= len(reasonNames) {
		return ""
	}
	return reasonNames[r]
}

// Move transfers a shard from one member to another.
type Move struct {
	Shard    int
	From, To topology.MemberNumber
	Reason   Reason
}

// node is a member that can receive shards.
type node struct {
	Member
	zone      *zone
	shards    []int
	load      int64
	opsPerSec int64 // used only by PlanOpsBalance
	quota     int
}

// zone counts the members of a zone that are up, and the extra shards that setQuotas has given them.
type zone struct{ members, extras int }

func (n *node) deficit() int { return n.quota - len(n.shards) }

type planner struct {
	shards []Shard
	nodes  []*node // sorted by number
	moves  []Move
	moved  map[int]int // maps a shard to its index in moves
}

// Plan returns the moves to make, most urgent first. Two consecutive Load moves may form a swap. There are no moves if
// no member is up. minDiff is the difference between two members' loads that is always tolerated, in the same unit as
// Shard.Load.
func Plan(shards []Shard, members []Member, minDiff int64) []Move {
	p := newPlanner(shards, members)
	if len(p.nodes) == 0 {
		return nil
	}
	unassigned := p.assignCurrent(members)
	p.setQuotas(len(unassigned))
	for _, m := range unassigned {
		p.place(m)
	}
	p.balanceCounts()
	p.balanceSizes(minDiff)
	p.moves = slices.DeleteFunc(p.moves, func(m Move) bool { return m.From == m.To })
	slices.SortStableFunc(p.moves, func(a, b Move) int { return cmp.Compare(a.Reason, b.Reason) })
	return p.moves
}

func newPlanner(shards []Shard, members []Member) *planner {
	p := &planner{shards: slices.Clone(shards), moved: map[int]int{}}
	for i := range p.shards {
		s := &p.shards[i]
		s.Load, s.OpsPerSec = min(max(s.Load, 0), maxLoad), min(max(s.OpsPerSec, 0), maxLoad)
	}
	p.addNodes(members)
	return p
}

// addNodes creates a node for each member that is up.
func (p *planner) addNodes(members []Member) {
	zones := map[string]*zone{}
	for _, m := range members {
		if m.State != topology.Up {
			continue
		}
		z := zones[m.Zone]
		if z == nil {
			z = &zone{}
			zones[m.Zone] = z
		}
		z.members++
		p.nodes = append(p.nodes, &node{Member: m, zone: z})
	}
	slices.SortFunc(p.nodes, func(a, b *node) int { return cmp.Compare(a.Number, b.Number) })
}

// assignCurrent gives each node the shards that it already has. It returns the shards that need a new primary, heaviest
// first, so that the lighter shards can fill the gaps.
func (p *planner) assignCurrent(members []Member) (unassigned []Move) {
	states := map[topology.MemberNumber]topology.State{}
	for _, m := range members {
		states[m.Number] = m.State
	}
	for i, s := range p.shards {
		state, known := states[s.Primary]
		switch {
		case known && state == topology.Up:
			p.node(s.Primary).add(i, s.Load)
		case known && (state == topology.Down || s.Pinned):
		case known:
			unassigned = append(unassigned, Move{Shard: i, From: s.Primary, Reason: Evacuate})
		default:
			unassigned = append(unassigned, Move{Shard: i, From: s.Primary, Reason: Orphan})
		}
	}
	slices.SortFunc(unassigned, func(a, b Move) int {
		return cmp.Or(cmp.Compare(a.Reason, b.Reason), cmp.Compare(p.shards[b.Shard].Load, p.shards[a.Shard].Load),
			cmp.Compare(a.Shard, b.Shard))
	})
	return unassigned
}

func (p *planner) node(n topology.MemberNumber) *node {
	i, _ := slices.BinarySearchFunc(p.nodes, n, func(a *node, n topology.MemberNumber) int {
		return cmp.Compare(a.Number, n)
	})
	return p.nodes[i]
}

func (n *node) add(shard int, load int64) {
	n.shards = append(n.shards, shard)
	n.load += load
}

func (n *node) drop(shard int, load int64) {
	i := slices.Index(n.shards, shard)
	n.shards = slices.Delete(n.shards, i, i+1)
	n.load -= load
}

// setQuotas sets the number of shards that each node should have. If the shards do not divide evenly, some nodes get
// one extra. Extra shards go first to nodes that already have them, which avoids moves, and then to the zone with the
// fewest extras for its size.
func (p *planner) setQuotas(unassigned int) {
	total := unassigned
	for _, n := range p.nodes {
		total += len(n.shards)
	}
	baseQuota, extras := total/len(p.nodes), total%len(p.nodes)
	for _, n := range p.nodes {
		n.quota = baseQuota
	}
	for range extras {
		var best *node
		for _, n := range p.nodes {
			if n.quota == baseQuota && (best == nil || n.precedes(best, baseQuota)) {
				best = n
			}
		}
		best.quota++
		best.zone.extras++
	}
}

// precedes reports whether n should receive an extra shard, beyond baseQuota, before other does.
func (n *node) precedes(other *node, baseQuota int) bool {
	if a, b := len(n.shards) > baseQuota, len(other.shards) > baseQuota; a != b {
		return a
	}
	if a, b := (n.zone.extras+1)*other.zone.members, (other.zone.extras+1)*n.zone.members; a != b {
		return a < b
	}
	if len(n.shards) != len(other.shards) {
		return len(n.shards) > len(other.shards)
	}
	return n.load < other.load
}

// place assigns an unassigned shard to the least loaded node that is below its quota.
func (p *planner) place(m Move) {
	var best *node
	for _, n := range p.nodes {
		if n.deficit() > 0 &&
			(best == nil || n.load < best.load || n.load == best.load && n.deficit() > best.deficit()) {
			best = n
		}
	}
	m.To = best.Number
	p.record(m)
	best.add(m.Shard, p.shards[m.Shard].Load)
}

// record adds a move, or redirects an earlier move of the same shard.
func (p *planner) record(m Move) {
	if i, ok := p.moved[m.Shard]; ok {
		p.moves[i].To = m.To
		return
	}
	p.moved[m.Shard] = len(p.moves)
	p.moves = append(p.moves, m)
}

func (p *planner) move(shard int, from, to *node, reason Reason) {
	load := p.shards[shard].Load
	from.drop(shard, load)
	to.add(shard, load)
	p.record(Move{Shard: shard, From: from.Number, To: to.Number, Reason: reason})
}

// balanceCounts moves shards from nodes above their quota to nodes below it. It chooses the shards that bring each
// recipient closest to the mean load.
func (p *planner) balanceCounts() {
	mean := p.totalLoad() / int64(len(p.nodes))
	for {
		var from, to *node
		for _, n := range p.nodes {
			if n.deficit() < 0 && p.hasMovableShard(n) && (from == nil || n.moreImbalanced(from, -1)) {
				from = n
			}
			if n.deficit() > 0 && (to == nil || n.moreImbalanced(to, 1)) {
				to = n
			}
		}
		if from == nil || to == nil {
			return
		}
		p.move(p.nearestShard(from, (mean-to.load)/int64(to.deficit())), from, to, Even)
	}
}

// moreImbalanced reports whether n has a larger deficit than other, or a larger surplus if sign is -1. Load breaks
// ties.
func (n *node) moreImbalanced(other *node, sign int) bool {
	if a, b := sign*n.deficit(), sign*other.deficit(); a != b {
		return a > b
	}
	return int64(sign)*n.load < int64(sign)*other.load
}

func (p *planner) totalLoad() (load int64) {
	for _, n := range p.nodes {
		load += n.load
	}
	return load
}

// hasMovableShard reports whether n has a shard that is not pinned.
func (p *planner) hasMovableShard(n *node) bool {
	return slices.ContainsFunc(n.shards, func(i int) bool { return !p.shards[i].Pinned })
}

// nearestShard returns n's movable shard whose load is closest to load. The lowest shard number wins ties.
func (p *planner) nearestShard(n *node, load int64) int {
	best := -1
	for _, i := range n.shards {
		if p.shards[i].Pinned {
			continue
		}
		if best < 0 {
			best = i
			continue
		}
		a, b := distance(p.shards[i].Load, load), distance(p.shards[best].Load, load)
		if a < b || a == b && i < best {
			best = i
		}
	}
	return best
}

func distance(a, b int64) int64 { return max(a-b, b-a) }
