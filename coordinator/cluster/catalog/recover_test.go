package catalog

import (
	"bytes"
	"errors"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

// TestRecoverWithFailedOverSurvivor recovers a cluster while a member that was failed over is waiting to rejoin.
func TestRecoverWithFailedOverSurvivor(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	addReplicas(t, s, apply, "ab")
	apply(failoverTo(s.ByID(id("a")), s.ByID(id("b")), true, nil, 1))
	if err := s.Recover(id("d"), func(m *Member) bool { return m.ID != id("b") }, &Loads{}, 5); err != nil {
		t.Fatal(err)
	}
	if err := New().Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	if a := s.ByID(id("a")); a.State != topology.Down || s.ShardCount(a.Number) > 0 {
		t.Errorf("the member is active before it has rejoined: %+v", a)
	}
	if err := apply(rejoinEntry("a", 2, 'a', nil, 6)).Err(); err != nil {
		t.Error(err)
	}
}

// TestRecoverRandomStates verifies that a recovery yields a valid state, unless no survivor can hold shards. In that
// case it must change nothing.
func TestRecoverRandomStates(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		s := New()
		s.Apply(1, NewBootstrap(id("c"), "c", topology.EvenSlots(4), testMember("a", 1, 'a'), 1).Encode())
		for range rapid.IntRange(1, 100).Draw(t, "entries") {
			s.Apply(s.applied+1, randomEntry(t, s).Encode())
		}
		present := map[string]bool{}
		for _, m := range s.members {
			present[m.ID] = rapid.Bool().Draw(t, "present")
		}
		before := s.Snapshot()
		err := s.Recover(id("d"), func(m *Member) bool { return present[m.ID] }, &Loads{}, 5)
		if err == nil {
			err = New().Restore(s.Snapshot())
		} else if errors.Is(err, NoEligibleMember) && bytes.Equal(before, s.Snapshot()) {
			return
		}
		if err != nil {
			t.Fatal(err)
		}
	})
}
