package main

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/stats"
)

// afterDrain returns the status of a cluster in which n3 has been drained, and n1 and n2 replicate each other.
func afterDrain() *control.ClusterStatus {
	st := &control.ClusterStatus{Shards: []control.ShardStatus{{Primary: 1}, {Primary: 2}}}
	st.ReplicationFactor = 2
	for i := 1; i <= 3; i++ {
		st.Nodes = append(st.Nodes,
			control.NodeStatus{Number: topology.MemberNumber(i), ID: testID(i), Name: fmt.Sprint("n", i), State: "up"})
	}
	st.Nodes[0].Shards, st.Nodes[0].InSync = 1, []topology.MemberNumber{2}
	st.Nodes[1].Shards, st.Nodes[1].InSync = 1, []topology.MemberNumber{1}
	st.Nodes[2].State = "leaving"
	return st
}

func TestDrainResult(t *testing.T) {
	const keepRunning = "do not stop it yet: the shards of n2 are"
	for name, c := range map[string]struct {
		change func(*control.ClusterStatus)
		want   string
	}{
		"replicated": {func(*control.ClusterStatus) {}, "can be stopped without data loss"},
		"holds the only in-sync replica": {
			func(st *control.ClusterStatus) { st.Nodes[1].InSync[0] = 3 }, keepRunning,
		},
		"moved shard not replicated": {
			func(st *control.ClusterStatus) { st.Shards[1].UnderReplicated = true }, keepRunning,
		},
		"holds the data of a failed node": {
			func(st *control.ClusterStatus) { st.Nodes[1].State, st.Nodes[1].StoredAt = "down", 3 }, keepRunning,
		},
		"too few nodes": {
			func(st *control.ClusterStatus) { st.ReplicationFactor = 3 }, "2 nodes left for a replication factor of 3",
		},
	} {
		st := afterDrain()
		c.change(st)
		if got := drainResult(st, &st.Nodes[2]); !strings.Contains(got, c.want) {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestDrainWarnings(t *testing.T) {
	for _, c := range []struct {
		shardMB int64
		drained []string
		want    string
	}{
		{2, []string{testID(3)}, ""},
		{4, []string{testID(3)}, "need about 25 MB, but the remaining nodes have 16 MB"},
		{2, []string{testID(2), testID(3)}, "leaves 1 node for a replication factor of 2"},
	} {
		var usage []stats.Node
		for i := 1; i <= 3; i++ {
			usage = append(usage,
				stats.Node{Number: i, MemoryLimit: 8 << 20, Shards: []stats.Shard{{Bytes: c.shardMB << 20}}})
		}
		got := strings.Join(drainWarnings(afterDrain(), usage, c.drained), "\n")
		if !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
