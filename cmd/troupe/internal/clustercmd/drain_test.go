package clustercmd

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// afterDrain returns the status of a cluster in which n3 has been drained, and n1 and n2 replicate each other.
func afterDrain() *control.ClusterStatus {
	st := &control.ClusterStatus{Shards: []control.ShardStatus{{Primary: 1, Up: true}, {Primary: 2, Up: true}}}
	st.ReplicationFactor = 2
	for i := 1; i <= 3; i++ {
		st.Nodes = append(st.Nodes,
			control.NodeStatus{Number: topology.MemberNumber(i), ID: statustest.NodeID(i), Name: fmt.Sprint("n", i),
				State: "up"})
	}
	st.Nodes[0].Shards, st.Shards[0].InSync = 1, []topology.MemberNumber{2}
	st.Nodes[1].Shards, st.Shards[1].InSync = 1, []topology.MemberNumber{1}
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
			func(st *control.ClusterStatus) { st.Shards[1].InSync[0] = 3 }, keepRunning,
		},
		"moved shard not replicated": {
			func(st *control.ClusterStatus) { st.Shards[1].UnderReplicated = true }, keepRunning,
		},
		"holds the data of a failed node": {
			func(st *control.ClusterStatus) {
				st.Nodes[1].State, st.Shards[1].Up, st.Shards[1].Restored = "down", false, []topology.MemberNumber{3}
			}, keepRunning,
		},
		"holds the only in-sync replica of one shard of several": {
			func(st *control.ClusterStatus) {
				st.Shards = append(st.Shards, st.Shards[1])
				st.Shards[2].InSync = []topology.MemberNumber{3}
			}, keepRunning,
		},
		"too few nodes": {
			func(st *control.ClusterStatus) { st.ReplicationFactor = 3 }, "2 nodes left for a replication factor of 3",
		},
	} {
		st := afterDrain()
		c.change(st)
		got, err := drainResult(&health.Cluster{Status: st}, &st.Nodes[2])
		if !strings.Contains(fmt.Sprint(got, err), c.want) || (err != nil) != (c.want == keepRunning) {
			t.Errorf("%s: got %q and the error %v, want %q", name, got, err, c.want)
		}
	}
}

func TestDrainOfImportingNode(t *testing.T) {
	c := &health.Cluster{Status: afterDrain(), Nodes: []stats.NodeReport{{Number: 3}}}
	c.Nodes[0].Vitals.Import = &stats.Import{Local: true}
	got, err := drainResult(c, c.Status.Node(3))
	if err == nil || !strings.Contains(err.Error(), "it runs the import") {
		t.Errorf("got %q and the error %v", got, err)
	}
}

func TestDrainAsksOnlyIfItCostsRedundancy(t *testing.T) {
	st := &control.ClusterStatus{}
	for _, id := range []string{"a", "b", "c", "witness"} {
		st.Nodes = append(st.Nodes, control.NodeStatus{ID: id, Name: id, State: "up"})
	}
	st.ReplicationFactor, st.Nodes[3].Witness = 2, true
	if warning := drainWarning(st, []string{"a"}); warning != "" {
		t.Errorf("with two nodes and a witness left: %s", warning)
	}
	st.Nodes[0].State, st.Nodes[1].State = "leaving", "leaving"
	if warning := drainWarning(st, []string{"a", "b"}); warning != "" {
		t.Errorf("for drains that have begun: %s", warning)
	}
}
