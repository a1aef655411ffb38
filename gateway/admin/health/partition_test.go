package health

import (
	"fmt"
	"strings"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
)

func TestPartitions(t *testing.T) {
	type ways = map[int]map[int]int64
	nothing := func(*session.ClusterStatus) {}
	for name, c := range map[string]struct {
		lost        ways
		change      func(*session.ClusterStatus)
		first, says string
	}{
		"both tell":        {ways{1: {2: 9000}, 2: {1: 8000}}, nothing, "way_cut", "a and b have not reached each other for 9 s, though both are up."},
		"one tells":        {ways{3: {1: 200_000}}, nothing, "way_cut", "c has not reached a for 3 min"},
		"two cuts":         {ways{1: {2: 9000, 3: 6000}}, nothing, "way_cut", "a has not reached b for 9 s; a has not reached c for 6 s."},
		"seen by one":      {ways{1: {2: 9000}}, failSecondNode, "way_cut", "a has not reached b"},
		"a copy lacks":     {ways{1: {2: 9000}}, func(st *session.ClusterStatus) { st.Nodes[0].InSync = nil }, "way_cut", "cannot copy them"},
		"for a moment":     {ways{1: {2: 1000}}, nothing, "well", ""},
		"it may have died": {ways{1: {2: 1000}}, failSecondNode, "shards_unserved", ""},
		"it is down":       {ways{1: {2: 9000}}, func(st *session.ClusterStatus) { failSecondNode(st); st.Nodes[1].State = topology.Down.String() }, "shards_unserved", ""},
	} {
		t.Run(name, func(t *testing.T) {
			cluster := &Cluster{Status: threeNodes(2), Now: 100_000}
			cluster.Status.Self = 1
			c.change(cluster.Status)
			for n := 1; n <= 3; n++ {
				cluster.Nodes = append(cluster.Nodes, stats.Node{Number: n, Vitals: stats.Vitals{Connectivity: stats.Connectivity{Unreachable: c.lost[n]}}})
			}
			all := Evaluate(cluster)
			text := fmt.Sprint(all)
			if all[0].Name != c.first || !strings.Contains(text, c.says) || strings.Contains(text, "way_cut") != (c.first == "way_cut") {
				t.Error(text)
			}
		})
	}
}
