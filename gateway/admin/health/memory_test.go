package health

import (
	"strings"
	"testing"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// A memory warning must say what will actually happen to the node.
func TestMemoryFindingsNameTheConsequence(t *testing.T) {
	type vitals = stats.MemoryVitals
	for _, tc := range []struct {
		limit                   int64
		memory                  vitals
		wantSummary, wantDetail string
	}{
		{100, vitals{MaxMemory: 100, Policy: "noeviction", Container: 200}, "90%", "it refuses writes"},
		{100, vitals{MaxMemory: 100, Policy: "volatile-lru"}, "90%", "evicts keys that have a TTL"},
		{100, vitals{MaxMemory: 100, Policy: "allkeys-lru", Container: 200}, "The cluster is healthy", ""},
		{200, vitals{Policy: "allkeys-lru", Container: 200, Resident: 190}, "95%", "kill it when the container"},
		{100, vitals{MaxMemory: 500, Policy: "allkeys-lru", Container: 100}, "90%", "maxmemory is not below"},
		{0, vitals{Policy: "noeviction", Resident: 850}, "85%", "kill it when the machine"},
		{0, vitals{FullestShard: 3, ShardUtilization: 0.74}, "The cluster is healthy", ""},
		{0, vitals{FullestShard: 3, ShardUtilization: 0.75}, "Shard 3 on b is 75% full", "at most 14 GiB"},
		{0, vitals{FullestShard: 3, ShardUtilization: 1}, "Shard 3 on b is full", "refuses writes"},
	} {
		n := stats.NodeReport{Number: 2, MemoryLimit: tc.limit, MachineMemory: 1000}
		n.History = stats.Series{Step: 1, Samples: []stats.Sample{{Values: stats.Values{stats.Memory: 90}}}}
		n.Vitals.Memory, n.Vitals.Evicts = tc.memory, tc.memory.MaxMemory > 0 && tc.memory.Policy == "allkeys-lru"
		f := Evaluate(&Cluster{
			Status: threeNodeStatus(2), Nodes: []stats.NodeReport{n, {Number: 1}, {Number: 3}}, Now: 100_000,
		})[0]
		if !strings.Contains(f.Summary, tc.wantSummary) || !strings.Contains(f.Detail, tc.wantDetail) {
			t.Errorf("%+v: got %q %q, want %q and %q", tc.memory, f.Summary, f.Detail, tc.wantSummary, tc.wantDetail)
		}
	}
}

func TestHeadroomNamesEveryFullNode(t *testing.T) {
	st := threeNodeStatus(2)
	st.Headroom = &control.Headroom{FirstFull: 1}
	st.Nodes[2].Bytes, st.Nodes[2].Capacity = 100, 100
	if got := DescribeHeadroom(st); !strings.HasPrefix(got, "a and c are full") {
		t.Errorf("got %q", got)
	}
}

func TestDataMustFitWithoutLargestNode(t *testing.T) {
	for _, tc := range []struct {
		factor     int
		policy     string
		data       int64
		capacities [3]int64
		warns      bool
	}{
		{2, "noeviction", 90, [3]int64{100, 100, 100}, false},
		{2, "noeviction", 95, [3]int64{100, 100, 100}, true},
		{2, "noeviction", 50, [3]int64{40, 500, 500}, true},
		{2, "allkeys-lru", 150, [3]int64{100, 100, 100}, false},
		{3, "noeviction", 90, [3]int64{100, 100, 100}, false},
	} {
		c := &Cluster{Status: threeNodeStatus(tc.factor), Nodes: []stats.NodeReport{{Number: 1}}}
		c.Nodes[0].Vitals.Memory.Policy, c.Status.Placement.Bytes = tc.policy, tc.data
		for i, capacity := range tc.capacities {
			c.Status.Nodes[i].Capacity = capacity
		}
		if f := checkSpareMemory(c); (f != nil) != tc.warns {
			t.Errorf("%+v: got %+v", tc, f)
		}
	}
}
