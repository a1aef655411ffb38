package placement

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"pgregory.net/rapid"
)

func TestGrowthOneNodeAtATime(t *testing.T) {
	slowtest.Skip(t)
	r := rand.New(rand.NewPCG(1, 1))
	for factor, maxCopied := range map[int]float64{1: 1.5, 2: 1.9} {
		for _, perSlot := range []int64{0, 16 * mb} {
			m, least := newModel(t, 16, factor), 0.0
			m.fill(func(int) int64 { return perSlot * (900 + r.Int64N(200)) / 1000 })
			for n := 2; n <= 48; n++ {
				m.Members = inZones(n)
				least += topology.SlotCount * float64(factor) / float64(n)
				emptiest, fullest := m.settle().extremes(served)
				copied := float64(m.copied) / least
				text := fmt.Sprintf("factor %d, %d nodes: %d shards, %.2f to %.2f of the mean, copied %.2f",
					factor, n, len(m.Shards), emptiest, fullest, copied)
				if fullest > 1.16 || emptiest < 0.49 || len(m.Shards) > max(100, 5*n) || copied > maxCopied {
					t.Error(text)
				} else if n%24 == 0 {
					t.Log(text)
				}
			}
		}
	}
}

func TestGrowthAtOnce(t *testing.T) {
	for _, shards := range []int{1, 5, 16} {
		for _, n := range []int{3, 17, 24} {
			m := newModel(t, shards, 2, inZones(n)...).settle()
			if _, fullest := m.extremes(served); fullest > 1.15 || len(m.Shards) > shards+4*n {
				t.Errorf("from %d shards: %d shards on %d nodes, fullest %.2f", shards, len(m.Shards), n, fullest)
			}
		}
	}
}

// TestRepeatedResizingReusesShards verifies that splits become rare.
func TestRepeatedResizingReusesShards(t *testing.T) {
	slowtest.Skip(t)
	m, r := newModel(t, 16, 2), rand.New(rand.NewPCG(1, 1))
	for range 300 {
		m.Members = inZones(3 + r.IntN(10))
		m.settle()
	}
	if len(m.Shards) > 80 {
		t.Errorf("%d shards are too many for at most 12 nodes", len(m.Shards))
	}
}

// TestSkewedDataSettles verifies that splits and moves do not keep provoking each other.
func TestSkewedDataSettles(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		loads := rapid.SliceOfN(rapid.SampledFrom([]int64{0, 0, 1, 10, 1000}), 1, 40).Draw(t, "loads")
		m := newModel(t, 16, rapid.IntRange(1, 3).Draw(t, "factor"), drawMembers(t, 8)...)
		m.fill(func(slot int) int64 { return loads[slot*len(loads)/topology.SlotCount] << 14 }).settle()
		if len(m.Shards) > 16+8*len(m.Members) {
			t.Fatalf("%d shards on %d nodes", len(m.Shards), len(m.Members))
		}
	})
}

func TestSmallNodeGetsASmallShard(t *testing.T) {
	m := newModel(t, 4, 2, limited(100, 1000, 1000)...).settle()
	if least, most := m.extremes(held); least < 0.25 || most > 1.1 {
		t.Errorf("the members hold %.2f to %.2f of their shares", least, most)
	}
	if m = newModel(t, 4, 2, limited(1, 1000, 1000)...).settle(); len(m.Shards) != 4 {
		t.Errorf("a negligible member has caused %d splits", len(m.Shards)-4)
	}
}

// TestHotHalvesStayApart verifies that evening out the slots does not bring the halves of a hot shard together again.
func TestHotHalvesStayApart(t *testing.T) {
	c := Cluster{Members: inZones(2), Shards: []Shard{
		{Primary: 1, Slots: 50, OpsPerSec: 50_000}, {Primary: 2, Slots: 50, OpsPerSec: 50_000},
		{Primary: 1, Slots: 700}, {Primary: 2, Slots: 800},
	}}
	if after := c.after(c.Balance()...); after.Shards[0].Primary == after.Shards[1].Primary {
		t.Errorf("unexpected steps: %v", c.Balance())
	}
}

func TestChildOfOversizedShard(t *testing.T) {
	for name, c := range map[string]struct {
		load, limit int64
		want        topology.MemberNumber
	}{
		"stays if it would move back": {10 * mb, 0, 1},
		"moves if data dominates":     {10 << 30, 0, 2},
		"moves if it has no room":     {10 * mb, 12 * mb, 2},
	} {
		cluster := Cluster{Members: inZones(2), Shards: []Shard{
			{Primary: 1, Slots: 8192, Load: c.load, Oversized: true, DataMedian: 4096},
			{Primary: 2, FirstSlot: 8192, Slots: 8192},
		}}
		cluster.Members[0].Limit = c.limit
		if got := cluster.Splits(false); len(got) == 0 || got[0].To != c.want || got[0].SplitAt != 4096 {
			t.Errorf("%s: got %v", name, got)
		}
	}
}
