package ledger

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// newLedger returns a ledger with a limit of 100, whose shards have ten slots each and the given roles.
func newLedger(roles ...role) *Ledger {
	l := &Ledger{placed: true}
	l.SetLimit(100)
	for i, r := range roles {
		place(l, 10*i, 10, r)
	}
	return l
}

func place(l *Ledger, first, slots int, r role) {
	e := l.entry(first)
	e.update(func() { e.slots, e.role = slots, r })
}

func charge(l *Ledger, c Copy) *Account {
	a := &Account{}
	a.Charge(l, c)
	return a
}

func expect(t *testing.T, l *Ledger, used, reserved int64) {
	t.Helper()
	if l.Used() != used || l.Reserved() != reserved {
		t.Errorf("%d bytes are used and %d reserved, want %d and %d", l.Used(), l.Reserved(), used, reserved)
	}
}

func TestArrivingDataConvertsReservation(t *testing.T) {
	l := newLedger(listed)
	l.SetReservations(map[int]int64{0: 60})
	expect(t, l, 0, 60)
	a := charge(l, Copy{Replica, 0, 10, 25})
	expect(t, l, 25, 35)
	place(l, 0, 10, inSync)
	expect(t, l, 25, 0)
	a.Close()
	expect(t, l, 0, 0)
}

func TestReplicasOfBothSidesOfMoveCountOnce(t *testing.T) {
	l := newLedger(inSync)
	old := charge(l, Copy{Replica, 0, 10, 90})
	charge(l, Copy{Replica, 0, 10, 89})
	expect(t, l, 90, 0)
	old.Close()
	if l.Replicas.Load() != 89 || l.Transit.Load() != 0 {
		t.Errorf("%d bytes are replicas and %d in transit", l.Replicas.Load(), l.Transit.Load())
	}
}

func TestSplitCountsKeysOnce(t *testing.T) {
	l := newLedger(inSync)
	parent := charge(l, Copy{Replica, 0, 10, 90})
	charge(l, Copy{Replica, 5, 5, 45})
	expect(t, l, 90, 0)
	place(l, 0, 5, inSync)
	place(l, 5, 5, inSync)
	expect(t, l, 45, 0)
	parent.Charge(l, Copy{Replica, 0, 5, 45})
	expect(t, l, 90, 0)
}

func TestReservationTakesOnlyFreeMemory(t *testing.T) {
	l := newLedger(inSync, listed)
	own := charge(l, Copy{Primary, 0, 10, 70})
	l.Reserve(10, 50)
	if l.Total() != 70 || l.Waiting() != 50 {
		t.Errorf("the total is %d, and %d bytes are waiting", l.Total(), l.Waiting())
	}
	l.Reserve(10, 30)
	own.Charge(l, Copy{Primary, 0, 10, 71})
	l.Reserve(10, 50)
	expect(t, l, 71, 30) // A write does not take back what has been granted.
	l.SetLimit(80)
	expect(t, l, 71, 0)
	own.Close()
	l.Reserve(10, 50)
	expect(t, l, 0, 50)
}

func TestStaleCopyCountsWhileListed(t *testing.T) {
	l := newLedger(roleIn(&topology.Assignment{Stale: topology.NewMemberSet(2)}, 2))
	charge(l, Copy{Idle, 0, 10, 40})
	expect(t, l, 0, 40)
	place(l, 0, 10, unlisted)
	expect(t, l, 0, 0)
}

func TestOnlyWritesCountAsGrowth(t *testing.T) {
	l := newLedger(inSync)
	a := charge(l, Copy{Idle, 0, 10, 0})
	l.LimitGrowth(5, true)
	for _, step := range []struct {
		bytes int64
		over  bool
	}{{50, false}, {55, false}, {56, true}, {56, true}, {55, false}} {
		a.Charge(l, Copy{Primary, 0, 10, step.bytes})
		if l.OverLimit() != step.over {
			t.Errorf("at %d bytes, OverLimit is %t", step.bytes, !step.over)
		}
		if step.over {
			l.LimitGrowth(0, true)
		}
	}
}
