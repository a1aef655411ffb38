package catalog

import "testing"

func TestOnlyOneMemberStopsForABadDisk(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	a, b, c := s.ByID(id("a")), s.ByID(id("b")), s.ByID(id("c"))
	expect := func(what string, e *Entry, want Refusal) {
		t.Helper()
		if got := apply(e).Refused; got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	expect("a member without a replica", NewBadDiskRestart(a, 1), CannotSpare)
	addReplicas(t, s, apply, "ab")
	expect("the first member", NewBadDiskRestart(c, 1), Accepted)
	expect("a second restart", NewBadDiskRestart(a, 1), CannotSpare)
	expect("a failover during the restart", NewBadDiskFailover(a, []*Member{b}, 1), CannotSpare)
	apply(NewGracefulRestart(c, true, 1))
	expect("a failover once all are up", NewBadDiskFailover(a, []*Member{b}, 1), Accepted)
}

func TestBadDiskIsRememberedUntilTheMemberReturns(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	a, b, c := s.ByID(id("a")), s.ByID(id("b")), s.ByID(id("c"))
	expect := func(what string, e *Entry, m *Member, want bool) {
		t.Helper()
		if err := apply(e).Err(); err != nil || m.BadDisk != want {
			t.Errorf("after %s: BadDisk = %t, error %v", what, m.BadDisk, err)
		}
	}
	addReplicas(t, s, apply, "ab")
	expect("the first attempt", NewBadDiskRestart(c, 1), c, true)
	expect("its cancellation", NewGracefulRestart(c, true, 1), c, false)
	expect("the second attempt", NewBadDiskRestart(c, 1), c, true)
	expect("the stop", NewDown(c, 0, nil, 1), c, true)
	expect("the end of the wait", NewGracefulRestart(c, true, 1), c, true)
	expect("the return", rejoinEntry("c", 2, 'c', nil, 2), c, false)
	expect("a failover", NewBadDiskFailover(a, []*Member{b}, 3), a, true)
}
