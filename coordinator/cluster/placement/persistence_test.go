package placement

import (
	"slices"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

func TestEvacuationKeepsShardsOnDisk(t *testing.T) {
	const up, leaving, down = topology.Up, topology.Leaving, topology.Down
	for name, tc := range map[string]struct {
		source, second Member
		want           topology.MemberNumber // 0 if the shard must not move
	}{
		"another disk is up":        {Member{Persistent: true}, Member{State: up, Persistent: true}, 2},
		"another disk is stopping":  {Member{Persistent: true}, Member{State: leaving, Persistent: true}, 0},
		"another disk is down":      {Member{Persistent: true}, Member{State: down, Persistent: true}, 0},
		"there is no other disk":    {Member{Persistent: true}, Member{State: up}, 3},
		"the source has no disk":    {Member{}, Member{State: up, Persistent: true}, 2},
		"the only disk is stopping": {Member{}, Member{State: leaving, Persistent: true}, 3},
	} {
		tc.source.Number, tc.source.State, tc.second.Number = 1, leaving, 2
		// The third member has no disk, and the fewest slots.
		members := []Member{tc.source, tc.second, {Number: 3, State: up}}
		var got topology.MemberNumber
		for _, m := range Plan([]Shard{{Primary: 1, Slots: 1}, {Primary: 2, FirstSlot: 1, Slots: 1}}, members, 0) {
			if m.Shard == 0 {
				got = m.To
			}
		}
		if got != tc.want {
			t.Errorf("%s: the shard moves to %d, want %d", name, got, tc.want)
		}
	}
}

func TestReplicasOfPersistentMemberPreferDisks(t *testing.T) {
	members := make([]topology.Member, 4)
	for i, disk := range []uint64{1, 0, 0, 1} {
		members[i].Number, members[i].State, members[i].DiskID = topology.MemberNumber(i+1), topology.Up, disk
	}
	if got := Replicas(members, 1, 2); !slices.Equal(got, []topology.MemberNumber{4, 2}) {
		t.Errorf("the replicas of a persistent member are %v", got)
	}
	if got := Replicas(members, 2, 1); !slices.Equal(got, []topology.MemberNumber{3}) {
		t.Errorf("the replicas of a member without a disk are %v", got)
	}
}
