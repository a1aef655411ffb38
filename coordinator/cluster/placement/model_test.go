package placement

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

const mb = 1 << 20

// model is a cluster whose slots have fixed loads. It carries out plans at once.
type model struct {
	Cluster
	t      rapid.TB
	below  []int64 // the total load of the slots below each slot
	copied int64   // the slots that have been copied to a member so far
}

// newModel returns a cluster whose first member has all shards, without replicas.
func newModel(t rapid.TB, shards, factor int, members ...Member) *model {
	m := &model{t: t, Cluster: Cluster{Members: members, Factor: factor}, below: make([]int64, topology.SlotCount+1)}
	for i := range shards {
		first, end := i*topology.SlotCount/shards, (i+1)*topology.SlotCount/shards
		m.Shards = append(m.Shards, Shard{Primary: 1, Holders: set(1), FirstSlot: first, Slots: int64(end - first)})
	}
	return m
}

func set(members ...topology.MemberNumber) topology.MemberSet {
	return topology.NewMemberSet(members...)
}

// inZones returns n equal members, which take turns in the zones.
func inZones(n int, zones ...string) (members []Member) {
	for i := range n {
		members = append(members, Member{Number: topology.MemberNumber(i + 1)})
		if len(zones) > 0 {
			members[i].Zone = zones[i%len(zones)]
		}
	}
	return members
}

// limited returns members with the given limits in MiB.
func limited(limits ...int64) []Member {
	members := inZones(len(limits))
	for i, limit := range limits {
		members[i].Capacity, members[i].Limit = limit*mb, limit*mb
	}
	return members
}

// fill sets the load of every slot.
func (m *model) fill(load func(slot int) int64) *model {
	for slot := range topology.SlotCount {
		m.below[slot+1] = m.below[slot] + load(slot)
	}
	for i := range m.Shards {
		m.measure(&m.Shards[i])
	}
	return m
}

// store spreads the given amount of data evenly over the slots.
func (m *model) store(bytes int64) *model {
	return m.fill(func(int) int64 { return bytes / topology.SlotCount })
}

func (m *model) measure(s *Shard) {
	first, end := s.FirstSlot, s.FirstSlot+int(s.Slots)
	if first >= end {
		m.t.Fatalf("a split has produced the range from %d to %d", first, end)
	}
	s.Load, s.DataMedian = m.below[end]-m.below[first], 0
	if at, _ := slices.BinarySearch(m.below, m.below[first]+s.Load/2); first < at && at < end {
		s.DataMedian = at
	}
}

// run carries out the steps, and reports whether there were any.
func (m *model) run(steps []Step) bool {
	for _, step := range steps {
		for _, move := range step {
			s := m.Shards[move.Shard]
			for _, n := range move.Replicas.With(move.To).Members() {
				if !s.Holders.Contains(n) || !s.Holders.Contains(move.To) {
					m.copied += s.Slots
				}
			}
		}
		m.Cluster = m.after(step)
	}
	return len(steps) > 0
}

func (m *model) split(move Move) {
	parent := &m.Shards[move.Shard]
	child := Shard{Primary: move.To, Replicas: move.Replicas, FirstSlot: move.SplitAt}
	child.Slots, child.Holders = int64(parent.FirstSlot-move.SplitAt)+parent.Slots, child.members()
	parent.Slots -= child.Slots
	m.measure(parent)
	m.measure(&child)
	m.Shards, m.copied = append(m.Shards, child), m.copied+child.Slots*int64(child.Holders.Len())
}

// maxRounds is far more plans than any cluster in these tests needs.
const maxRounds = 2000

// balance repairs and balances until nothing is planned.
func (m *model) balance() *model {
	for round := 0; m.run(m.Repair()) || m.run(m.Balance()); round++ {
		if round == maxRounds {
			m.t.Fatalf("the shards keep moving: %v", m.Balance())
		}
	}
	return m
}

// settle balances and splits until nothing is planned.
func (m *model) settle() *model {
	for splits := m.balance().Splits(true); len(splits) > 0; splits = m.balance().Splits(true) {
		m.split(splits[0])
	}
	return m
}

// extremes returns the least and the most that a member has of some measure, as multiples of its share.
func (m *model) extremes(measure func(*node) size) (least, most float64) {
	p := newPlanner(m.Cluster, 1)
	var total int64
	for _, n := range p.byPrimaryLoad {
		total += measure(n).slots
	}
	var fills []float64
	for _, n := range p.byPrimaryLoad {
		fills = append(fills, float64(measure(n).slots)/float64(total)*float64(p.total.weight)/n.share)
	}
	return slices.Min(fills), slices.Max(fills)
}

func served(n *node) size { return n.served }
func held(n *node) size   { return n.held }

// links returns the number of links of each primary.
func (m *model) links() (counts []int) {
	for _, n := range newPlanner(m.Cluster, 1).byPrimaryLoad {
		counts = append(counts, len(n.links))
	}
	return counts
}

// describe returns the layouts of all shards.
func (m *model) describe() (text string) {
	for _, s := range m.Shards {
		text += fmt.Sprint(s.members().Members())
	}
	return text
}
