package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
)

// TestRollingUpgrade upgrades two members in turn to a release that also supports the next cluster version.
func TestRollingUpgrade(t *testing.T) {
	const current, next = clusterversion.Current, clusterversion.Current + 1
	s, apply := bootstrapped(t, 1, "a", "b")
	heartbeats := map[string]uint32{id("a"): current}
	view := View{LastHeartbeat: func(m *Member) (HeartbeatInfo, bool) {
		version, ok := heartbeats[m.ID]
		return HeartbeatInfo{MaxClusterVersion: version}, ok
	}}
	// start joins or rejoins the named member with support for cluster versions oldest through newest.
	start := func(name string, oldest, newest uint32, want Refusal) {
		t.Helper()
		var previous uint64
		if m := s.ByID(id(name)); m != nil {
			previous = m.Incarnation
		}
		e := NewJoin(testMember(name, previous+1, uint64(name[0])), nil, 0)
		join := e.GetJoin()
		join.Ended, join.Member.MinClusterVersion, join.Member.MaxClusterVersion = previous, oldest, newest
		if got := apply(e).Refused; got != want {
			t.Fatalf("join of %s with versions %d to %d: got %v, want %v", name, oldest, newest, got, want)
		}
		if want == Accepted {
			heartbeats[id(name)] = newest
		}
	}

	start("c", next, next, UnsupportedVersion)
	start("a", current, next, Accepted)
	if raiseVersionActions(s, view) != nil {
		t.Fatal("version increase proposed without a heartbeat from b")
	}
	heartbeats[id("b")] = current
	if raiseVersionActions(s, view) != nil {
		t.Fatal("version increase proposed before b was upgraded")
	}

	start("b", current, next, Accepted)
	stale := raiseVersionActions(s, view)[0].(Propose).Entry
	start("b", current, current, Accepted) // A downgrade is possible until the version is raised.
	if apply(stale).Refused == Accepted || s.clusterVersion != current {
		t.Fatal("version increase accepted after b was downgraded")
	}

	start("b", current, next, Accepted)
	apply(raiseVersionActions(s, view)[0].(Propose).Entry)
	apply(NewRaiseVersion(s.Members(), current))
	if s.clusterVersion != next || raiseVersionActions(s, view) != nil {
		t.Fatalf("cluster version is %d, want it to stay at %d", s.clusterVersion, next)
	}
	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil || restored.clusterVersion != next {
		t.Fatalf("restored cluster version %d, error %v", restored.clusterVersion, err)
	}
	start("b", current, current, UnsupportedVersion)
	start("c", current, current, UnsupportedVersion)
	start("c", next, next, Accepted)
}
