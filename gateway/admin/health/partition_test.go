package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

func TestPartitions(t *testing.T) {
	type unreachable = map[int]map[int]int64
	noChange := func(*control.ClusterStatus) {}
	for name, c := range map[string]struct {
		lost                unreachable
		change              func(*control.ClusterStatus)
		wantFirst, wantText string
	}{
		"both report it": {unreachable{1: {2: 9000}, 2: {1: 8000}}, noChange, "network_partition",
			"a and b have been unable to reach each other for 9 s, although both are up."},
		"one reports it": {unreachable{3: {1: 200_000}}, noChange, "network_partition",
			"c has been unable to reach a for 3 min"},
		"two partitions": {unreachable{1: {2: 9000, 3: 6000}}, noChange, "network_partition",
			"a has been unable to reach b for 9 s; a has been unable to reach c for 6 s."},
		"unreachable from the queried node": {unreachable{1: {2: 9000}}, failSecondNode, "network_partition",
			"a has been unable to reach b"},
		"replica missing": {unreachable{1: {2: 9000}}, func(st *control.ClusterStatus) {
			setReplicas(st, 1, replicas{})
		}, "network_partition", "cannot sync a replica"},
		"too brief":            {unreachable{1: {2: 1000}}, noChange, "healthy", ""},
		"node may have failed": {unreachable{1: {2: 1000}}, failSecondNode, "shards_unavailable", ""},
		"node is down": {unreachable{1: {2: 9000}}, func(st *control.ClusterStatus) {
			failSecondNode(st)
			st.Nodes[1].State = topology.Down.String()
		}, "shards_unavailable", ""},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := &Cluster{Status: threeNodeStatus(2), Now: 100_000}
			cluster.Status.Self = 1
			c.change(cluster.Status)
			for n := 1; n <= 3; n++ {
				cluster.Nodes = append(cluster.Nodes, stats.NodeReport{
					Number: n, Vitals: stats.Vitals{Connectivity: stats.Connectivity{Unreachable: c.lost[n]}},
				})
			}
			findings := Evaluate(cluster)
			text := fmt.Sprint(findings)
			if findings[0].Name != c.wantFirst || !strings.Contains(text, c.wantText) ||
				strings.Contains(text, "network_partition") != (c.wantFirst == "network_partition") {
				t.Error(text)
			}
		})
	}
}
