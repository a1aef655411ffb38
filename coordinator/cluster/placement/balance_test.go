package placement

import (
	"reflect"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/ledger"
	"pgregory.net/rapid"
)

// drawMembers generates members that are up, with random zones and capacities.
func drawMembers(t *rapid.T, most int) []Member {
	members := inZones(rapid.IntRange(1, most).Draw(t, "members"))
	for i := range members {
		members[i].Zone = rapid.SampledFrom([]string{"a", "a", "b", "c"}).Draw(t, "zone")
		members[i].Capacity = rapid.SampledFrom([]int64{0, 1, 4, 4, 16}).Draw(t, "capacity") << 30
	}
	return members
}

// drawCluster generates a cluster in any state.
func drawCluster(t *rapid.T) *model {
	m := newModel(t, rapid.IntRange(1, 32).Draw(t, "shards"), rapid.IntRange(1, 4).Draw(t, "factor"))
	m.Members = drawMembers(t, 9)
	m.Spread, m.MayEvict = rapid.IntRange(0, 4).Draw(t, "spread"), rapid.Bool().Draw(t, "may evict")
	number := rapid.Map(rapid.IntRange(1, len(m.Members)+1), func(n int) topology.MemberNumber {
		return topology.MemberNumber(n)
	})
	rarely := rapid.SampledFrom([]bool{false, false, false, false, true})
	for i := range m.Members {
		n := &m.Members[i]
		n.State = rapid.SampledFrom([]topology.State{0, 0, 0, 0, topology.Leaving, topology.Down}).Draw(t, "state")
		n.Restarting = n.State != topology.Up && rarely.Draw(t, "restarting")
		n.Persistent, n.DiskFull = !rarely.Draw(t, "diskless"), rarely.Draw(t, "disk full")
		n.Forced = rarely.Draw(t, "forced")
		n.Limit = n.Capacity * rapid.Int64Range(0, 1).Draw(t, "limited")
		n.Evicts = rarely.Draw(t, "evicts")
		n.Avoid = rapid.SliceOfN(number, 0, 2).Draw(t, "avoid")
	}
	for i := range m.Shards {
		s := &m.Shards[i]
		s.Primary = number.Draw(t, "primary")
		s.Replicas = set(rapid.SliceOfN(number, 0, 4).Draw(t, "replicas")...).Without(s.Primary)
		s.Holders, s.Stale = s.members(), set(number.Draw(t, "stale"))
		s.Load, s.OpsPerSec = rapid.Int64Range(0, 500).Draw(t, "load")*mb, rapid.Int64Range(0, 5000).Draw(t, "ops")
	}
	return m
}

// totalCost computes the cost of a placement from scratch.
func totalCost(c Cluster) (sum cost) {
	p := newBalancer(c)
	for _, n := range p.byPrimaryLoad {
		sum = sum.plus(p.nodeCost(n), 1)
	}
	for _, s := range p.shards {
		if s.at.primary().stays() {
			sum[flaws] += float64(p.flaws(s.at))
		}
	}
	return sum
}

// TestBalancingEnds verifies that every step that begins lowers the cost, even if others are held back, and that
// balancing never makes a repair necessary that would undo it.
func TestBalancingEnds(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := drawCluster(t)
		for range maxRounds {
			if m.run(m.Repair()) {
				continue
			}
			plan := m.Balance()
			if len(plan) == 0 {
				return
			}
			for _, step := range m.Startable(plan, func(s Step) bool {
				return &s[0] == &plan[0][0] || rapid.Bool().Draw(t, "ready")
			}) {
				before := totalCost(m.Cluster)
				m.run([]Step{step})
				if after := totalCost(m.Cluster); after.compare(before) >= 0 {
					t.Fatalf("%v changed the cost from %v to %v", step, before, after)
				}
			}
		}
		t.Fatalf("the shards keep moving: %v, %v", m.Repair(), m.Balance())
	})
}

// TestPlansAreValid verifies that nothing is given to a member that cannot take it, even while the old copies remain.
func TestPlansAreValid(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := drawCluster(t)
		for _, plan := range []func(Cluster) []Step{Cluster.Repair, Cluster.Balance} {
			steps, reversed := plan(m.Cluster), m.Cluster
			reversed.Members = slices.Clone(m.Members)
			slices.Reverse(reversed.Members)
			if again := plan(reversed); !reflect.DeepEqual(again, steps) {
				t.Fatalf("got %v, but %v with the members reversed", steps, again)
			}
			used := map[topology.MemberNumber]int64{}
			for n, u := range m.Usage() {
				used[n] = u.Bytes()
			}
			for _, move := range slices.Concat(steps...) {
				s := m.Shards[move.Shard]
				if move.From != s.Primary || move.Replicas.Contains(move.To) || move.Replicas.Len() >= m.Factor {
					t.Fatalf("%+v is invalid for %+v", move, s)
				}
				forced := move.Reason == Orphan || move.Reason == Evacuate && m.Members[move.From-1].Forced
				for _, number := range move.Replicas.With(move.To).Members() {
					if s.Holders.Contains(number) {
						continue
					}
					n := m.Members[number-1]
					used[number] += s.Load
					limit, isRepair := n.Limit, move.Reason == Repair || move.Reason <= Evacuate
					if isRepair && (s.Stale.Contains(number) || m.Usage()[number].PrimaryBytes == 0) {
						limit += ledger.Overdraft(limit)
					} else if isRepair && slices.ContainsFunc(m.Members, func(holder Member) bool {
						return holder.State == topology.Leaving && s.Holders.Contains(holder.Number)
					}) {
						limit += limit / drainTolerance
					}
					lacksRoom := n.DiskFull ||
						limit > 0 && !(isRepair && n.Evicts && m.MayEvict) && used[number] > limit
					if n.State != topology.Up || lacksRoom && !(forced && number == move.To) {
						t.Fatalf("%+v gives %d bytes to %+v", move, s.Load, n)
					}
				}
				m.run([]Step{{move}})
			}
		}
	})
}

// TestSettledPlacement verifies the goals for clusters in which memory is plentiful.
func TestSettledPlacement(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		members := drawMembers(t, 10)
		m := newModel(t, rapid.IntRange(1, 48).Draw(t, "shards"), rapid.IntRange(1, 4).Draw(t, "factor"))
		m.Spread = rapid.IntRange(m.Factor-1, 4).Draw(t, "spread")
		m.store(rapid.Int64Range(0, 4).Draw(t, "data") << 30)
		zones := map[string]bool{}
		for i, joined := range members {
			m.Members, zones[joined.Zone] = members[:i+1], true
			if i == len(members)-1 || rapid.Bool().Draw(t, "settles") {
				m.balance()
			}
		}
		for i, s := range m.Shards {
			used := map[string]bool{}
			for _, n := range s.members().Members() {
				used[members[n-1].Zone] = true
			}
			if s.members().Len() != min(m.Factor, len(members)) || len(used) != min(m.Factor, len(zones)) {
				t.Fatalf("shard %d is on %v", i, s.members())
			}
		}
		if slices.Max(m.links()) > m.Spread {
			t.Fatalf("the members have %v links", m.links())
		}
	})
}

func TestEqualMembersServeEqually(t *testing.T) {
	for n := 1; n <= 12; n++ {
		for factor := 1; factor <= 3; factor++ {
			for _, shards := range []int{4, 8, 16, 32} {
				m := newModel(t, shards, factor, inZones(n)...).balance()
				counts := make([]int, n)
				for _, s := range m.Shards {
					counts[s.Primary-1]++
				}
				if slices.Max(counts)-slices.Min(counts) > 1 {
					t.Errorf("at factor %d, the members serve %v shards", factor, counts)
				}
			}
		}
	}
}

// TestUnequalZonesServeEqually verifies that a member that must hold every shard, because it is alone in its zone, does
// not serve more than the others.
func TestUnequalZonesServeEqually(t *testing.T) {
	for _, zones := range [][]string{{"a", "a", "b"}, {"a", "a", "a", "a", "b"}, {"a", "a", "a", "b", "c"}} {
		m := newModel(t, 60, 2, inZones(len(zones), zones...)...).balance()
		least, most := m.extremes(served)
		t.Logf("%v: the members serve %.2f to %.2f of their shares", zones, least, most)
		if least < 0.5 || most > 1.25 {
			t.Error("that is too uneven")
		}
	}
}

func TestReplicasSpreadOverAllLinks(t *testing.T) {
	for _, n := range []int{5, 7, 9} {
		m := newModel(t, 4*n, 2, inZones(n)...).store(8 << 30).balance()
		m.Spread = 4
		if links := m.balance().links(); slices.Min(links) < 3 {
			t.Errorf("with a spread of 4, the members have %v links", links)
		}
		m.Spread = 1
		if links := m.balance().links(); slices.Max(links) > 1 {
			t.Errorf("with a spread of 1, the members have %v links", links)
		}
	}
}

func TestSwitchoverIsPreferred(t *testing.T) {
	m := newModel(t, 16, 2, inZones(2)...).store(1 << 30)
	m.run(m.Repair())
	m.copied = 0
	if least, _ := m.balance().extremes(served); least != 1 || m.copied != 0 {
		t.Errorf("a member serves %.2f of its share after %d slots were copied", least, m.copied)
	}
}

func TestDataOutweighsSlots(t *testing.T) {
	for name, c := range map[string]struct {
		loads []int64 // in MiB; the first half is on member 1
		moves int
	}{
		"large difference":    {[]int64{900, 900, 100, 100}, 2},
		"exchange":            {[]int64{6000, 6000, 4000, 4000}, 2},
		"relatively small":    {[]int64{11_000, 10_000, 10_000, 9000}, 0},
		"absolutely small":    {[]int64{20, 20, 1, 1}, 0},
		"huge loads":          {[]int64{1 << 42, 1 << 42, 1 << 42, 1 << 42}, 0},
		"one shard dominates": {[]int64{100_000, 0, 1000, 1000}, 1},
	} {
		m := newModel(t, len(c.loads), 1, inZones(2)...)
		for i, load := range c.loads {
			s := &m.Shards[i]
			s.Primary, s.Load = topology.MemberNumber(1+2*i/len(c.loads)), load*mb
		}
		steps := m.Balance()
		if len(slices.Concat(steps...)) != c.moves || c.moves > 0 && steps[0].Reason() != Load {
			t.Errorf("%s: got %v", name, steps)
		}
	}
}

// TestFluctuatingLoadsDoNotOscillate verifies that noise does not send shards back and forth, even near the limits.
func TestFluctuatingLoadsDoNotOscillate(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		limits := rapid.SliceOfN(rapid.Int64Range(1000, 4000), 2, 6).Draw(t, "limits")
		m := newModel(t, 32, 2, limited(limits...)...).balance()
		room, _ := m.Headroom()
		m.store(room * rapid.Int64Range(10, 100).Draw(t, "percent") / 100).balance()
		base, seen := slices.Clone(m.Shards), map[string]bool{m.describe(): true}
		for range 20 {
			for i := range m.Shards {
				m.Shards[i].Load = base[i].Load * rapid.Int64Range(998, 1002).Draw(t, "noise") / 1000
			}
			if len(m.Balance()) > 0 && seen[m.balance().describe()] {
				t.Fatalf("the shards have returned to %s", m.describe())
			}
			seen[m.describe()] = true
		}
	})
}

// TestOpsBalanceEnds verifies that steps for size and for traffic never undo each other, and that the highest command
// rate never rises.
func TestOpsBalanceEnds(t *testing.T) {
	exchanges := 0
	rapid.Check(t, func(t *rapid.T) {
		m := newModel(t, 16, rapid.IntRange(1, 3).Draw(t, "factor"))
		m.Members = inZones(rapid.IntRange(1, 5).Draw(t, "members"))
		for i := range m.Shards {
			m.Shards[i].Load = rapid.Int64Range(50, 150).Draw(t, "load") * mb
			m.Shards[i].OpsPerSec = rapid.Int64Range(0, 1000).Draw(t, "ops per second")
		}
		busiest := func() int64 { return slices.MaxFunc(newBalancer(m.Cluster).byPrimaryLoad, byOps).served.opsPerSec }
		m.balance()
		for round, before := 0, busiest(); m.run(m.BalanceOps(100)); round++ {
			if undone := m.Balance(); len(undone) > 0 || busiest() > before || round > 100 {
				t.Fatalf("round %d: the highest rate is %d, was %d, and Balance returns %v",
					round, busiest(), before, undone)
			}
			before, exchanges = busiest(), exchanges+1
		}
	})
	if exchanges == 0 {
		t.Error("traffic was never balanced")
	}
}

// TestJoinOfCacheNode verifies that a cache is balanced after a join, and that this evicts no keys unless the cache was
// full before.
func TestJoinOfCacheNode(t *testing.T) {
	for shards := 12; shards <= 32; shards++ {
		joinCache(t, shards, 85)
		joinCache(t, shards, 100)
	}
}

// joinCache adds a fourth member to a cache whose fullest member has used the given percentage of its limit.
func joinCache(t *testing.T, shards int, percent float64) {
	members := limited(100, 100, 100, 100)
	for i := range members {
		members[i].Evicts = true
	}
	m := newModel(t, shards, 2, members[:3]...).balance()
	_, fullest := m.extremes(held)
	m.store(int64(percent * mb * 3 / 2 / fullest))
	m.Members = members
	for steps := m.Balance(); len(steps) > 0; steps = m.Balance() {
		used := map[topology.MemberNumber]int64{} // The old copies remain until all steps have finished.
		for n, u := range m.Usage() {
			used[n] = u.Bytes()
		}
		for _, move := range slices.Concat(steps...) {
			for _, n := range move.Replicas.With(move.To).Members() {
				if s := m.Shards[move.Shard]; !s.Holders.Contains(n) {
					used[n] += s.Load
				}
				if !m.Shards[move.Shard].Holders.Contains(n) && used[n] > 100*mb {
					t.Fatalf("with %d shards, %+v fills a member to %d bytes", shards, move, used[n])
				}
			}
			m.run([]Step{{move}})
		}
	}
	if _, most := m.extremes(held); most > 1.2 {
		t.Errorf("with %d shards at %v %%, a member holds %.2f times its share", shards, percent, most)
	}
}
