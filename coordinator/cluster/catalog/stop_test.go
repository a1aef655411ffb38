package catalog

import (
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestStopKeepsShardsAndReplicasInPlace(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c", "d")
	a, b, c, d := s.ByID(id("a")), s.ByID(id("b")), s.ByID(id("c")), s.ByID(id("d"))
	expect := func(what string, e *Entry, want Refusal) {
		t.Helper()
		if got := apply(e).Refused; got != want {
			t.Errorf("%s: got %q, want %q", what, got, want)
		}
	}
	addReplicas(t, s, apply, "ab")
	apply(NewDown(d, 0, nil, 1))
	order := NewStop(b)
	expect("the order", order, Accepted)
	expect("a confirmation", NewStopConfirmation(a), Accepted)
	restored := New()
	if err := restored.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	for i, want := range []topology.StopPhase{
		topology.StopConfirmed, topology.StopOrdered, topology.StopOrdered, topology.NotStopping,
	} {
		if got := restored.members[i].Stop; got != want {
			t.Errorf("member %d is in phase %d, want %d", i+1, got, want)
		}
	}

	expect("dropping a replica", NewReplicaDrop(a, b.incarnationRef(), false), ClusterStopping)
	shards := []topology.StoredShard{{Shard: 0, Epoch: s.Assignment(0).Epoch}}
	expect("a switchover", NewSwitchover(a, b.incarnationRef(), shards, 1, false), IneligibleTarget)
	apply(NewDown(a, 0, nil, 2))
	expect("a failover", failoverTo(a, b, false, nil, 2), IneligibleTarget)
	if actions := NewController(0).Decide(s, View{Now: 1 << 20}); len(actions) > 0 {
		t.Errorf("the controller acts during the stop: %v", actions)
	}

	expect("a restart", rejoinEntry("c", 2, 'c', nil, 3), Accepted)
	expect("a delayed duplicate of the order", order, Accepted)
	expect("another restart", rejoinEntry("b", 2, 'b', nil, 3), Accepted)
	expect("a duplicate from the previous incarnation", order, StaleIncarnation)
	if b.stopping() || c.stopping() || s.stopInProgress() {
		t.Error("the stop has outlasted the incarnations that it applied to")
	}
}
