package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

// apply returns the shards after the moves.
func apply(shards []Shard, moves []Move) []Shard {
	shards = slices.Clone(shards)
	for _, m := range moves {
		shards[m.Shard].Primary = m.To
	}
	return shards
}

// settle returns the shards after Plan has run out of moves.
func settle(t rapid.TB, shards []Shard, members []Member, minDiff int64) []Shard {
	for range 1000 {
		moves := Plan(shards, members, minDiff)
		if len(moves) == 0 {
			return shards
		}
		shards = apply(shards, moves)
	}
	t.Fatalf("the shards keep moving: %v", shards)
	return nil
}

func counts(shards []Shard) map[topology.MemberNumber]int {
	c := map[topology.MemberNumber]int{}
	for _, s := range shards {
		c[s.Primary]++
	}
	return c
}

func loads(shards []Shard) map[topology.MemberNumber]int64 {
	c := map[topology.MemberNumber]int64{}
	for _, s := range shards {
		c[s.Primary] += s.Load
	}
	return c
}

// spread returns the difference between the largest and smallest value among the members that are up.
func spread[N int | int64](byMember map[topology.MemberNumber]N, members []Member) N {
	var values []N
	for _, m := range members {
		if m.State == topology.Up {
			values = append(values, byMember[m.Number])
		}
	}
	return slices.Max(values) - slices.Min(values)
}

func upMembers(zones ...string) (members []Member) {
	for i, z := range zones {
		members = append(members, Member{Number: topology.MemberNumber(i + 1), Zone: z})
	}
	return members
}

func shardsOn(primaries ...int) (shards []Shard) {
	for _, primary := range primaries {
		shards = append(shards, Shard{Primary: topology.MemberNumber(primary), Slots: 100})
	}
	return shards
}

func TestPlan(t *testing.T) {
	withLoads := func(shards []Shard, load ...int64) []Shard {
		for i := range shards {
			shards[i].Load = load[i]
		}
		return shards
	}
	withState := func(members []Member, n int, s topology.State) []Member {
		members[n-1].State = s
		return members
	}
	pinned := func(shards []Shard, i int) []Shard { shards[i].Pinned = true; return shards }
	for _, c := range []struct {
		name    string
		shards  []Shard
		members []Member
		want    string
	}{
		{"no members", shardsOn(1, 1), nil, ""},
		{"single member", shardsOn(1, 1, 1), upMembers(""), ""},
		{"no member is up", shardsOn(1, 1), withState(upMembers(""), 1, topology.Down), ""},
		{"second member joins", shardsOn(1, 1, 1, 1), upMembers("", ""), "0:1>2 slot_count, 1:1>2 slot_count"},
		{"third member joins", shardsOn(1, 1, 2, 2), upMembers("", "", ""), "2:2>3 slot_count"},
		{"already even", shardsOn(1, 2, 2, 3), upMembers("", "", ""), ""},
		{"leaving", shardsOn(1, 2, 2, 3), withState(upMembers("", "", ""), 2, topology.Leaving),
			"1:2>1 evacuate, 2:2>3 evacuate"},
		{"down member keeps its shards", shardsOn(1, 1, 1, 2, 3, 3), withState(upMembers("", "", ""), 1, topology.Down),
			""},
		{"orphans move first", shardsOn(2, 7, 7, 0, 2, 2, 2), upMembers("", ""),
			"1:7>1 orphan, 2:7>1 orphan, 3:0>1 orphan"},
		{"pinned shard stays", pinned(shardsOn(1, 1, 1, 2), 0), upMembers("", "", ""), "1:1>3 slot_count"},
		{"pinned shard on a leaving member", pinned(shardsOn(1, 1, 2, 2), 0),
			withState(upMembers("", ""), 1, topology.Leaving),
			"1:1>2 evacuate"},
		{"heaviest first", withLoads(shardsOn(0, 0, 0, 0), 1, 9, 2, 8), upMembers("", ""),
			"1:0>1 orphan, 3:0>2 orphan, 2:0>2 orphan, 0:0>1 orphan"},
		{"best-fitting shard", withLoads(shardsOn(1, 1, 1, 2), 9, 3, 3, 3), upMembers("", ""), "0:1>2 slot_count"},
		{"swap", withLoads(shardsOn(1, 1, 2, 2), 9, 9, 1, 1), upMembers("", ""), "0:1>2 data_size, 2:2>1 data_size"},
		{"extra shard moves alone", withLoads(shardsOn(1, 1, 2), 6, 6, 1), upMembers("", ""), "0:1>2 data_size"},
		{"small imbalance", withLoads(shardsOn(1, 1, 2, 2), 11, 10, 10, 9), upMembers("", ""), ""},
		{"one huge shard", withLoads(shardsOn(1, 1, 2, 2), 1000, 0, 10, 10), upMembers("", ""), ""},
		{"uneven ranges", []Shard{{Primary: 1, Slots: 300}, {Primary: 1, Slots: 100}, {Primary: 2, Slots: 100},
			{Primary: 2, Slots: 100}}, upMembers("", ""), "1:1>2 slot_count"},
		{"data outweighs slots", withLoads(shardsOn(1, 2, 2, 2), 90, 30, 30, 30), upMembers("", ""), ""},
		{"zones share extras", shardsOn(0, 0, 0, 0, 0, 0), upMembers("a", "a", "b", "b"),
			"0:0>1 orphan, 1:0>3 orphan, 2:0>2 orphan, 3:0>4 orphan, 4:0>1 orphan, 5:0>3 orphan"},
	} {
		var got []string
		for _, m := range Plan(c.shards, c.members, 0) {
			got = append(got, fmt.Sprintf("%d:%d>%d %s", m.Shard, m.From, m.To, m.Reason))
		}
		if s := strings.Join(got, ", "); s != c.want {
			t.Errorf("%s: got %s\nwant %s", c.name, s, c.want)
		}
	}
}

// drawCluster generates random members, and shards with random primaries. Unless loaded is set, the shards are
// empty and have equal ranges.
func drawCluster(t *rapid.T, loaded bool) ([]Shard, []Member) {
	n := rapid.IntRange(1, 12).Draw(t, "members")
	members := make([]Member, n)
	for i := range members {
		members[i] = Member{
			Number: topology.MemberNumber(2*i + 1),
			Zone:   rapid.SampledFrom([]string{"a", "a", "a", "b", "c"}).Draw(t, "zone"),
			State: rapid.SampledFrom([]topology.State{topology.Up, topology.Up, topology.Up, topology.Leaving,
				topology.Down}).Draw(t, "state"),
		}
	}
	shards := make([]Shard, rapid.IntRange(1, 64).Draw(t, "shards"))
	for i := range shards {
		shards[i].Primary = topology.MemberNumber(rapid.IntRange(0, 2*n+1).Draw(t, "primary"))
		shards[i].Slots = 100
		if loaded {
			shards[i].Slots = rapid.Int64Range(1, 1000).Draw(t, "slots")
			shards[i].Load = int64(rapid.IntRange(0, 1000).Draw(t, "load"))
		}
	}
	return shards, members
}

// drawMinDiff generates a tolerated difference in load.
func drawMinDiff(t *rapid.T) int64 {
	return rapid.SampledFrom([]int64{0, 0, 1, 100, 1000, 20_000}).Draw(t, "minDiff")
}

func anyUp(members []Member) bool {
	return slices.ContainsFunc(members, func(m Member) bool { return m.State == topology.Up })
}

func stateOf(members []Member, n topology.MemberNumber) (topology.State, bool) {
	for _, m := range members {
		if m.Number == n {
			return m.State, true
		}
	}
	return 0, false
}

func TestPlanSettlesAndIsDeterministic(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		uneven := rapid.Bool().Draw(t, "uneven")
		shards, members := drawCluster(t, uneven)
		minDiff := drawMinDiff(t)
		moves := Plan(shards, members, minDiff)
		if !anyUp(members) {
			if moves != nil {
				t.Fatalf("moves although no member is up: %v", moves)
			}
			return
		}
		shuffled := slices.Clone(members)
		seed := rapid.Uint64().Draw(t, "seed")
		rand.New(rand.NewPCG(seed, 1)).Shuffle(len(shuffled), func(i, j int) {
			shuffled[i], shuffled[j] = shuffled[j], shuffled[i]
		})
		if again := Plan(shards, shuffled, minDiff); !slices.Equal(again, moves) {
			t.Fatalf("got %v, but %v with the members shuffled", moves, again)
		}
		seen := map[int]bool{}
		for _, m := range moves {
			if seen[m.Shard] || shards[m.Shard].Primary != m.From || m.From == m.To {
				t.Fatalf("invalid move %v in %v", m, moves)
			}
			seen[m.Shard] = true
			if to, ok := stateOf(members, m.To); !ok || to != topology.Up {
				t.Fatalf("%v targets a member that is not up", m)
			}
			if from, ok := stateOf(members, m.From); ok && from == topology.Down {
				t.Fatalf("%v moves a shard from a member that is down", m)
			}
		}
		after := apply(shards, moves)
		if d := spread(counts(after), members); d > 1 && !uneven {
			t.Fatalf("shard counts differ by %d: %v", d, counts(after))
		}
		for i, s := range after {
			if state, ok := stateOf(members, s.Primary); !ok || state == topology.Leaving {
				t.Fatalf("shard %d remains on member %d", i, s.Primary)
			}
		}
		if extraMoves := Plan(after, members, minDiff); len(extraMoves) > 0 && !uneven {
			t.Fatalf("a second plan found more moves: %v", extraMoves)
		}
		settle(t, after, members, minDiff)
	})
}

func TestJoinAndLeaveMoveNoMoreThanTheirShare(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shards, members := drawCluster(t, false)
		for i := range members {
			members[i].State = topology.Up
		}
		shards = apply(shards, Plan(shards, members, 0))

		joined := append(slices.Clone(members),
			Member{Number: 2, Zone: rapid.SampledFrom([]string{"a", "b", "z"}).Draw(t, "new zone")})
		share := (len(shards) + len(joined) - 1) / len(joined)
		if moves := Plan(shards, joined, 0); len(moves) > share {
			t.Fatalf("a join causes moves %v, but its share is %d", moves, share)
		}

		if len(members) == 1 {
			return
		}
		left := slices.Clone(members)
		leaver := rapid.IntRange(0, len(left)-1).Draw(t, "leaver")
		left[leaver].State = topology.Leaving
		if moves, shardCount :=
			Plan(shards, left, 0), counts(shards)[left[leaver].Number]; len(moves) != shardCount {
			t.Fatalf("a leave causes moves %v, but the member had %d shards", moves, shardCount)
		}
	})
}

// TestZonesShareInProportion verifies that, starting with no assignments, each zone receives shards in proportion to
// its number of members.
func TestZonesShareInProportion(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		_, members := drawCluster(t, false)
		for i := range members {
			members[i].State = topology.Up
		}
		shards := slices.Repeat(shardsOn(0), rapid.IntRange(1, 100).Draw(t, "shards"))
		size, zoneShards := map[string]int{}, map[string]int{}
		for _, m := range members {
			size[m.Zone]++
		}
		for n, c := range counts(apply(shards, Plan(shards, members, 0))) {
			zoneShards[members[(n-1)/2].Zone] += c
		}
		for z, n := range size {
			// Require |zoneShards - shards*n/members| < 2, because rounding can occur twice.
			if d := zoneShards[z]*len(members) - len(shards)*n; d >= 2*len(members) || -d >= 2*len(members) {
				t.Fatalf("zone %s, with %d of %d members, has %d of %d shards",
					z, n, len(members), zoneShards[z], len(shards))
			}
		}
	})
}

func TestLoadIsBalanced(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shards, members := drawCluster(t, true)
		for i := range members {
			members[i].State = topology.Up
		}
		minDiff := drawMinDiff(t)
		placed := settle(t, shards, members, minDiff)
		heaviest := int64(0)
		for _, s := range shards {
			heaviest = max(heaviest, s.Load)
		}
		total := int64(0)
		for _, s := range shards {
			total += s.Load
		}
		mean := total / int64(len(members))
		for n, load := range loads(placed) {
			if load > mean+heaviest+max(minDiff, mean/tolerance) {
				t.Fatalf("member %d has load %d; the mean is %d and the heaviest shard %d", n, load, mean, heaviest)
			}
		}
	})
}

// TestSmallImbalanceIsTolerated verifies that a difference of at most minDiff causes no moves, even if it is large
// relative to the mean.
func TestSmallImbalanceIsTolerated(t *testing.T) {
	shards := shardsOn(1, 1, 2, 2)
	for i, load := range []int64{9, 9, 1, 1} {
		shards[i].Load = load
	}
	if moves := Plan(shards, upMembers("", ""), 15); len(moves) != 2 || moves[0].Reason != Load {
		t.Fatalf("loads differ by 16 with minDiff 15: %v", moves)
	}
	if moves := Plan(shards, upMembers("", ""), 16); moves != nil {
		t.Fatalf("loads differ by 16 with minDiff 16: %v", moves)
	}
	rapid.Check(t, func(t *rapid.T) {
		shards, members := drawCluster(t, true)
		for i := range members {
			members[i].State = topology.Up
		}
		shards = apply(shards, Plan(shards, members, 0))
		for i := range shards {
			shards[i].Load = int64(rapid.IntRange(0, 1000).Draw(t, "new load"))
		}
		minDiff := drawMinDiff(t)
		diff, moves := spread(loads(shards), members), Plan(shards, members, minDiff)
		if diff <= minDiff && slices.ContainsFunc(moves, func(m Move) bool { return m.Reason == Load }) {
			t.Fatalf("loads differ by %d with minDiff %d: %v", diff, minDiff, moves)
		}
	})
}

func TestHugeLoadsDoNotOverflow(t *testing.T) {
	shards := shardsOn(1, 1, 1, 1)
	for i := range shards {
		shards[i].Load = 1<<63 - 1 - int64(i)
	}
	if d := spread(counts(apply(shards, Plan(shards, upMembers("", ""), 0))), upMembers("", "")); d != 0 {
		t.Errorf("shard counts differ by %d", d)
	}
}

// TestEveryMoveReducesImbalance verifies that a move helps even if the caller has skipped some of the earlier ones.
func TestEveryMoveReducesImbalance(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		shards, members := drawCluster(t, true)
		for i := range members {
			members[i].State = topology.Up
		}
		for i := range shards {
			shards[i].Primary = members[int(shards[i].Primary)%len(members)].Number
		}
		minDiff := drawMinDiff(t)
		imbalance := func(shards []Shard) []int64 {
			p, squares := newPlanner(shards, members, minDiff), make([]int64, 2)
			for _, n := range p.nodes {
				excess := max(0, n.load-p.loadLimit())
				squares[0], squares[1] = squares[0]+excess*excess, squares[1]+n.slots*n.slots
			}
			return squares
		}
		for moves := Plan(shards, members, minDiff); len(moves) > 0; moves = Plan(shards, members, minDiff) {
			if moves[0].Reason == Even {
				moves = []Move{rapid.SampledFrom(moves).Draw(t, "move")}
			}
			before := imbalance(shards)
			if shards = apply(shards, moves); slices.Compare(imbalance(shards), before) >= 0 {
				t.Fatalf("%v changed the imbalance from %v to %v", moves, before, imbalance(shards))
			}
		}
	})
}
