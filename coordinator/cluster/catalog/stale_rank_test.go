package catalog

import (
	"errors"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// withStaleCopies returns a catalog with one shard on a, whose replicas b and c were dropped at the positions 100 and
// 200. The members named in down are down.
func withStaleCopies(t *testing.T, down string) (*State, func(*Entry) Result) {
	s, apply := bootstrapped(t, 1, "a", "b", "c")
	apply(NewSettings("replication-factor", "3"))
	addReplicas(t, s, apply, "ab ac")
	for i := range s.members {
		if s.members[i].DiskID = testDiskID; i > 0 {
			e := NewReplicaDrop(&s.members[0], s.members[i].incarnationRef(), false)
			e.GetReplicaDrop().Retained, e.GetReplicaDrop().Committed = true, uint64(100*i)
			apply(e)
		}
	}
	for _, letter := range down {
		apply(NewDown(s.ByID(id(string(letter))), 0, nil, 1))
	}
	if err := s.Restore(s.Snapshot()); err != nil {
		t.Fatal(err)
	}
	return s, apply
}

// joinAt returns the join entry of a, whose log ends at position.
func joinAt(s *State, condition topology.StoreCondition, position uint64) *Entry {
	e := joinOfA(s, condition)
	e.GetJoin().Position = position
	return e
}

func TestDamagedStoreRanksAmongStaleCopies(t *testing.T) {
	for _, c := range []struct {
		down     string
		position uint64
		wait     string
		primary  topology.MemberNumber // once any wait has been overridden
	}{
		{"a", 250, "pass", 1}, {"a", 150, "pass", 3}, {"ab", 50, "pass", 3}, {"abc", 250, "pass", 1},
		{"ac", 150, "stale_copy c", 1}, {"ac", 50, "stale_copy c", 2}, {"abc", 50, "stale_copy bc", 1},
	} {
		s, apply := withStaleCopies(t, c.down)
		l, join := &silentLeader{t: t, s: s}, joinAt(s, topology.StoreDamaged, c.position)
		l.expect(join, c.wait)
		l.waiting.Resume(s, s.members[0].Name, 0)
		l.expect(join, "pass")
		if err := apply(join).Err(); err != nil || s.shards[0].Primary != c.primary || len(s.losses) == 0 {
			t.Errorf("%+v: the shard is %+v, error %v", c, s.shards[0], err)
		}
	}
}

func TestJoinCorrectsRankOfStaleCopy(t *testing.T) {
	for position, want := range map[uint64]topology.MemberSet{50: {2, 3}, 150: {3, 2}} {
		s, apply := withStaleCopies(t, "c")
		copies := []topology.StoredShard{{Epoch: 1, Position: position}}
		apply(restartEntry("c", RestartInfo{Condition: topology.StoreDamaged, Copies: copies}))
		if s.shards[0].Stale != want {
			t.Errorf("at position %d, the stale members are %v", position, s.shards[0].Stale)
		}
	}
}

// A lost tail is no damage, so only a shard that would restart empty makes such a store wait for stale copies.
func TestShardIsNotEmptiedWhileCopyIsDown(t *testing.T) {
	s, _ := withStaleCopies(t, "abc")
	l := newSilentLeader(t, s)
	l.expect(joinAt(s, topology.StoreLostTail, 50), "pass")
	for ; l.view.Now < 2000*s.replaceAfterSeconds(); l.view.Now += 1000 {
		l.expect(restartEntry("a", lostTail), "stale_copy bc")
	}
	s.members[1].DiskID = 0
	l.expect(restartEntry("a", lostTail), "stale_copy c")
	l.expect(restartEntry("c", lostTail), "pass") // This request shows that c has lost its copy.
	l.expect(restartEntry("a", lostTail), "pass")
}

func TestDamagedStoreWithEarlierTenureBeatsEmptyShard(t *testing.T) {
	s, apply := withStaleCopies(t, "abc")
	join := joinAt(s, topology.StoreDamaged, 50)
	s.shards[0].Epoch, s.shards[0].SinceEpoch = 3, 3
	apply(join)
	if s.shards[0].Primary != 1 || s.shards[0].Origin.Kind != topology.OriginStaleReplica {
		t.Errorf("the shard is %+v", s.shards[0])
	}
}

func TestForgottenCopyIsNotPromoted(t *testing.T) {
	s, apply := withStaleCopies(t, "a")
	if r := apply(NewForgetCopies(2, []int{0}, s.epoch-1)); r.Refused != StaleEpoch {
		t.Errorf("a delayed entry: %+v", r)
	}
	apply(NewForgetCopies(3, []int{0}, s.epoch))
	apply(restartEntry("a", RestartInfo{}))
	if s.shards[0].Primary != 2 {
		t.Errorf("the shard is %+v", s.shards[0])
	}
}

// The replica has stored the log up to position 100, of which only 90 is known to be committed.
func TestPrimaryMustReachCommitPositionOfReplica(t *testing.T) {
	info := replicaOfA
	info.ReplicaCommits = []LogPosition{{1, 90}}
	for position, wait := range map[uint64]string{89: "damaged b", 90: "pass"} {
		s, apply, l := withAllDown(t)
		short, replica := position < 90, restartEntry("b", info)
		l.expect(replica, "pass")
		l.expect(joinAt(s, topology.StoreIntact, position), wait)
		err := errors.Join(apply(replica).Err(), s.Restore(s.Snapshot()))
		r := apply(joinAt(s, topology.StoreIntact, position))
		if err != nil || (r.Refused == FailoverPending) != short {
			t.Errorf("position %d, after the replica: %+v, error %v", position, r, err)
		}

		s, apply, _ = withAllDown(t)
		primary := joinAt(s, topology.StoreIntact, position)
		err = errors.Join(apply(primary).Err(), s.Restore(s.Snapshot()), apply(replica).Err())
		if err != nil || (len(s.losses) > 0) != short {
			t.Errorf("position %d, before the replica: losses %+v, error %v", position, s.losses, err)
		}
	}
}

// A rollback brings back the shards that have left a node since the recovery point.
func TestRollbackComesBeforeWaitForCopies(t *testing.T) {
	s, _ := withStaleCopies(t, "abc")
	s.members[0].RollbackTo = 40
	l := newSilentLeader(t, s)
	l.expect(restartEntry("a", lostTail), "pass")
	l.expect(restartEntry("a", RestartInfo{RolledBackTo: 40}), "stale_copy bc")
}

func TestOnlyDamagedNodesKeepWaitingForEachOther(t *testing.T) {
	for condition, want := range map[topology.StoreCondition]string{
		topology.StoreLostTail: "pass", topology.StoreDamaged: "stale_copy b",
	} {
		s, _, l := withAllDown(t)
		s.members[0].InSync = nil
		var joins []*Entry
		for i, letter := range []string{"a", "b"} {
			sh := &s.shards[i]
			sh.Primary = topology.MemberNumber(1 + i)
			sh.clearSet()
			sh.Stale = topology.NewMemberSet(3 - sh.Primary)
			copies := []topology.StoredShard{{Shard: 1 - i, Epoch: 1}}
			joins = append(joins, restartEntry(letter, RestartInfo{Condition: condition, Copies: copies}))
		}
		for ; l.view.Now < maxRequestAge; l.view.Now += 1000 {
			l.expect(joins[0], "stale_copy b")
			l.expect(joins[1], "stale_copy a")
		}
		l.expect(joins[0], want)
		l.expect(joins[1], "stale_copy a")
	}
}
