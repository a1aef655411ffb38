package catalog

import (
	"errors"
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestSplitCommit(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	addReplicas(t, s, apply, "ab ba")
	a, b, c := s.ByID(id("a")), s.ByID(id("b")), s.ByID(id("c"))
	apply(NewSwitchover(a, b.incarnationRef(), []topology.StoredShard{{Epoch: 1}}, 100, false))
	begin, undivided := NewSplitBegin(0, 2, 100, a.ID, b.Number), []topology.StoredShard{{Epoch: 2}}
	if r := apply(begin); r.Refused != NotReplicated {
		t.Fatalf("splitting an under-replicated shard: %+v", r)
	}
	addReplicas(t, s, apply, "ba")
	before, move := s.Topology("", 0, nil), apply(begin).Move
	if r := apply(begin); r.Changed || r.Move != move {
		t.Errorf("repeating the entry: %+v", r)
	}
	apply(NewMoveCommit(0, move))
	want := []topology.Assignment{
		{Primary: 2, Epoch: 3, SinceEpoch: 2, SourceMoveID: before.Assignments[0].SourceMoveID,
			Origin: topology.Origin{Kind: topology.OriginRetained}, InSync: topology.MemberSet{2, 1},
			Wanted: topology.MemberSet{1}},
		before.Assignments[1],
		{Primary: 1, Epoch: 3, SinceEpoch: 3, SourceMoveID: move, Origin: topology.Origin{Kind: topology.OriginMoved},
			InSync: topology.MemberSet{1, 2}, Wanted: topology.MemberSet{2}},
	}
	if got := s.Topology("", 0, nil); !slices.Equal(got.Assignments, want) || before.Shards() != 2 ||
		!slices.Equal(got.Firsts(), []uint32{0, 8192, 100}) {
		t.Errorf("ranges %v, assignments %+v", got.Firsts(), got.Assignments)
	}
	for name, late := range map[string]*Entry{
		"begin":      begin,
		"commit":     NewMoveCommit(0, move),
		"switchover": NewSwitchover(b, a.incarnationRef(), undivided, 100, false),
	} {
		if apply(late).Refused == Accepted {
			t.Errorf("%s: an entry from before the commit was accepted", name)
		}
	}
	apply(NewReplicaAdd(b, c.incarnationRef(), undivided))
	if s.holdsShardOf(b, c) {
		t.Error("a replica of the undivided shard has joined its set")
	}
}

func TestSplitRefusals(t *testing.T) {
	for want, prepare := range map[Refusal]*Entry{
		Splitting:        NewSplitBegin(1, 1, 9000, id("a")),
		Moving:           NewMoveBegin(0, 1, id("b")),
		HandoffPending:   NewLeaving(id("a"), 1),
		IneligibleTarget: NewLeaving(id("b"), 1),
	} {
		_, apply := bootstrapped(t, 2, "a", "b")
		apply(prepare)
		if got := apply(NewSplitBegin(0, 1, 1, id("b"))).Refused; got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
	s, apply := bootstrapped(t, MaxShards-1, "a")
	apply(NewMoveCommit(0, apply(NewSplitBegin(0, 1, 1, id("a"))).Move))
	if _, err := s.MiddleSlot(0); !errors.Is(err, SingleSlot) {
		t.Errorf("halving one slot: %v", err)
	}
	if r := apply(NewSplitBegin(1, 1, 20, id("a"))); r.Refused != TooManyShards {
		t.Errorf("splitting at the limit: %+v", r)
	}
}

// TestRestartWithStoredChild verifies that the catalog decides whether a child on a restarted member's disk counts.
func TestRestartWithStoredChild(t *testing.T) {
	for _, committed := range []bool{false, true} {
		s, apply := bootstrapped(t, 1, "a")
		move := apply(NewSplitBegin(0, 1, 100, id("a"))).Move
		if committed {
			apply(NewMoveCommit(0, move))
		}
		join, stored := rejoinEntry("a", 2, 'a', nil, 1), []topology.StoredShard{{Epoch: 1}, {Shard: 1, MoveID: move}}
		AddStoredShards(join, stored)
		if r := apply(join); !r.Changed || len(s.losses) > 0 || s.splitting() >= 0 || (s.Shards() == 2) != committed {
			t.Errorf("committed %v: result %+v, losses %v, shards %+v", committed, r, s.losses, s.shards)
		}
		rebuilt, err := Rebuild(NewBootstrap(id("d"), "", s.slots, testMember("a", 3, 1), 1), id("c"), 0, stored)
		if err != nil || len(rebuilt.losses) != 1 || rebuilt.losses[0].Kind != topology.LossStaleRecovery {
			t.Errorf("committed %v: rebuilt %+v, error %v", committed, rebuilt, err)
		}
	}
}

// TestPowerLossAfterSplit verifies that no log is rolled back to a point before a split, and that the loss is reported.
func TestPowerLossAfterSplit(t *testing.T) {
	s, apply := withRecoveryPoint(t, "abc")
	inFlight := NewRecoveryPoint(s.LastRecoveryPoint())
	move := apply(NewSplitBegin(0, 1, 100, id("b"), 3)).Move
	addReplicas(t, s, apply, "bc")
	apply(NewMoveCommit(0, move))
	if r := apply(inFlight); r.Refused != StaleEpoch || len(s.LastRecoveryPoint().Positions) > 0 {
		t.Fatalf("result %+v, recovery point %+v", r, s.LastRecoveryPoint())
	}
	for i := range s.members {
		apply(NewDown(&s.members[i], 0, nil, 1))
	}
	join := restartEntry("b", lostTail)
	AddStoredShards(join, []topology.StoredShard{{Shard: 2, Epoch: 2}})
	s.ByID(id("c")).DiskID = 0 // The join does not wait for a replica without a disk.
	if e := s.Prerequisite(join, View{}); e != nil {
		t.Fatalf("unexpected prerequisite %v", e)
	}
	apply(join)
	if len(s.losses) != 1 || s.losses[0].Kind != topology.LossPowerFailure {
		t.Errorf("losses: %+v", s.losses)
	}
}

func TestSplitAbortsIfChildWouldBeAtRisk(t *testing.T) {
	for name, change := range map[string]func(*State, func(*Entry) Result){
		"the source has a stale replica": dropRetained,
		"the target is stopping":         func(_ *State, apply func(*Entry) Result) { apply(NewLeaving(id("b"), 1)) },
	} {
		s, apply := bootstrapped(t, 1, "a", "b")
		addReplicas(t, s, apply, "ab ba")
		move := apply(NewSplitBegin(0, 1, 100, id("b"))).Move
		change(s, apply)
		apply(NewMoveCommit(0, move))
		if s.Shards() != 1 || s.splitting() >= 0 {
			t.Errorf("%s: the split was not aborted", name)
		}
	}
}
