package catalog

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// copied makes the logs of members have copies: "ab ac bc" are those of a's at b and c, and b's at c.
func addReplicas(t *testing.T, s *State, apply func(*Entry) Result, pairs string) {
	t.Helper()
	for pair := range strings.FieldsSeq(pairs) {
		primary := s.ByID(id(pair[:1]))
		var present []topology.StoredShard
		for i := range s.Shards() {
			present = append(present, topology.StoredShard{Shard: i, Epoch: s.Assignment(i).Epoch})
		}
		if err := apply(NewReplicaAdd(primary, s.ByID(id(pair[1:])).incarnationRef(), present)).Err(); err != nil {
			t.Fatal(pair, err)
		}
	}
}

// TestTakeOvers: who has a copy takes over from a member that is down, if it was heard just now and nothing is lost.
func TestFailoverActions(t *testing.T) {
	for _, c := range []struct {
		name, copies, down, silent, want string
		change                           func(s *State)
	}{
		{name: "no copy", down: "a"},
		{name: "nobody is down", copies: "ab ac"},
		{name: "a copy", copies: "ab", down: "a", want: "2 takes over from 1, process 1"},
		{name: "two copies", copies: "ab ac", down: "a", want: "2 takes over from 1, process 1"},
		{name: "the first does not answer any more", copies: "ab ac bc cb", down: "a", silent: "b", want: "3 takes over from 1, process 1"},
		{name: "only the silent one has a holder", copies: "ab ac bc", down: "a", silent: "b"},
		{name: "the next in the ring has dropped the other", copies: "ac ab", down: "a", want: "2 takes over from 1, process 1"},
		{name: "neither does", copies: "ab ac", down: "a", silent: "bc"},
		{name: "the first is down, too", copies: "ab ac", down: "ab", want: "3 takes over from 1, process 1"},
		{name: "the first leaves", copies: "ab ac", down: "a", want: "3 takes over from 1, process 1",
			change: func(s *State) { s.ByID(id("b")).Leaving = true }},
		{name: "the only one leaves", copies: "ab", down: "a", want: "2 takes over from 1, process 1",
			change: func(s *State) { s.ByID(id("b")).Leaving = true }},
		{name: "the only one rests, and has no shards", copies: "ab", down: "a", change: func(s *State) { s.ByID(id("b")).Restarting = true }},
		{name: "the only one rests, and has a shard to lend", copies: "ab", down: "a", want: "2 takes over from 1, process 1",
			change: func(s *State) { s.ByID(id("b")).Restarting, s.shards[1].Primary = true, 2 }},
		{name: "the first rests, and has no shards", copies: "ab ac bc", down: "a", want: "3 takes over from 1, process 1",
			change: func(s *State) { s.ByID(id("b")).Restarting = true }},
		{name: "the copy lacks a shard", copies: "ab", down: "a", change: func(s *State) { s.shards[1].UnderReplicated = true }},
		{name: "a member without shards has promises", copies: "bc", down: "b", want: "3 takes over from 2, process 2"},
	} {
		s, apply := bootstrapped(t, 2, "a", "b", "c", "d")
		addReplicas(t, s, apply, c.copies)
		for _, who := range c.down {
			apply(NewDown(s.ByID(id(string(who))), 0, nil, 1))
		}
		if c.change != nil {
			c.change(s)
		}
		lastHeartbeat := func(m *Member) (HeartbeatInfo, bool) {
			ago := int64(maxCandidateHeartbeatAge)
			if strings.Contains(c.silent, m.ID[:1]) {
				ago++
			}
			return HeartbeatInfo{Age: ago, MaxClusterVersion: ClusterVersion}, m.ID != id("d")
		}
		actions := failoverActions(s, View{LastHeartbeat: lastHeartbeat, At: 5})
		if got := formatActions(s, actions); got != c.want {
			t.Errorf("%s: %q, want %q", c.name, got, c.want)
		}
		for _, a := range actions {
			if r := apply(a.(Propose).Entry); !r.Changed {
				t.Errorf("%s: %+v", c.name, r)
			}
		}
		if again := failoverActions(s, View{LastHeartbeat: lastHeartbeat}); len(again) > 0 {
			t.Errorf("%s: then %v", c.name, again)
		}
	}
}

// TestHeirEndsFirst: a takeover was proposed while its heir was lending its last shards. It is refused, as the heir may have ended.
func TestFailoverToStoppedMemberIsRefused(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	s.shards[1].Primary = 2
	addReplicas(t, s, apply, "ab bc")
	apply(NewGracefulRestart(s.ByID(id("b")), false, 1))
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	late := failoverActions(s, View{})[0].(Propose).Entry
	if err := apply(NewSwitchover(s.ByID(id("b")), s.ByID(id("c")).incarnationRef(), []topology.StoredShard{{Shard: 1, Epoch: 1}}, true)).Err(); err != nil {
		t.Fatal(err)
	}
	if r := apply(late); r.Refused != IneligibleTarget {
		t.Errorf("the takeover: %+v", r)
	}
	if err := s.removeMissingMembers(func(m *Member) bool { return m.Number != 1 }, &Loads{}, 2); err != nil || s.shards[0].Primary != 2 {
		t.Errorf("an operator says that it is there, and the shard is at %d: %v", s.shards[0].Primary, err)
	}
}

// TestForgetWhileHeirEnds: the copy at a member that stays takes over from one that is forgotten.
func TestRemoveSkipsStoppingReplica(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	addReplicas(t, s, apply, "ab ac bc")
	apply(NewGracefulRestart(s.ByID(id("b")), false, 1))
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	remove, err := s.NewRemove(id("a"), nil, 2)
	if err != nil {
		t.Fatal(err)
	}
	if r := apply(s.Prerequisite(remove, View{})); r.Refused != Accepted || s.shards[0].Primary != 3 {
		t.Errorf("the takeover: %+v, and the shard is at %d", r, s.shards[0].Primary)
	}
}

// TestSick: who reaches nobody is taken down if its copy is up, and a third member shows that it is not the copy's fault.
func TestShouldFailOverIsolated(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	silent := ""
	view := View{LastHeartbeat: func(m *Member) (HeartbeatInfo, bool) { return HeartbeatInfo{}, !strings.Contains(silent, m.ID[:1]) }}
	failsOver := func() bool { return s.ShouldFailOverIsolated(s.ByID(id("a")), view) }
	if failsOver() {
		t.Error("nobody could take over")
	}
	addReplicas(t, s, apply, "ab")
	if !failsOver() {
		t.Error("it may go on alone")
	}
	for _, silent = range []string{"b", "c"} {
		if failsOver() {
			t.Errorf("%s is silent, and a is taken down", silent)
		}
	}
	silent = ""
	s.shards[0].UnderReplicated = true
	if failsOver() {
		t.Error("a shard would be lost")
	}
}

// TestWantedCopies: the setting is clamped to the supported range.
func TestReplicationFactor(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	for value, want := range map[string]int{"": topology.DefaultReplicationFactor, "0": 1, "-3": 1, "2": 2, "5": 5, "6": 5} {
		apply(NewSettings("replication-factor", value))
		if got := s.ReplicationFactor(); got != want {
			t.Errorf("%q: %d copies", value, got)
		}
	}
}

// TestBareUntilCovered: a holder may have a shard only in its copy of the dead process, which it keeps while the shard is bare. So that
// ends by the owner's word that all have it, not when the last copy becomes a holder.
func TestUnderReplicatedUntilMarked(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b", "c", "d")
	addReplicas(t, s, apply, "ab ac bc")
	apply(NewFailover(s.ByID(id("a")), s.ByID(id("b")), true, nil, 1))
	addReplicas(t, s, apply, "bd")
	if a := s.Assignment(0); !a.UnderReplicated || !a.ReplicatedOn(s.ByID(id("c")).IncarnationID) || !a.ReplicatedOn(s.ByID(id("d")).IncarnationID) {
		t.Fatalf("c and d are to be holders: %+v", a)
	}
	apply(NewMarkReplicated(s.ByID(id("b")), []topology.StoredShard{{Shard: 0, Epoch: s.Assignment(0).Epoch}}))
	if a := s.Assignment(0); a.UnderReplicated || a.SurvivingReplicas != (incarnationSet{}) {
		t.Errorf("all have it: %+v", a)
	}
}

// TestHandedFirst: shards are handed over to a process that has died, while its next one asks to join. That must look for them on its disk, before
// they begin empty, or an heir takes over that lacks them.
func TestUnclaimedShards(t *testing.T) {
	for _, found := range []topology.StoredShard{{Epoch: 2}, {}} {
		s, apply := bootstrapped(t, 1, "a", "b", "c")
		addReplicas(t, s, apply, "ab bc")
		a, b := s.ByID(id("a")), s.ByID(id("b"))
		join := NewJoin(testMember("b", 2, 'b'), nil, 1)
		join.GetJoin().Ended = 1
		RestartInfo{ReplicaLogs: []topology.IncarnationID{a.IncarnationID}}.AddTo(join)
		apply(NewSwitchover(a, b.incarnationRef(), []topology.StoredShard{{Epoch: 1}}, false))
		if first, r := s.Prerequisite(join, View{}), apply(join); first != nil || r.Refused != UnclaimedShards {
			t.Fatalf("first %v, then %+v", first, r)
		}
		AddStoredShards(join, []topology.StoredShard{found})
		if r := apply(join); r.Refused == UnclaimedShards || found.Epoch != 0 && (r.Refused != Accepted || s.Assignment(0).LostAt != 0) {
			t.Errorf("with %+v: %+v, %+v", found, r, s.Assignment(0))
		}
	}
}
