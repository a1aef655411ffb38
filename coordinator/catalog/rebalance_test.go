package catalog

import "testing"

// slopes is a controller whose members tell of loads.
type balanceTest struct {
	t       *testing.T
	s       *State
	apply   func(*Entry) Result
	control *Controller
	raft    Raft
	loads   Loads
}

// uneven returns one with four shards: 0 and 1 are b's, 2 and 3 are a's.
func newBalanceTest(t *testing.T) *balanceTest {
	s, apply := bootstrapped(t, 4, "a", "b")
	for i := range 2 {
		apply(NewMoveBegin(i, 1, id("b")))
		apply(NewMoveCommit(i, s.Assignment(i).MoveID))
	}
	return &balanceTest{t: t, s: s, apply: apply, control: NewController(0), raft: group("a", "a-b")}
}

// report lets the owners tell, in MiB.
func (r *balanceTest) report(of ...int64) {
	for i, n := range of {
		r.loads.Report(r.s, r.s.ByNumber(r.s.Assignment(i).Primary).ID, 1, []ShardLoad{{i, n, n << 20 / LoadUnit, 0}})
	}
}

// at looks, and carries out what is decided.
func (r *balanceTest) at(now int64, want string) {
	r.t.Helper()
	actions := r.control.Decide(r.s, View{Now: now, Raft: r.raft, Loads: &r.loads})
	if got := formatActions(r.s, actions); got != want {
		r.t.Fatalf("at %d: %s\nwant %s", now, got, want)
	}
	for _, a := range actions {
		r.apply(a.(Propose).Entry)
	}
}

// quiet looks ten times a second, and nothing is to be done.
func (r *balanceTest) quiet(from, before int64) {
	r.t.Helper()
	for ; from < before; from += 100 {
		r.at(from, "")
	}
}

func TestLoadMovesArePairedAndRateLimited(t *testing.T) {
	r := newBalanceTest(t)
	r.report(100, 100, 900, 900)
	r.at(0, "")
	r.at(sizeImbalanceTime, "move shard 2 of epoch 1 from 1 to 2: load; move shard 0 of epoch 2 from 2 to 1: load")
	r.at(sizeImbalanceTime+1, "")
	r.apply(NewMoveCommit(2, r.s.Assignment(2).MoveID))
	r.at(sizeImbalanceTime+2, "")
	r.apply(NewMoveCommit(0, r.s.Assignment(0).MoveID))
	r.report(900, 100, 100, 900)
	r.at(sizeImbalanceTime+3, "")
	r.at(sizeImbalanceTime+loadMoveInterval-1, "")
	r.control.Rebalance(sizeImbalanceTime + loadMoveInterval - 1)
	r.at(sizeImbalanceTime+loadMoveInterval-1, "move shard 0 of epoch 3 from 1 to 2: load; move shard 1 of epoch 2 from 2 to 1: load")
}

// The loads of a benchmark that deletes all and writes it again are of different
// moments: they look uneven, again and again, and that is nothing to move shards for.
func TestLoadMovesRequireSustainedImbalance(t *testing.T) {
	const moves = "move shard 2 of epoch 1 from 1 to 2: load; move shard 0 of epoch 2 from 2 to 1: load"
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
		r.quiet(now, now+1000)
	}
	for range 2 {
		r.report(500, 500, 500, 500)
		r.at(now, "") // one look at which all is even, and the time begins anew
		now += 100
		r.report(100, 100, 900, 900)
		r.quiet(now, now+sizeImbalanceTime)
		now += sizeImbalanceTime
	}
	r.at(now, moves)
}

// Who asks for it need not wait, if it is uneven when it is looked at next.
func TestRebalanceSkipsImbalanceDelay(t *testing.T) {
	r := newBalanceTest(t)
	r.report(100, 100, 900, 900)
	r.at(0, "")
	r.control.Rebalance(1)
	r.at(1, "move shard 2 of epoch 1 from 1 to 2: load; move shard 0 of epoch 2 from 2 to 1: load")

	r = newBalanceTest(t)
	r.report(500, 500, 500, 500)
	r.at(0, "")
	r.control.Rebalance(1)
	r.at(1, "")
	r.report(100, 100, 900, 900)
	r.quiet(2, 2+sizeImbalanceTime)
}

func TestSmallImbalanceIsTolerated(t *testing.T) {
	r := newBalanceTest(t)
	r.report(1, 1, 33, 33) // 64 MiB, nearly twice the mean
	r.quiet(0, 2*loadMoveInterval)
	r.report(1, 1, 33, 34)
	r.at(2*loadMoveInterval, "")
	r.at(2*loadMoveInterval+sizeImbalanceTime, "move shard 2 of epoch 1 from 1 to 2: load; move shard 0 of epoch 2 from 2 to 1: load")
}

// work lets the owners tell of shards of one size that run so many thousand commands a second.
func (r *balanceTest) reportOps(of ...int64) {
	for i, n := range of {
		r.loads.Report(r.s, r.s.ByNumber(r.s.Assignment(i).Primary).ID, 1, []ShardLoad{{Shard: i, Load: 500, OpsPerSec: 1000 * n}})
	}
}

func TestMovesForCommandRate(t *testing.T) {
	r := newBalanceTest(t)
	r.reportOps(1, 1, 50, 50)
	r.quiet(0, opsImbalanceTime)
	r.at(opsImbalanceTime, "move shard 2 of epoch 1 from 1 to 2: busy; move shard 0 of epoch 2 from 2 to 1: busy")

	for _, work := range [][]int64{{1, 1, 1, 500}, {0, 0, 9, 9}, {450, 450, 500, 500}} { // one hot shard; little to do; nearly even
		r = newBalanceTest(t)
		r.reportOps(work...)
		r.quiet(0, 2*loadMoveInterval)
	}
	r = newBalanceTest(t)
	r.apply(NewSettings("rebalance-min-ops", "0"))
	r.reportOps(1, 1, 50, 50)
	r.quiet(0, 2*loadMoveInterval)
}

// A shard has the copies of its owner. So it does not move to a member that is still waiting for its own, unless they do not come.
func TestMovesWaitForReplicas(t *testing.T) {
	const move = "move shard 0 of epoch 1 from 1 to 2: evacuate"
	for _, replicaAdded := range []bool{true, false} {
		s, apply := bootstrapped(t, 1, "a", "b", "c")
		addReplicas(t, s, apply, "ab")
		apply(NewLeaving(id("a"), 1))
		control, now := NewController(0), int64(ReplicaWaitTimeout-1)
		if got := formatActions(s, control.beginMoves(s, View{Now: now})); got != "" {
			t.Fatal("b has no copy:", got)
		}
		if replicaAdded {
			addReplicas(t, s, apply, "bc")
		} else {
			now++
		}
		if got := formatActions(s, control.beginMoves(s, View{Now: now})); got != move {
			t.Errorf("its copy comes: %v; %q, want %q", replicaAdded, got, move)
		}
	}
}
