package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/control"
)

// splittingCluster ends every split at once with the given outcome.
type splittingCluster struct {
	fakeCluster
	outcome control.SplitStatus
}

func (c *splittingCluster) Split(context.Context, int, topology.MemberNumber) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.st.Splits = append(c.st.Splits, c.outcome)
	return c.err
}

func (*splittingCluster) LastAbort() (uint64, string) { return 7, "the cutover timed out" }

func TestSplitReportsOutcome(t *testing.T) {
	for want, c := range map[string]*splittingCluster{
		"The new shard 4 on node-2 has slots 2048-4095.": {
			outcome: control.SplitStatus{ID: 7, NewShard: 4, FirstSlot: 2048, LastSlot: 4095, ToName: "node-2"},
		},
		"keeps all of its slots: the cutover timed out": {outcome: control.SplitStatus{ID: 7, Aborted: true}},
		"another shard is being split":                  {fakeCluster: fakeCluster{err: catalog.Splitting}},
	} {
		c.st = statustest.ThreeNodeStatus()
		c.st.Splits = []control.SplitStatus{{ID: 3, Aborted: true}} // An earlier split must not be taken for this one.
		out, err := runCommand(t.Context(), "cluster", "split", "0", "node-2", "--port", startTestNode(t, c))
		if !strings.Contains(fmt.Sprint(out, err), want) || (err == nil) != (c.outcome.NewShard != 0) {
			t.Errorf("got %q, %v; want %q", out, err, want)
		}
	}
}

// largeClusterStatus returns the status of 100 nodes with 1,000 shards, one of which is being split. The given number
// of nodes are down.
func largeClusterStatus(down int) *control.ClusterStatus {
	topo := &topology.Topology{Slots: topology.EvenSlots(1000), Self: 1, Voters: []topology.MemberNumber{1, 2, 3}}
	for i := range 1000 {
		topo.Assignments = append(topo.Assignments, topology.Assignment{Primary: topology.MemberNumber(i%100 + 1)})
	}
	topo.Assignments[0].MoveTarget, topo.Assignments[0].SplitAt = 2, 8
	for n := 1; n <= 100; n++ {
		m := topology.Member{Number: topology.MemberNumber(n), Name: fmt.Sprint("node-", n), Host: "127.0.0.1"}
		if n > 100-down {
			m.State = topology.Down
		}
		topo.Members = append(topo.Members, m)
	}
	st := control.StatusOf(topo)
	for i := range st.Nodes {
		st.Nodes[i].Keys = int64(1000 + i)
	}
	for i := range 50 {
		st.Splits = append(st.Splits, control.SplitStatus{
			At: statustest.Now, Shard: i, NewShard: 950 + i, FirstSlot: 8, LastSlot: 15,
			FromName: "node-1", ToName: "node-2", Reason: "data_size",
		})
	}
	return st
}

func TestStatusOfLargeCluster(t *testing.T) {
	for _, c := range []struct {
		view           statusView
		down, maxBytes int
		want           []string
	}{
		{statusView{}, 1, 2000, []string{
			"node-100 ", "98 nodes with 10 shards and 1,001 to 1,098 keys each", "split of shard 0  node-1  node-2",
			"Shard 49 on node-1 split off shard 999 (slots 8-15) to node-2: evening out data size",
		}},
		{statusView{}, 33, 4000, []string{"330 of 1000 shards are unavailable", "29 more nodes"}},
		{statusView{allNodes: true, listShards: true}, 0, 64_000, []string{"\nnode-50 ", "splitting off slots 8-"}},
	} {
		var out strings.Builder
		if err := c.view.show(&out, largeClusterStatus(c.down), time.UnixMilli(statustest.Now)); err != nil {
			t.Fatal(err)
		}
		for _, want := range c.want {
			if !strings.Contains(out.String(), want) || out.Len() > c.maxBytes {
				t.Fatalf("want %q in at most %d bytes, got %d:\n%.5000s", want, c.maxBytes, out.Len(), out.String())
			}
		}
	}
}
