package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

func TestCheckStop(t *testing.T) {
	twoNodes := func(c *Cluster) { c.Status.Nodes = c.Status.Nodes[:2] }
	for _, test := range []struct {
		want    string
		verdict Verdict
		change  func(*Cluster)
	}{
		{"Any one node can be stopped now.", SafeToStop, func(*Cluster) {}},
		{"Any one node can be stopped now.", SafeToStop, func(c *Cluster) {
			c.Status.Nodes = append(c.Status.Nodes, control.NodeStatus{Number: 4, Name: "drained", State: "leaving"})
		}},
		{"no quorum", NotYetSafe, func(c *Cluster) { c.Status.Quorum = false }},
		{"b is unreachable", NotYetSafe, func(c *Cluster) { failSecondNode(c.Status) }},
		{"b is leaving", NotYetSafe, func(c *Cluster) {
			c.Status.Nodes[1].State = "leaving"
			c.Status.Nodes = append(c.Status.Nodes, control.NodeStatus{Number: 4, State: "up"})
		}},
		{"b is stopping", NotYetSafe, func(c *Cluster) {
			c.Status.Nodes[1].State, c.Status.Nodes[1].Restarting = "leaving", true
		}},
		{"a is stalled", NotYetSafe, func(c *Cluster) { c.Status.Nodes[0].Stall = "shard 1 is blocked" }},
		{"c does not respond", NotYetSafe, func(c *Cluster) { c.Nodes = c.Nodes[:2] }},
		{"a cannot write", NotYetSafe, func(c *Cluster) { c.Nodes[0].Vitals.DiskFull = true }},
		{"a cannot reach", NotYetSafe, func(c *Cluster) { c.Nodes[0].Vitals.Unreachable = map[int]int64{2: 1} }},
		{"A handshake from a fails", NotYetSafe, func(c *Cluster) {
			c.Nodes[0].Vitals.Rejections = map[int]string{2: "unknown certificate authority"}
		}},
		{"The credentials of b", NotYetSafe, func(c *Cluster) {
			c.Nodes[1].Vitals.Problems = []string{"the cluster secret on disk differs from the one in use"}
		}},
		{"has just changed", NotYetSafe, func(c *Cluster) { c.Nodes[2].Epoch++ }},
		{"Losing a would lose quorum", NotYetSafe, func(c *Cluster) { c.Status.Voters = []topology.MemberNumber{1} }},
		{"4 shards of c", NotYetSafe, func(c *Cluster) { setReplicas(c.Status, 3, replicas{}) }},
		{"1 shard of a", NotYetSafe, func(c *Cluster) { c.Status.Shards[0].UnderReplicated = true }},
		{"No node has room", NotYetSafe, func(c *Cluster) { setReplicas(c.Status, 3, replicas{NoRoom: true}) }},
		{"12 shards", NotYetSafe, func(c *Cluster) { c.Status = threeNodeStatus(3) }},
		{"are returning", NotYetSafe, func(c *Cluster) { c.Status.Shards[0].ReturnsTo = 2 }},
		{"are moving", NotYetSafe, func(c *Cluster) { c.Status.Moves = []control.MoveStatus{{}} }},
		{"Single node", NeverSafe, func(c *Cluster) { c.Status.Nodes = c.Status.Nodes[:1] }},
		{"Replication is off", NeverSafe, func(c *Cluster) { c.Status.ReplicationFactor = 1 }},
		{"min-replicas-to-write (1)", NeverSafe, func(c *Cluster) { c.Nodes[1].Vitals.MinReplicas = 1 }},
		{"Add a node or a witness", NeverSafe, twoNodes},
		{"Add a node or a witness", NotYetSafe, func(c *Cluster) { // The third node may be about to join.
			twoNodes(c)
			c.Status.Nodes[1].Since = c.Now - 100
		}},
	} {
		c := reporting(threeNodeStatus(2))
		test.change(c)
		if got := CheckStop(c); got.Verdict != test.verdict || !strings.Contains(got.String(), test.want) {
			t.Errorf("got %d (%s), want %d (%s)", got.Verdict, got, test.verdict, test.want)
		}
	}
}

func TestDrainedNodeIsNeededForItsImport(t *testing.T) {
	st := threeNodeStatus(2)
	st.Nodes = append(st.Nodes, control.NodeStatus{Number: 4, Name: "d", State: "leaving"})
	c := reporting(st)
	c.Nodes = append(c.Nodes, stats.NodeReport{Number: 4})
	for local, want := range map[bool]string{false: "d is drained and safe to stop", true: "Do not stop d yet"} {
		c.report(4).Vitals.Import = &stats.Import{Local: local}
		if got, _ := StopAdvice(c); !strings.HasPrefix(got, want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
