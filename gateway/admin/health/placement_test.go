package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/coordinator/cluster/placement"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// placedCluster returns three nodes that run BullMQ. If the cause makes them dense, a is the hub and b its replica.
func placedCluster(cause placement.Cause, percentFull int64) *Cluster {
	st := threeNodeStatus(2)
	if cause < placement.SetSparse {
		st.Placement.Hub, st.Nodes[0].Shards, st.Nodes[1].Shards, st.Nodes[2].Shards = 1, len(st.Shards), 0, 0
		for i := range st.Shards {
			st.Shards[i].Primary = 1
		}
		setReplicas(st, 1, replicas{InSync: members{2}})
	}
	st.Placement.SetDensity(placement.Density{
		Cause: cause, Data: percentFull << 20, Capacity: 100 << 20, CanSpread: true, LinkedPerSec: 900,
	})
	c := reporting(st)
	c.Nodes[0].Vitals.Spanning = stats.SuggestedPattern{Pattern: "bull:*:", Rate: 900}
	return c
}

func TestPlacementIsExplained(t *testing.T) {
	for cause := placement.SetDense; cause.String() != ""; cause++ {
		if ExplainPlacement(placedCluster(cause, 0)) == nil {
			t.Errorf("%v has no explanation", cause)
		}
	}
	for _, tc := range []struct {
		cause         placement.Cause
		percentFull   int64
		finding, want string
	}{
		{placement.Contended, 1, "healthy", "Only the hub and its replicas hold data, so there is none on c."},
		{placement.Contended, 69, "healthy", "At 80%, the shards spread"},
		{placement.Contended, 70, "hub_memory", "(now 900 per second) will then span nodes"},
		{placement.Overloaded, 1, "hub_busy", "Adding nodes will not help"},
		{placement.SetDense, 75, "healthy", "The shards never spread"},
		{placement.NoRoom, 120, "healthy", "The data takes 120%"},
		{placement.TooLarge, 75, "key_pattern", "only below 60%"},
		{placement.EvictsAllKeys, 1, "key_pattern", "sparse although transactions contend"},
	} {
		c := placedCluster(tc.cause, tc.percentFull)
		findings, explanation := Evaluate(c), ExplainPlacement(c)
		text := findings[0].Detail + explanation.Summary + explanation.Detail
		if len(findings) != 1 || findings[0].Name != tc.finding || !strings.Contains(text, tc.want) ||
			strings.Count(text, "add 'bull:*:' --rename-keys") != 1 || strings.Contains(text, "still empty") {
			t.Errorf("%+v: got %+v and %+v", tc, findings, explanation)
		}
	}
}

func TestFullHubNeedsMoreThanANewNode(t *testing.T) {
	c := placedCluster(placement.SetDense, 100)
	c.Nodes[0].Vitals.Memory.Exhausted = true
	if f := Evaluate(c)[0]; !strings.Contains(f.Detail, "only if you set placement to sparse") {
		t.Errorf("got %+v", f)
	}
}
