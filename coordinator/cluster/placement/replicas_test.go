package placement

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"pgregory.net/rapid"
)

// parseMembers returns one member per letter, which names its zone. A capital letter means that the member is down, and
// a following '-' that it is leaving.
func parseMembers(zones string) (members []topology.Member) {
	for _, z := range zones {
		if z == '-' {
			members[len(members)-1].State = topology.Leaving
			continue
		}
		m := topology.Member{Number: topology.MemberNumber(len(members) + 1), Zone: string(z | 0x20)}
		if z < 'a' {
			m.State = topology.Down
		}
		members = append(members, m)
	}
	return members
}

func TestReplicas(t *testing.T) {
	for _, c := range []struct {
		members string
		count   int
		want    string // the replicas of each member
	}{
		{"a", 1, "[[]]"},
		{"ab", 0, "[[] []]"},
		{"aa", 1, "[[2] [1]]"},
		{"aaa", 1, "[[2] [3] [1]]"},
		{"aaa", 2, "[[2 3] [3 1] [1 2]]"},
		{"aaa", 4, "[[2 3] [3 1] [1 2]]"},
		{"aAa", 1, "[[3] [3] [1]]"},
		{"aa-a", 1, "[[3] [3] [1]]"},
		{"aabb", 1, "[[3] [4] [2] [1]]"}, // the ring is 1 3 2 4
		{"abca", 1, "[[2] [4] [1] [3]]"}, // the ring is 1 2 4 3
		{"abc", 1, "[[2] [3] [1]]"},
		// The other zone is preferred, no matter how many replicas its member then hosts.
		{"aaab", 1, "[[4] [4] [4] [2]]"},
		{"aaab", 2, "[[4 2] [4 3] [4 1] [2 3]]"},
		{"aabbcc", 2, "[[3 5] [4 6] [5 2] [6 1] [2 4] [1 3]]"},
	} {
		members := parseMembers(c.members)
		var got [][]topology.MemberNumber
		for i := range members {
			got = append(got, Replicas(members, members[i].Number, c.count))
		}
		if fmt.Sprint(got) != c.want {
			t.Errorf("%s, %d replicas: got %v, want %s", c.members, c.count, got, c.want)
		}
	}
	if got := Replicas(parseMembers("ab"), 9, 1); got != nil {
		t.Errorf("a non-member has replicas: %v", got)
	}
}

// TestReplicasAreSpread verifies that each member gets as many replicas as possible, in as many zones as possible. If
// the zones are equal in size, every member must host the same number of replicas. In a single-zone cluster, adding a
// member must change only a few members' replicas.
func TestReplicasAreSpread(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		perZone, zones := rapid.IntRange(1, 5).Draw(t, "members per zone"), rapid.IntRange(1, 4).Draw(t, "zones")
		replicaCount := rapid.IntRange(1, topology.MaxReplicationFactor-1).Draw(t, "replicas")
		text := ""
		for range perZone {
			text += "abcd"[:zones]
		}
		members, hosted := parseMembers(text), map[topology.MemberNumber]int{}
		for i := range members {
			replicas := Replicas(members, members[i].Number, replicaCount)
			seen := map[string]bool{members[i].Zone: true}
			for _, replica := range replicas {
				hosted[replica]++
				seen[members[replica-1].Zone] = true
			}
			unique := slices.Compact(slices.Sorted(slices.Values(replicas)))
			if len(unique) != min(replicaCount, len(members)-1) || slices.Contains(unique, members[i].Number) ||
				len(seen) != min(zones, replicaCount+1) {
				t.Fatalf("%s: the replicas of member %d are %v", text, i+1, replicas)
			}
		}
		for n, count := range hosted {
			if count != min(replicaCount, len(members)-1) {
				t.Fatalf("%s: member %d hosts %d replicas: %v", text, n, count, hosted)
			}
		}
		if zones > 1 {
			return
		}
		grown, changed := parseMembers(text+"a"), 0
		for i := range members {
			if !slices.Equal(Replicas(members, members[i].Number, replicaCount),
				Replicas(grown, members[i].Number, replicaCount)) {
				changed++
			}
		}
		if changed > replicaCount {
			t.Fatalf("%s: adding a member changed the replicas of %d members", text, changed)
		}
	})
}

// TestUnequalZonesShareReplicas verifies that with replication factor 2, every member hosts exactly one replica,
// provided that no zone has more than half of the members.
func TestUnequalZonesShareReplicas(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		text := rapid.StringMatching(`[a-d]{2,16}`).Draw(t, "zones")
		for _, zone := range text {
			if 2*strings.Count(text, string(zone)) > len(text) {
				t.Skip("one zone has most of the members")
			}
		}
		members, hosted := parseMembers(text), map[topology.MemberNumber]int{}
		for _, m := range members {
			hosted[Replicas(members, m.Number, 1)[0]]++
		}
		if len(hosted) != len(members) {
			t.Fatalf("%s: the members host these numbers of replicas: %v", text, hosted)
		}
	})
}
