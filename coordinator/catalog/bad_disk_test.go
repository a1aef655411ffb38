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
	expect("a failover during the restart", NewBadDiskFailover(a, b, 1), CannotSpare)
	apply(NewGracefulRestart(c, true, 1))
	expect("a failover once all are up", NewBadDiskFailover(a, b, 1), Accepted)
}
