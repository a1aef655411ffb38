package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// TestSmallNodeDoesNotLimitTheCluster stores data until a member is full.
func TestSmallNodeDoesNotLimitTheCluster(t *testing.T) {
	for _, limits := range [][]int64{{30, 500, 500}, {16, 200, 200}, {60, 60, 20}, {100, 200, 300, 400}} {
		m := newModel(t, 16, 2, limited(limits...)...).settle()
		var ideal, stored int64
		for _, limit := range limits {
			ideal += limit * mb / 2
		}
		for room, _ := m.Headroom(); room > mb; room, _ = m.Headroom() {
			stored += min(room, ideal/20)
			m.store(stored).settle()
		}
		t.Logf("%v: %.2f of half the sum, in %d shards", limits, float64(stored)/float64(ideal), len(m.Shards))
		if stored < ideal*8/10 {
			t.Errorf("members of %v MiB store only %d MiB", limits, stored/mb)
		}
	}
}

// unequalMembers returns members whose capacities differ by up to four times, in three zones of about equal capacity.
func unequalMembers(n int, seed uint64) []Member {
	members, r := inZones(n), rand.New(rand.NewPCG(seed, 1))
	zones := make([]int64, 3)
	for i := range members {
		zone := slices.Index(zones, slices.Min(zones))
		members[i].Zone, members[i].Capacity = fmt.Sprint(zone), (4096+r.Int64N(3*4096))*mb
		zones[zone] += members[i].Capacity
	}
	return members
}

func TestUnequalMembersAreEquallyFull(t *testing.T) {
	for seed, c := range []struct{ factor, spread int }{{2, 1}, {2, 4}, {3, 2}} {
		m := newModel(t, 1024, c.factor, unequalMembers(100, uint64(seed))...).store(100 << 30)
		m.Spread = c.spread
		for i := range m.Shards {
			m.Shards[i].Primary = 0
		}
		_, fullest := m.balance().extremes(held)
		t.Logf("%+v: the fullest member holds %.3f of its share", c, fullest)
		if fullest > 1.15 || slices.Max(m.links()) > c.spread {
			t.Errorf("%+v: the members are unevenly full, or have too many links: %v", c, m.links())
		}
	}
}

// TestJoinCopiesLittleMoreThanItsShare compares the data that a thirteenth member causes to be copied with the data
// that it ends up with. The ratio is near 1.5, because the replicas of its own shards have to follow them to its link.
func TestJoinCopiesLittleMoreThanItsShare(t *testing.T) {
	for _, zones := range [][]string{nil, {"a", "b", "c"}} {
		var copied, received int64
		for _, shards := range []int{36, 48, 64, 100} {
			m := newModel(t, shards, 2, inZones(12, zones...)...).settle().store(48 << 30).settle()
			m.Members, m.copied = inZones(13, zones...), 0
			copied, received = copied+m.settle().copied, received+m.Usage()[13].Slots
		}
		ratio := float64(copied) / float64(received)
		t.Logf("zones %v: %.2f", zones, ratio)
		if ratio > 1.6 {
			t.Error("too much is copied")
		}
	}
}

func BenchmarkPlan(b *testing.B) {
	for _, factor := range []int{2, 3} {
		m := newModel(b, 1024, factor, inZones(1000, "a", "b", "c")...).store(1 << 40)
		for i := range m.Shards {
			m.Shards[i].Primary = topology.MemberNumber(i%1000 + 1)
		}
		run := func(name string) {
			b.Run(fmt.Sprintf("factor %d/%s", factor, name), func(b *testing.B) {
				for b.Loop() {
					_ = len(m.Repair()) > 0 || len(m.Balance()) > 0 || len(m.BalanceOps(1)) > 0 ||
						len(m.Splits(true)) > 0
				}
			})
		}
		run("no replicas")
		m.balance()
		run("balanced")
		m.Members[7].State = topology.Leaving
		run("drain")
		m.Members[7].State = topology.Up
		for i := range 500 {
			m.Members[i].Capacity, m.Members[500+i].Capacity = 1<<32, 1<<34
		}
		run("unbalanced")
	}
}
