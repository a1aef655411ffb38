package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// placed returns a cluster with a shard for each layout.
func placed(factor int, members []Member, layouts ...topology.MemberSet) Cluster {
	c := Cluster{Members: members, Factor: factor}
	for i, l := range layouts {
		c.Shards = append(c.Shards, Shard{
			Primary: l[0], Replicas: l.Without(l[0]), Holders: l, FirstSlot: 100 * i, Slots: 100, Load: 10 * mb,
		})
	}
	return c
}

// describe returns each move as the shard and its new layout.
func describe(steps []Step) string {
	var moves []string
	for _, m := range slices.Concat(steps...) {
		moves = append(moves, fmt.Sprint(m.Shard, set(m.To).With(m.Replicas.Members()...).Members()))
	}
	return strings.Join(moves, ", ")
}

func TestRepair(t *testing.T) {
	type members = []topology.MemberNumber
	const down, leaving = topology.Down, topology.Leaving
	leaveWithoutRoom := func(c *Cluster, forced bool) {
		c.Members, c.Shards = limited(10, 5), placed(1, nil, set(1)).Shards
		c.Members[0].State, c.Members[0].Forced = leaving, forced
	}
	for name, tc := range map[string]struct {
		change func(c *Cluster)
		want   string
	}{
		"valid":              {func(*Cluster) {}, ""},
		"down replica":       {func(c *Cluster) { c.Members[1].State = down }, "0 [1 3]"},
		"restarting replica": {func(c *Cluster) { c.Members[1].State, c.Members[1].Restarting = down, true }, ""},
		"down primary":       {func(c *Cluster) { c.Members[0].State, c.Members[1].State = down, down }, ""},
		"leaving replica":    {func(c *Cluster) { c.Members[1].State = leaving }, "0 [1 3]"},
		"leaving primary":    {func(c *Cluster) { c.Members[0].State = leaving }, "0 [2 3]"},
		"avoided replica":    {func(c *Cluster) { c.Members[0].Avoid = members{2, 3} }, "0 [1 4]"},
		"all are avoided":    {func(c *Cluster) { c.Members[0].Avoid = members{2, 3, 4} }, ""},
		"higher factor":      {func(c *Cluster) { c.Factor = 3 }, "0 [1 2 3]"},
		"lower factor":       {func(c *Cluster) { c.Factor = 1 }, "0 [1]"},
		"pinned":             {func(c *Cluster) { c.Factor, c.Shards[0].Pinned = 1, true }, ""},
		"other zone":         {func(c *Cluster) { c.Factor, c.Members[3].Zone = 3, "b" }, "0 [1 2 4]"},
		"stale copy":         {func(c *Cluster) { c.Factor, c.Shards[0].Stale = 3, set(4) }, "0 [1 2 4]"},
		"full disk":          {func(c *Cluster) { c.Factor, c.Members[2].DiskFull = 3, true }, "0 [1 2 4]"},
		"no room":            {func(c *Cluster) { c.Factor, c.Members[2].Limit, c.Members[3].Limit = 3, mb, mb }, ""},
		"no room to leave":   {func(c *Cluster) { leaveWithoutRoom(c, false) }, ""},
		"forced to leave":    {func(c *Cluster) { leaveWithoutRoom(c, true) }, "0 [2]"},
		"no link works": {func(c *Cluster) {
			c.Members = c.Members[:3]
			c.Members[0].State, c.Members[0].Avoid = leaving, members{2, 3}
			c.Members[1].Avoid, c.Members[2].Avoid = members{3}, members{2}
		}, "0 [2]"},
		"replica with a disk": {func(c *Cluster) {
			c.Factor, c.Members[0].Persistent, c.Members[3].Persistent, c.Members[2].Zone = 3, true, true, "b"
		}, "0 [1 2 4]"},
	} {
		c := placed(2, inZones(4), set(1, 2))
		tc.change(&c)
		if got := describe(c.Repair()); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
	}
}

func TestFewestCopiesGetTheRoom(t *testing.T) {
	c := placed(3, limited(100, 12, 12), set(1, 2), set(1))
	if got := describe(c.Repair()); got != "1 [1 3]" {
		t.Errorf("got %q", got)
	}
}

// TestFailureIsRepairedInParallel fails one of nine members over to its replicas.
func TestFailureIsRepairedInParallel(t *testing.T) {
	m := newModel(t, 72, 2, inZones(9)...).store(9 << 30)
	m.Spread = 4
	affected := map[int]bool{}
	m.balance().Members[0].State = topology.Down
	for i := range m.Shards {
		s := &m.Shards[i]
		affected[i], s.Holders = s.Holders.Contains(1), s.Holders.Without(1)
		if s.Primary == 1 {
			s.Primary, s.Replicas = s.Replicas[0], set()
		}
	}
	sources, targets := map[topology.MemberNumber]bool{}, map[topology.MemberNumber]bool{}
	for _, move := range slices.Concat(m.Repair()...) {
		if !affected[move.Shard] || !move.KeepsPrimary() {
			t.Errorf("%+v is no repair", move)
		}
		sources[move.From], targets[move.Replicas[0]] = true, true
	}
	m.run(m.Repair())
	if len(sources) < 4 || len(targets) < 4 || slices.Max(m.links()) > 4 {
		t.Errorf("%d sources and %d targets, with the links %v", len(sources), len(targets), m.links())
	}
}

func TestDrainedMembersHaveNoInfluence(t *testing.T) {
	m := newModel(t, 16, 2, inZones(8, "a", "b", "c")...).store(1 << 30).settle()
	for i := 5; i < 8; i++ {
		m.Members[i].State = topology.Leaving
	}
	for m.balance(); len(m.Members) > 5; m.Members = m.Members[:len(m.Members)-1] {
		m.Members[len(m.Members)-1].State = topology.Down
		if steps := append(m.Repair(), m.Balance()...); len(steps) > 0 {
			t.Fatalf("with %d members: %v", len(m.Members), steps)
		}
	}
}

func TestEvacuationKeepsShardsOnDisk(t *testing.T) {
	const up, leaving, down = topology.Up, topology.Leaving, topology.Down
	for name, tc := range map[string]struct {
		source, second Member
		want           topology.MemberNumber
	}{
		"another disk is up":        {Member{Persistent: true}, Member{State: up, Persistent: true}, 2},
		"another disk is stopping":  {Member{Persistent: true}, Member{State: leaving, Persistent: true}, 1},
		"another disk is down":      {Member{Persistent: true}, Member{State: down, Persistent: true}, 1},
		"there is no other disk":    {Member{Persistent: true}, Member{State: up}, 3},
		"the source has no disk":    {Member{}, Member{State: up, Persistent: true}, 2},
		"the only disk is stopping": {Member{}, Member{State: leaving, Persistent: true}, 3},
		"the source avoids it":      {Member{Avoid: []topology.MemberNumber{3}}, Member{State: up}, 2},
	} {
		tc.source.Number, tc.source.State, tc.second.Number = 1, leaving, 2
		// The third member has no disk, and the fewest slots.
		c := placed(1, []Member{tc.source, tc.second, {Number: 3}}, set(1), set(2))
		if got := c.after(c.Repair()...).Shards[0].Primary; got != tc.want {
			t.Errorf("%s: the shard ends up on %d, want %d", name, got, tc.want)
		}
	}
}

func TestCheckDrain(t *testing.T) {
	m := newModel(t, 16, 2, limited(100, 100, 100, 100)...).balance().store(120 * mb)
	if short := m.CheckDrain(4); short != nil {
		t.Errorf("240 MiB do not fit in 300: %+v", short)
	}
	if short := m.CheckDrain(3, 4); short == nil || short.Needed != 120*mb || short.Limit != 100*mb {
		t.Errorf("240 MiB in 200: %+v", short)
	}
	if short := m.store(90*mb).CheckDrain(2, 3, 4); short != nil {
		t.Errorf("a single copy of 90 MiB does not fit in 100: %+v", short)
	}
	m.Members[0].DiskFull = true
	if short := m.CheckDrain(3, 4); short == nil || short.Member != 1 || !short.DiskFull {
		t.Errorf("with a full disk: %+v", short)
	}
}

func TestPlanMove(t *testing.T) {
	c := placed(2, limited(10, 10, 25, 15), set(1, 2), set(3, 4))
	if m, short := c.PlanMove(0, 3, 0, 0); short != nil || m.Replicas.Len() != 1 || m.Replicas.Contains(4) {
		t.Errorf("a move to a member with room: %+v, %+v", m, short)
	}
	if _, short := c.PlanMove(0, 2, 0, 0); short != nil {
		t.Errorf("a switchover needs room: %+v", short)
	}
	if _, short := c.PlanMove(0, 4, 0, 0); short == nil || *short != (Shortage{4, 20 * mb, 15 * mb, false}) {
		t.Errorf("a move to a full member: %+v", short)
	}
	if _, short := c.PlanMove(0, 1, 50, 5*mb); short == nil || short.Member != 1 {
		t.Errorf("a split on a full member: %+v", short)
	}
	if m, short := c.PlanMove(0, 4, 50, 5*mb); short != nil || m.SplitAt != 50 || m.Replicas.Len() != 1 {
		t.Errorf("a split whose child fits: %+v, %+v", m, short)
	}
}

func TestStartable(t *testing.T) {
	move := func(shard int, from, to topology.MemberNumber, reason Reason) Step {
		return Step{{Shard: shard, From: from, To: to, Reason: reason}}
	}
	always := func(Step) bool { return true }
	c := placed(1, inZones(9), set(1), set(1), set(1), set(5), set(7), set(8))
	plan := []Step{
		move(0, 1, 2, Even), move(1, 1, 3, Even), move(2, 1, 4, Even), move(3, 5, 4, Even), move(4, 7, 6, Even),
	}
	if got := describe(c.Startable(plan, always)); got != "0 [2], 1 [3], 4 [6]" {
		t.Errorf("the third move of a member, or the move that depends on it, begins: %s", got)
	}
	c.Shards[5].Replicas = set(2)
	if got := describe(c.Startable(plan[:1], always)); got != "" {
		t.Errorf("balancing does not wait for a repair: %s", got)
	}
	if got := describe(c.Startable([]Step{move(0, 1, 2, Evacuate)}, always)); got != "0 [2]" {
		t.Errorf("a drain waits for a repair: %s", got)
	}
}

// TestEvacuationToMemberThatAvoidsItself verifies that a member's Avoid cannot remove it from its own layout.
func TestEvacuationToMemberThatAvoidsItself(t *testing.T) {
	m := newModel(t, 1, 1, inZones(2)...)
	m.Members[0].State = topology.Leaving
	m.Members[0].Avoid = []topology.MemberNumber{2}
	m.Members[1].Avoid = []topology.MemberNumber{2}
	m.balance()
	if m.Shards[0].Primary != 2 {
		t.Errorf("the layout is %s", m.describe())
	}
}

// TestRepairPrefersRoomToEviction verifies that the replica of a cache goes to a member with room, even in a worse
// zone, and to a full member if there is none.
func TestRepairPrefersRoomToEviction(t *testing.T) {
	for limit, want := range map[int64]topology.MemberSet{100: set(3), 10: set(2)} {
		m := newModel(t, 1, 2, limited(100, 40, limit)...).store(50 * mb)
		m.Members[1].Zone = "b"
		for i := range m.Members {
			m.Members[i].Evicts = true
		}
		m.run(m.Repair())
		if m.Shards[0].Replicas != want {
			t.Errorf("with a limit of %d MiB, the layout is %s", limit, m.describe())
		}
	}
}
