package catalog

import "testing"

// balanceTest runs a controller on loads that the test reports.
type balanceTest struct {
	t          *testing.T
	s          *State
	apply      func(*Entry) Result
	controller *Controller
	raft       Raft
	loads      Loads
}

// newBalanceTest returns a balanceTest with four shards: 0 and 1 on b, and 2 and 3 on a.
func newBalanceTest(t *testing.T) *balanceTest {
	s, apply := bootstrapped(t, 4, "a", "b")
	apply(NewSettings("replication-factor", "1"))
	for i := range 2 {
		apply(NewMoveBegin(i, 1, id("b")))
		apply(NewMoveCommit(i, s.Assignment(i).MoveID))
	}
	return &balanceTest{t: t, s: s, apply: apply, controller: NewController(0), raft: parseRaftGroup("a", "a-b")}
}

// sized returns the report of an idle shard.
func sized(shard int, keys, load int64) ShardLoad {
	return ShardLoad{Shard: shard, Keys: keys, Load: load}
}

// report reports each shard's size, in MiB.
func (b *balanceTest) report(sizes ...int64) {
	for i, n := range sizes {
		b.loads.Report(b.s, b.s.ByNumber(b.s.Assignment(i).Primary).ID, 1,
			[]ShardLoad{sized(i, n, n<<20)})
	}
}

// expectActions runs the controller, checks its actions and applies them.
func (b *balanceTest) expectActions(now int64, want string) {
	b.t.Helper()
	actions := decideWithPlan(b.controller, b.s, View{Now: now, Raft: b.raft, Loads: &b.loads})
	if got := formatActions(b.s, actions); got != want {
		b.t.Fatalf("at %d: got %s\nwant %s", now, got, want)
	}
	for _, a := range actions {
		b.apply(a.(Propose).Entry)
	}
}

// expectNoActions runs the controller every 100 ms and expects no actions.
func (b *balanceTest) expectNoActions(from, until int64) {
	b.t.Helper()
	for ; from < until; from += 100 {
		b.expectActions(from, "")
	}
}

func TestSizeMovesArePairedAndContinue(t *testing.T) {
	r := newBalanceTest(t)
	r.report(100, 100, 900, 900)
	r.expectActions(0, "")
	r.expectActions(sizeImbalanceTime,
		"move shard 2 at epoch 1 from member 1 to member 2: data_size; move shard 0 at epoch 2 from "+
			"member 2 to member 1: data_size")
	r.expectActions(sizeImbalanceTime+1, "")
	r.apply(NewMoveCommit(2, r.s.Assignment(2).MoveID))
	r.expectActions(sizeImbalanceTime+2, "")
	r.apply(NewMoveCommit(0, r.s.Assignment(0).MoveID))
	r.report(900, 100, 100, 900)
	r.expectActions(sizeImbalanceTime+3, "")
	r.expectActions(2*sizeImbalanceTime+3,
		"move shard 0 at epoch 3 from member 1 to member 2: data_size; move shard "+
			"1 at epoch 2 from member 2 to member 1: data_size")
}

// TestLoadMovesRequireSustainedImbalance simulates a benchmark that repeatedly deletes and rewrites all data. Reports
// taken at different times keep looking unbalanced, which must not trigger moves.
func TestLoadMovesRequireSustainedImbalance(t *testing.T) {
	const moves = "move shard 2 at epoch 1 from member 1 to member 2: data_size; move shard 0 at epoch 2 from " +
		"member 2 to " +
		"member 1: data_size"
	r := newBalanceTest(t)
	now := int64(0)
	for ; now < 100_000; now += 1000 {
		switch now / 1000 % 4 {
		case 0:
			r.report(900, 900, 900, 900)
		case 1:
			r.report(0, 0, 900, 900)
		case 2:
			r.report(0, 0, 0, 0)
		case 3:
			r.report(900, 900, 0, 0)
		}
		r.expectNoActions(now, now+1000)
	}
	for range 2 {
		r.report(500, 500, 500, 500)
		r.expectActions(now, "") // One balanced observation resets the timer.
		now += replanInterval
		r.report(100, 100, 900, 900)
		r.expectNoActions(now, now+sizeImbalanceTime)
		now += sizeImbalanceTime
	}
	r.expectActions(now, moves)
}

// TestRebalanceSkipsImbalanceDelay verifies that a requested rebalance acts immediately, but only if the load is
// unbalanced at the next decision.
func TestRebalanceSkipsImbalanceDelay(t *testing.T) {
	r := newBalanceTest(t)
	r.report(100, 100, 900, 900)
	r.expectActions(0, "")
	r.controller.Rebalance(1)
	r.expectActions(1,
		"move shard 2 at epoch 1 from member 1 to member 2: data_size; move shard 0 at epoch 2 from member 2 to "+
			"member 1: data_size")

	r = newBalanceTest(t)
	r.report(500, 500, 500, 500)
	r.expectActions(0, "")
	r.controller.Rebalance(1)
	r.expectActions(1, "")
	r.report(100, 100, 900, 900)
	r.expectNoActions(2, 2+sizeImbalanceTime)
}

func TestSmallImbalanceIsTolerated(t *testing.T) {
	r := newBalanceTest(t)
	r.report(1, 1, 33, 33) // a difference of 64 MiB, nearly twice the mean
	r.expectNoActions(0, 2*loadMoveInterval)
	r.report(1, 1, 150, 150)
	r.expectActions(2*loadMoveInterval, "")
	r.expectActions(2*loadMoveInterval+sizeImbalanceTime,
		"move shard 2 at epoch 1 from member 1 to member 2: data_size; move shard 0 at epoch 2 from member 2 to "+
			"member 1: data_size")
}

// reportOps reports equal-sized shards with the given rates, in thousands of commands per second.
func (b *balanceTest) reportOps(rates ...int64) {
	for i, n := range rates {
		b.loads.Report(b.s, b.s.ByNumber(b.s.Assignment(i).Primary).ID, 1,
			[]ShardLoad{{Shard: i, Load: 500 << 20, OpsPerSec: 1000 * n}})
	}
}

func TestMovesForCommandRate(t *testing.T) {
	r := newBalanceTest(t)
	r.reportOps(1, 1, 50, 50)
	r.expectNoActions(0, opsImbalanceTime)
	r.expectActions(opsImbalanceTime,
		"move shard 2 at epoch 1 from member 1 to member 2: command_load; move shard 0 at epoch 2 from "+
			"member 2 to member 1: command_load")

	// None of these causes a move: a single hot shard, light traffic, or nearly balanced traffic.
	for _, rates := range [][]int64{{1, 1, 1, 500}, {0, 0, 9, 9}, {450, 450, 500, 500}} {
		r = newBalanceTest(t)
		r.reportOps(rates...)
		r.expectNoActions(0, 2*loadMoveInterval)
	}
	r = newBalanceTest(t)
	r.apply(NewSettings("rebalance-min-ops", "0"))
	r.reportOps(1, 1, 50, 50)
	r.expectNoActions(0, 2*loadMoveInterval)
}

// TestNewMaxMemoryMovesNothing verifies that no shard moves while only some of the members have reported a new
// maxmemory, and that shards do move if the capacities stay unequal.
func TestNewMaxMemoryMovesNothing(t *testing.T) {
	r := newBalanceTest(t)
	r.reportOps(0, 0, 0, 0)
	for i := range r.loads.shards {
		r.loads.shards[i].Load = 1 // Even an empty shard has a size.
	}
	r.loads.ReportResources(1, Resources{Memory: 4 << 30})
	r.loads.ReportResources(2, Resources{Memory: 4 << 30})
	r.expectNoActions(0, 10_000)
	r.loads.ReportResources(1, Resources{Memory: 4 << 30, MaxMemory: 1 << 30})
	r.expectNoActions(10_000, 11_000)
	r.loads.ReportResources(2, Resources{Memory: 4 << 30, MaxMemory: 1 << 30})
	r.expectNoActions(11_000, 20_000)

	r.loads.ReportResources(2, Resources{Memory: 4 << 30, MaxMemory: 3 << 30})
	r.expectNoActions(20_000, 20_000+settleTime)
	r.expectActions(20_000+settleTime, "move shard 2 at epoch 1 from member 1 to member 2: slot_count")
}
