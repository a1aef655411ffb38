package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

// model is a cluster whose slots have fixed loads. It carries out plans at once.
type model struct {
	t       rapid.TB
	shards  []Shard
	members []Member
	below   []int64 // the total load of the slots below each slot
	moved   int64   // slots transferred so far
}

const modelMinDiff = 1000

func newModel(t rapid.TB, shards int, load func(slot int) int64) *model {
	m := &model{t: t, members: upMembers(""), below: []int64{0}}
	for slot := range topology.SlotCount {
		m.below = append(m.below, m.below[slot]+load(slot))
	}
	for i := range shards {
		m.shards = append(m.shards, m.shard(1, i*topology.SlotCount/shards, (i+1)*topology.SlotCount/shards))
	}
	return m
}

func (m *model) shard(primary topology.MemberNumber, first, end int) Shard {
	if first >= end {
		m.t.Fatalf("a split has produced the range from %d to %d", first, end)
	}
	s := Shard{Primary: primary, FirstSlot: first, Slots: int64(end - first), Load: m.below[end] - m.below[first]}
	if at, _ := slices.BinarySearch(m.below, m.below[first]+s.Load/2); first < at && at < end {
		s.DataMedian = at
	}
	return s
}

// resize changes the number of members, and moves and splits shards until nothing is planned.
func (m *model) resize(members int) {
	m.members = upMembers(make([]string, members)...)
	for range 10_000 {
		if moves := Plan(m.shards, m.members, modelMinDiff); len(moves) > 0 {
			for _, move := range moves {
				m.moved += m.shards[move.Shard].Slots
			}
			m.shards = apply(m.shards, moves)
			continue
		}
		splits := PlanSplits(m.shards, m.members, modelMinDiff)
		if len(splits) == 0 {
			return
		}
		split, parent := splits[0], m.shards[splits[0].Shard]
		child := m.shard(split.To, split.SplitAt, parent.FirstSlot+int(parent.Slots))
		m.shards[split.Shard] = m.shard(split.From, parent.FirstSlot, split.SplitAt)
		m.shards, m.moved = append(m.shards, child), m.moved+child.Slots
	}
	m.t.Fatalf("%d members do not settle", members)
}

// extremes returns the slots of the emptiest and the fullest member, as multiples of the mean.
func (m *model) extremes() (emptiest, fullest float64) {
	nodes, mean := newPlanner(m.shards, m.members, 0).nodes, topology.SlotCount/float64(len(m.members))
	return float64(slices.MinFunc(nodes, bySlots).slots) / mean, float64(slices.MaxFunc(nodes, bySlots).slots) / mean
}

func noLoad(int) int64 { return 0 }

func TestGrowthOneNodeAtATime(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	for _, load := range []func(int) int64{noLoad, func(int) int64 { return 900 + r.Int64N(200) }} {
		m, least := newModel(t, 16, load), 0.0
		for n := 2; n <= 100; n++ {
			m.resize(n)
			least += topology.SlotCount / float64(n)
			emptiest, fullest := m.extremes()
			moved := float64(m.moved) / least
			text := fmt.Sprintf("%d nodes: %d shards, %.2f to %.2f of the mean, %.2f of the least transfer",
				n, len(m.shards), emptiest, fullest, moved)
			if fullest > 1.15 || emptiest < 0.49 || len(m.shards) > max(100, 5*n) || n == 24 && len(m.shards) > 100 ||
				moved > 1.5 {
				t.Error(text)
			} else if 48%n == 0 || n == 100 {
				t.Log(text)
			}
		}
	}
}

func TestGrowthAtOnce(t *testing.T) {
	for _, shards := range []int{1, 5, 16} {
		for _, n := range []int{3, 17, 24, 100} {
			m := newModel(t, shards, noLoad)
			m.resize(n)
			if _, fullest := m.extremes(); fullest > 1.1 || len(m.shards) > shards+4*n {
				t.Errorf("from %d shards: %d shards on %d nodes, fullest %.2f", shards, len(m.shards), n, fullest)
			}
		}
	}
}

// TestRepeatedResizingReusesShards verifies that splits become rare: a thousand changes of size cause about sixty.
func TestRepeatedResizingReusesShards(t *testing.T) {
	m, r := newModel(t, 16, noLoad), rand.New(rand.NewPCG(1, 1))
	for range 1000 {
		m.resize(3 + r.IntN(10))
	}
	t.Logf("%d shards", len(m.shards))
	if len(m.shards) > 80 {
		t.Error("too many shards for at most 12 nodes")
	}
}

// TestSkewedDataSettles verifies that splits for slots and for data do not keep provoking each other.
func TestSkewedDataSettles(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		loads := rapid.SliceOfN(rapid.SampledFrom([]int64{0, 0, 1, 10, 1000}), 1, 40).Draw(t, "loads")
		m := newModel(t, 16, func(slot int) int64 { return loads[slot*len(loads)/topology.SlotCount] })
		n := rapid.IntRange(2, 12).Draw(t, "members")
		m.resize(n)
		if len(m.shards) > 16+8*n {
			t.Fatalf("%d shards on %d nodes", len(m.shards), n)
		}
	})
}

// TestHotHalvesStayApart verifies that evening out the slots does not bring the halves of a hot shard together again.
func TestHotHalvesStayApart(t *testing.T) {
	shards := []Shard{
		{Primary: 1, Slots: 50, OpsPerSec: 50_000}, {Primary: 2, Slots: 50, OpsPerSec: 50_000},
		{Primary: 1, Slots: 700}, {Primary: 2, Slots: 800},
	}
	if moves := Plan(shards, upMembers("", ""), 0); len(moves) > 0 {
		t.Errorf("unexpected moves: %v", moves)
	}
}

// TestChildStaysIfItWouldMoveBack verifies that the child of an oversized shard is not copied to a node with less data
// if evening out the slots would then return it.
func TestChildStaysIfItWouldMoveBack(t *testing.T) {
	for _, c := range []struct {
		minDiff int64
		want    topology.MemberNumber
	}{{minDiff: 64, want: 1}, {minDiff: 0, want: 2}} {
		shards := []Shard{
			{Primary: 1, Slots: 800, Load: 10, Oversized: true, DataMedian: 400},
			{Primary: 2, FirstSlot: 800, Slots: 800},
		}
		if got := PlanSplits(shards, upMembers("", ""), c.minDiff); len(got) == 0 || got[0].To != c.want {
			t.Errorf("tolerating a difference of %d: got %v, want a child on member %d", c.minDiff, got, c.want)
		}
	}
}
