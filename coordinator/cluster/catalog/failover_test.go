package catalog

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/clusterversion"
	"github.com/troupedb/troupe/actors/topology"
)

// failoverTo returns a Failover entry with one candidate, as the leader proposes it once m's data is known to be gone.
// It is a promotion of last resort if m does not wait for the candidate.
func failoverTo(m, candidate *Member, processExited bool, keys []KeyCount, at int64) *Entry {
	e := NewFailover(m, []*Member{candidate}, processExited, keys, at)
	e.GetFailover().Partial, e.GetFailover().LastResort = true, !m.hasInSyncStore(candidate)
	return e
}

// firstCandidate returns the best running replica of m, if there is one, and reports whether m can fail over.
func firstCandidate(s *State, m *Member) (first *Member, complete bool) {
	if candidates := s.candidates(m, m.keptRunning); candidates != nil {
		first = candidates[0]
	}
	return first, s.CanFailOver(m)
}

// addReplicas adds wanted and in-sync replicas. For example, "ab ac bc" makes b and c replicas of a, and c a replica of
// b.
func addReplicas(t *testing.T, s *State, apply func(*Entry) Result, pairs string) {
	t.Helper()
	for pair := range strings.FieldsSeq(pairs) {
		primary := s.ByID(id(pair[:1]))
		for _, sh := range s.shardsOf(primary) {
			sh.Wanted = sh.Wanted.With(s.ByID(id(pair[1:])).Number)
		}
		var present []topology.StoredShard
		for i := range s.Shards() {
			present = append(present, topology.StoredShard{Shard: i, Epoch: s.Assignment(i).Epoch})
		}
		if err := apply(NewReplicaAdd(primary, s.ByID(id(pair[1:])).incarnationRef(), present)).Err(); err != nil {
			t.Fatal(pair, err)
		}
	}
}

// TestFailoverActions verifies that a down member fails over only if each of its shards has a responsive replica.
func TestFailoverActions(t *testing.T) {
	spread := func(s *State) {
		s.shards[0].forget(3)
		s.shards[1].forget(2)
	}
	for _, c := range []struct {
		name, replicas, down, unresponsive, want string
		change                                   func(s *State)
	}{
		{name: "no replica", down: "a"},
		{name: "no member is down", replicas: "ab ac"},
		{name: "one replica", replicas: "ab", down: "a", want: "[2]"},
		{name: "two replicas", replicas: "ac ab", down: "a", want: "[2 3]"},
		{name: "first replica is unresponsive", replicas: "ab ac", down: "a", unresponsive: "b", want: "[3]"},
		{name: "both replicas are unresponsive", replicas: "ab ac", down: "a", unresponsive: "bc"},
		{name: "first replica is also down", replicas: "ab ac", down: "ab", want: "[3]"},
		{name: "each replica has one shard", replicas: "ab ac", down: "a", change: spread, want: "[2 3]"},
		{name: "the replica of one shard is unresponsive", replicas: "ab ac", down: "a", unresponsive: "c",
			change: spread},
		{name: "the replica of one shard is down", replicas: "ab ac", down: "ac", change: spread},
		{name: "first replica is leaving", replicas: "ab ac", down: "a", want: "[3 2]",
			change: func(s *State) { s.ByID(id("b")).Leaving = true }},
		{name: "only replica is leaving", replicas: "ab", down: "a", want: "[2]",
			change: func(s *State) { s.ByID(id("b")).Leaving = true }},
		{name: "only replica is restarting and has no shards", replicas: "ab", down: "a", change: func(s *State) {
			s.ByID(id("b")).Restarting = true
		}},
		{name: "only replica is restarting but still has a shard", replicas: "ab", down: "a", want: "[2]",
			change: func(s *State) {
				s.ByID(id("b")).Restarting, s.shards[1].Primary = true, 2
				s.shards[1].clearSet()
			}},
		{name: "first replica is restarting and has no shards", replicas: "ab ac bc", down: "a", want: "[3]",
			change: func(s *State) { s.ByID(id("b")).Restarting = true }},
		{name: "replica lacks a shard", replicas: "ab", down: "a", change: func(s *State) {
			s.shards[1].clearSet()
		}},
		{name: "member has just given up its last shard", replicas: "bc", down: "b", want: "[3]"},
	} {
		s, apply := bootstrapped(t, 2, "a", "b", "c", "d")
		addReplicas(t, s, apply, c.replicas)
		for _, letter := range c.down {
			apply(NewDown(s.ByID(id(string(letter))), 0, nil, 1))
		}
		if c.change != nil {
			c.change(s)
		}
		lastHeartbeat := func(m *Member) (HeartbeatInfo, bool) {
			age := int64(maxCandidateHeartbeatAgeMillis)
			if strings.Contains(c.unresponsive, m.ID[:1]) {
				age++
			}
			return HeartbeatInfo{Age: age, MaxClusterVersion: clusterversion.Current}, m.ID != id("d")
		}
		actions := NewController(0).failoverActions(s, View{LastHeartbeat: lastHeartbeat, At: 5})
		got, _, _ := strings.Cut(strings.TrimPrefix(formatActions(s, actions), "promote members "), " for member")
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
		for _, a := range actions {
			if r := apply(a.(Propose).Entry); !r.Changed {
				t.Errorf("%s: %+v", c.name, r)
			}
		}
		if again := NewController(0).failoverActions(s, View{LastHeartbeat: lastHeartbeat}); len(again) > 0 {
			t.Errorf("%s: unexpected further actions %v", c.name, again)
		}
	}
}

// TestFailoverToStoppedMemberIsRefused proposes a failover while the candidate is handing off its last shard. The entry
// must be refused, because the candidate may have stopped by then.
func TestFailoverToStoppedMemberIsRefused(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	s.shards[1].Primary, s.shards[1].InSync = 2, topology.MemberSet{2}
	addReplicas(t, s, apply, "ab bc")
	apply(NewGracefulRestart(s.ByID(id("b")), false, 1))
	apply(NewDown(s.ByID(id("a")), 0, nil, 1))
	late := NewController(0).failoverActions(s, View{})[0].(Propose).Entry
	if err := apply(NewSwitchover(s.ByID(id("b")), s.ByID(id("c")).incarnationRef(),
		[]topology.StoredShard{{Shard: 1, Epoch: 1}}, 100, true)).Err(); err != nil {
		t.Fatal(err)
	}
	if r := apply(late); r.Refused != IneligibleTarget {
		t.Errorf("delayed failover: %+v", r)
	}
	if err := s.removeMissingMembers(func(m *Member) bool { return m.Number != 1 }, &Loads{}, 2); err != nil ||
		s.shards[0].Primary != 2 {
		t.Errorf("recovery with the candidate present left the shard on member %d: %v", s.shards[0].Primary, err)
	}
}

// TestRemoveSkipsStoppingReplica verifies that a removed member fails over to a replica that is not shutting down.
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
		t.Errorf("failover: %+v; the shard is on member %d", r, s.shards[0].Primary)
	}
}

// TestShouldFailOverPartitioned verifies that a partitioned member fails over only if its replica is up and a third
// member is responsive, which shows that the replica is not the partitioned side.
func TestShouldFailOverPartitioned(t *testing.T) {
	s, apply := bootstrapped(t, 2, "a", "b", "c")
	unresponsive := ""
	view := View{LastHeartbeat: func(m *Member) (HeartbeatInfo, bool) {
		return HeartbeatInfo{}, !strings.Contains(unresponsive, m.ID[:1])
	}}
	failsOver := func() bool { return s.ShouldFailOverPartitioned(s.ByID(id("a")), view) }
	if failsOver() {
		t.Error("failover without a replica")
	}
	addReplicas(t, s, apply, "ab")
	if !failsOver() {
		t.Error("the partitioned member was allowed to continue alone")
	}
	for _, unresponsive = range []string{"b", "c"} {
		if failsOver() {
			t.Errorf("failover even though %s is unresponsive", unresponsive)
		}
	}
	unresponsive = ""
	s.shards[0].clearSet()
	if failsOver() {
		t.Error("failover even though a shard would be lost")
	}
}

// TestReplicationFactor checks that the setting is clamped to the supported range.
func TestReplicationFactor(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a")
	for value, want := range map[string]int{
		"": topology.DefaultReplicationFactor, "0": 1, "-3": 1, "2": 2, "5": 5, "6": 5,
	} {
		apply(NewSettings("replication-factor", value))
		if got := s.ReplicationFactor(); got != want {
			t.Errorf("setting %q gives a replication factor of %d", value, got)
		}
	}
}

// TestInheritedReplicaMustConfirm verifies that a replica that stays in a set at a failover can be promoted at once,
// but stays in it at a switchover only once it has applied the new primary's log.
func TestInheritedReplicaMustConfirm(t *testing.T) {
	for confirms, want := range map[string]topology.MemberSet{"bd": {4, 2}, "bd bc": {4, 2, 3}} {
		s, apply := bootstrapped(t, 1, "a", "b", "c", "d")
		apply(NewSettings("replication-factor", "3"))
		addReplicas(t, s, apply, "ab ac bc dc")
		b, c, d, sh := s.ByID(id("b")), s.ByID(id("c")), s.ByID(id("d")), &s.shards[0]
		apply(failoverTo(s.ByID(id("a")), b, true, nil, 1))
		if promoted, complete := firstCandidate(s, b); promoted != c || !complete || !sh.IsUnderReplicated() {
			t.Fatalf("after the failover: %+v", sh)
		}
		addReplicas(t, s, apply, confirms)
		if sh.IsUnderReplicated() == want.Contains(c.Number) {
			t.Errorf("after adding %s: %+v", confirms, sh)
		}
		apply(NewSwitchover(b, d.incarnationRef(), []topology.StoredShard{{Epoch: sh.Epoch}}, 100, false))
		if sh.InSync != want {
			t.Errorf("after adding %s and a switchover: %+v", confirms, sh)
		}
	}
}

// TestInterruptedSwitchover switches a shard over to b after b has died, while b's next incarnation is trying to join.
// The shard must neither restart empty nor fail over to a replica that lacks it, if b's disk has its base.
func TestInterruptedSwitchover(t *testing.T) {
	s, apply := bootstrapped(t, 1, "a", "b", "c")
	addReplicas(t, s, apply, "ab bc")
	a, b := s.ByID(id("a")), s.ByID(id("b"))
	b.DiskID = testDiskID
	apply(NewGracefulRestart(a, false, 1))
	apply(NewSwitchover(a, b.incarnationRef(), []topology.StoredShard{{Epoch: 1}}, 100, true))
	base := s.Assignment(0).Origin.Base
	for incarnation := uint64(2); incarnation < 4; incarnation++ { // b crashes again before it opens the shard.
		join := NewJoin(testMember("b", incarnation, 'b'), nil, 1)
		join.GetJoin().Member.DiskId = testDiskID
		join.GetJoin().Ended = incarnation - 1
		RestartInfo{Copies: []topology.StoredShard{{Epoch: 1}}}.AddTo(join)
		if prerequisite, r := s.Prerequisite(join, View{}), apply(join); prerequisite != nil || r.Refused != Accepted {
			t.Fatalf("prerequisite %v, join result %+v", prerequisite, r)
		}
		if got := s.Assignment(0); got.Primary != b.Number || got.Origin.Base != base || got.LostAt != 0 {
			t.Errorf("after the join: %+v", got)
		}
	}
}

// TestEarlyFailoverIsCheckedWhenApplied verifies that an early failover is refused if, since the leader's check, the
// replica has been dropped or the primary has gained a shard that the replica lacks.
func TestEarlyFailoverIsCheckedWhenApplied(t *testing.T) {
	for _, change := range []string{"none", "drop", "new shard"} {
		s, apply := bootstrapped(t, 2, "a", "b", "c")
		a, b, c := s.ByID(id("a")), s.ByID(id("b")), s.ByID(id("c"))
		addReplicas(t, s, apply, "ab")
		s.shards[1].Primary, s.shards[1].InSync = c.Number, topology.MemberSet{c.Number}
		s.shards[1].Wanted = topology.MemberSet{}
		e := s.EarlyFailover(a, b, View{})
		switch change {
		case "drop":
			apply(NewReplicaDrop(a, b.incarnationRef(), false))
		case "new shard":
			apply(NewMoveCommit(1, apply(NewMoveBegin(1, 1, a.ID)).Move))
		}
		if r := apply(e); (r.Refused == Accepted) != (change == "none") {
			t.Errorf("change %q: got %+v", change, r)
		}
	}
}
