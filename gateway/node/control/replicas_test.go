package control

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

type set = topology.MemberSet

// The members of topologyWith, other than the primary, which has the number 1.
const (
	up1 = iota + 2
	up2
	restarted
	down
	drained
)

// topologyWith returns a cluster at factor 2 whose shards all belong to the node a, which is in the given
// state. The assignments list only the replicas.
func topologyWith(state topology.State, shards ...topology.Assignment) *topology.Topology {
	topo := &topology.Topology{Slots: topology.EvenSlots(len(shards)), ReplicationFactor: 2}
	for i, name := range []string{"a", "up1", "up2", "restarted", "down", "drained"} {
		m := topology.Member{Number: topology.MemberNumber(i + 1), Name: name}
		m.IncarnationID, m.DiskID = topology.IncarnationID(i+1), 1
		topo.Members = append(topo.Members, m)
		if i > 0 {
			topo.Members[0].InSync = append(topo.Members[0].InSync,
				topology.Replica{Member: m.Number, IncarnationID: m.IncarnationID})
		}
	}
	topo.Member(1).State, topo.Member(restarted).IncarnationID = state, 99
	topo.Member(down).State, topo.Member(drained).State = topology.Down, topology.Leaving
	for _, a := range shards {
		a.Primary, a.InSync = 1, set{1}.With(a.InSync.Members()...)
		topo.Assignments = append(topo.Assignments, a)
	}
	return topo
}

func statusWith(state topology.State, shards ...topology.Assignment) *ClusterStatus {
	return StatusOf(topologyWith(state, shards...))
}

func heldBy(n topology.MemberNumber) topology.Assignment {
	return topology.Assignment{InSync: set{n}, Wanted: set{n}}
}

// Each case is the second shard of a primary whose first shard is fully replicated.
func TestShardsAreJudgedOneByOne(t *testing.T) {
	for name, tc := range map[string]struct {
		shard               topology.Assignment
		want                string // InSync, Syncing and UnderReplicated
		drainedNodeIsNeeded bool
	}{
		"another replica":   {heldBy(up2), "[3] [] false", false},
		"being replaced":    {topology.Assignment{InSync: set{up1}, Wanted: set{up2}}, "[2] [3] false", false},
		"being repaired":    {topology.Assignment{Wanted: set{up1}}, "[] [2] true", true},
		"no place":          {topology.Assignment{}, "[] [] true", true},
		"replica is down":   {heldBy(down), "[] [] true", true},
		"replica restarted": {heldBy(restarted), "[] [4] true", true},
		"not confirmed": {
			topology.Assignment{InSync: set{up1}, Inherited: set{up1}, Wanted: set{up1}}, "[2] [] true", true,
		},
		"leaves the drained node": {topology.Assignment{InSync: set{drained}, Wanted: set{up1}}, "[6] [2] false", true},
		"fits on no other node":   {topology.Assignment{InSync: set{drained}}, "[6] [] false", true},
	} {
		st := statusWith(topology.Up, heldBy(up1), tc.shard)
		s := &st.Shards[1]
		if got := fmt.Sprint(s.InSync, s.Syncing, s.UnderReplicated); got != tc.want || st.Shards[0].UnderReplicated {
			t.Errorf("%s: got %s, want %s; the first shard is %+v", name, got, tc.want, st.Shards[0])
		}
		if got := len(st.AwaitingReplicas(st.Node(drained))) > 0; got != tc.drainedNodeIsNeeded {
			t.Errorf("%s: the drained node is needed: %t", name, got)
		}
	}
}

// Before a node is removed, the operator must hear of every shard that would lose writes, and of every disk that may
// still have them.
func TestRemoval(t *testing.T) {
	type shards = []topology.Assignment
	stale := topology.Assignment{Stale: set{down, up2}}
	for name, tc := range map[string]struct {
		shards   shards
		wantLoss string
		needed   bool // the node that is down may have the last replica of a shard
	}{
		"restored":             {shards{heldBy(restarted)}, "", false},
		"restored and in sync": {shards{heldBy(restarted), heldBy(up1)}, "", false},
		"restored and down":    {shards{{InSync: set{restarted, down}}}, "", false},
		"failover is delayed":  {shards{heldBy(up1), heldBy(up2)}, "can lose its latest writes", false},
		"one has no replica":   {shards{heldBy(restarted), {}}, "all keys in 1 of its 2 shards", false},
		"one is down":          {shards{heldBy(restarted), heldBy(down)}, "all keys in 1 of its 2 shards", true},
		"stale and down":       {shards{{Stale: set{down}}}, "all keys in its 1 shard", true},
		"one is stale": {
			shards{heldBy(restarted), stale}, "writes to 1 of its 2 shards, because only a stale replica on up2", false,
		},
		"stale and empty": {shards{{}, stale}, "which no running node has, and the latest writes to 1 of", false},
	} {
		st := statusWith(topology.Down, tc.shards...)
		if got := st.RemovalLoss(st.Node(1)); !strings.Contains(got, tc.wantLoss) || tc.wantLoss == "" && got != "" {
			t.Errorf("%s: got %q, want %q", name, got, tc.wantLoss)
		}
		advice := st.BeforeRemoval(st.Node(1))
		if !strings.Contains(advice, "Restart a with its own --dir instead") ||
			strings.Contains(advice, "before you have restarted down") != tc.needed {
			t.Errorf("%s: the advice is %q", name, advice)
		}
		if slices.Contains(st.DependentsOf(st.Node(down)), "a") != tc.needed ||
			(st.RemovalLoss(st.Node(down)) != "") != tc.needed {
			t.Errorf("%s: the removal of the replica loses %q", name, st.RemovalLoss(st.Node(down)))
		}
	}
}

func TestSyncProgress(t *testing.T) {
	missing, replaced := topology.Assignment{Wanted: set{up1}}, topology.Assignment{InSync: set{up1}, Wanted: set{up2}}
	st := statusWith(topology.Up, heldBy(up1), missing, missing, replaced)
	// The primary of this shard has not reported yet.
	st.Shards[2].Primary, st.Shards[2].Keys = up2, 500
	st.EstimateSyncs([]SyncReport{{Shard: 1, Millis: 1000, KeysSent: 100, KeysLeft: 300}}, 0)
	want := SyncProgress{Repairing: 2, Replacing: 1, ETA: 8000}
	if st.Sync != want || st.Nodes[0].SyncETA != 3000 || st.FullyReplicated() != 2 {
		t.Errorf("got %+v, and %d for the primary; want %+v", st.Sync, st.Nodes[0].SyncETA, want)
	}
}

func TestMarkUnplaced(t *testing.T) {
	topo := topologyWith(topology.Up, heldBy(up1), topology.Assignment{Wanted: set{up1}}, heldBy(down),
		topology.Assignment{}, topology.Assignment{})
	st := StatusOf(topo)
	st.Planned = []PlannedMove{{Shard: 3, Reason: "repair"}}
	st.MarkUnplaced(topo)
	for i, s := range st.Shards {
		if s.NoRoom != (i == 4) {
			t.Errorf("shard %d: %+v", i, s.ShardReplicas)
		}
	}
}
