package clustercmd

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// The table explains a surplus replica, a replica that is not being synced, and a node that has not reported.
func TestNodeTableExplainsReplicas(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.ReplicationFactor, st.Nodes[2].State = 2, topology.Up.String()
	st.Shards[0].InSync, st.Shards[0].Syncing = []topology.MemberNumber{3}, []topology.MemberNumber{2}
	st.Shards[1].InSync = []topology.MemberNumber{2}
	st.Sync.Replacing, st.Sync.ETA = 1, statustest.Now+5000
	for maxMemory, want := range map[int64]string{
		200: "node-2 (1, replacement, syncing), node-3 (1)",
		100: "node-2 (1, replacement, waiting, may not fit), node-3 (1)",
	} {
		reports := []stats.NodeReport{{Number: 1, Shards: []stats.Shard{{Bytes: 80}}}, {Number: 2}}
		reports[1].Vitals.Memory.MaxMemory = maxMemory
		reports[1].History.Samples = []stats.Sample{{Values: stats.Values{stats.Memory: 40}}}
		var out strings.Builder
		new(statusView).printNodes(&out, st, reports, time.UnixMilli(statustest.Now))
		showSyncs(&out, &health.Cluster{Status: st, Nodes: reports}, time.UnixMilli(statustest.Now))
		if strings.Contains(out.String(), "About 5 s left") == strings.Contains(want, "waiting") {
			t.Errorf("want an estimate only if no replica is waiting:\n%s", out.String())
		}
		if !strings.Contains(out.String(), want) || !strings.Contains(out.String(), "up, no recent report\n") {
			t.Errorf("want %q, and no recent report from node-3:\n%s", want, out.String())
		}
	}
}

const wantStatus = "1 of 4 shards are unavailable.\nnode-3 stopped responding 5 min ago. Its shards wait " +
	"without a time limit. Its data has no replica and is not on disk, so restarting or removing it empties its " +
	"1 shard.\n" +
	"Remove node-3 and lose all keys in its 1 shard: `troupe cluster remove node-3`.\n" +
	"Runbook: https://github.com/troupedb/troupe/blob/main/docs/operating/monitoring.md#shards_unavailable\n\n" +
	"NODE    ADDRESS        ZONE  SHARDS  KEYS       MEMORY       STATE\n" +
	"node-1  10.0.0.1:6379  b     2       1,234,567  25% of 4 GB  up, this node\n" +
	"node-2  10.0.0.2:6380  c     1       10         -            leaving for 60 min\n" +
	"node-3  10.0.0.3:6381  d     1       187,497    -            down for 60 min\n\n" +
	"The cluster has room for about 6 GB more data before node-1 is full.\n\n" +
	"MOVE     FROM    TO      PROGRESS             KEYS LEFT  REASON\n" +
	"shard 2  node-2  node-1  [#####-------]  45%  550        requested by an operator\n"

const wantShards = `
Cluster shop (99999999), epoch 40, catalog leader node-2; voters: node-1, node-2, node-3

SHARD  SLOTS        NODE    EPOCH  KEYS       STATE
0      0-4095       node-1  5      1,234,000  up
1      4096-8191    node-1  7      567        up
2      8192-12287   node-2  6      10         up, moving to node-1
3      12288-16383  node-3  4      -          DOWN, lost about 70 keys 3 min ago
`

func TestStatusTable(t *testing.T) {
	for shards, want := range map[bool]string{false: wantStatus, true: wantStatus + wantShards} {
		var out strings.Builder
		view := statusView{listShards: shards}
		st := statustest.ThreeNodeStatus()
		slices.Reverse(st.Nodes) // nodes are sorted by name, regardless of input order
		if err := view.show(&out, st, time.UnixMilli(statustest.Now)); err != nil {
			t.Fatal(err)
		}
		if got := out.String(); got != want {
			t.Errorf("got\n%s\nwant\n%s", got, want)
		}
	}
}

// The status shows that a down node's data is on its disk and can be recovered.
func TestStatusShowsDataOnDisk(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.Nodes[2].OnDisk = true
	var out strings.Builder
	if err := (&statusView{}).show(&out, st, time.UnixMilli(statustest.Now)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{"Restart node-3 with its own --dir", "down for 60 min, data on disk\n"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing:\n%s", want, out.String())
		}
	}
}

// The status shows replicas, recent failovers and under-replicated shards.
func TestStatusShowsReplicas(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.ReplicationFactor = 2
	st.Shards[0].InSync, st.Shards[1].InSync = []topology.MemberNumber{2}, []topology.MemberNumber{2}
	st.Shards[2].UnderReplicated, st.Shards[2].Syncing = true, []topology.MemberNumber{1}
	st.Sync = control.SyncProgress{Repairing: 1, ETA: statustest.Now + 12_000}
	st.Failovers = []control.FailoverStatus{
		{From: 2, To: 1, At: statustest.Now - 48*3_600_000, Shards: 9},
		{FromName: "removed", ToName: "node-1", At: statustest.Now - 60_000, UnresponsiveMillis: 2600, Shards: 1},
	}
	var out strings.Builder
	if err := (&statusView{listShards: true}).show(&out, st, time.UnixMilli(statustest.Now)); err != nil {
		t.Fatal(err)
	}
	for _, want := range []string{
		"MEMORY       REPLICAS          STATE\n", "4 GB  node-2            up, this node\n",
		"-            node-1 (syncing)  leaving", "187,497    -  ",
		"\n\n60 s ago: node-1 took over 1 shard from removed, which had been unresponsive for 2.6 s\n\nCluster",
		"up, under-replicated, moving",
		"\nRepair: 3 of 4 shards are fully replicated, with 1 left to copy. About 12 s left.\n",
		"SLOTS        NODE    REPLICAS          EPOCH",
	} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing:\n%s", want, out.String())
		}
	}
}

// The table shows current key counts, replicas and drained nodes.
func TestNodeTableUsesReports(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.ReplicationFactor, st.Voters = 2, []topology.MemberNumber{1}
	st.Shards[0].InSync, st.Shards[1].InSync = []topology.MemberNumber{2}, []topology.MemberNumber{2}
	st.Nodes[1].Shards = 0
	reports := []stats.NodeReport{
		{Number: 1, Shards: []stats.Shard{{Shard: 0, Keys: 40}, {Shard: 1, Keys: 2}}},
		{Number: 2},
	}
	updateKeyCounts(st, reports)
	var out strings.Builder
	new(statusView).printNodes(&out, st, reports, time.UnixMilli(statustest.Now))
	for _, want := range []string{"\t2\t42\t25% of 4 GB\tnode-2\tup", "\t0\t0\t-\t-\tdrained\n", "\t187,497\t"} {
		if !strings.Contains(out.String(), want) {
			t.Errorf("%q is missing:\n%s", want, out.String())
		}
	}
}

// The first line of the status summarizes the cluster's health.
func TestHealthSummary(t *testing.T) {
	makeHealthy := func(st *control.ClusterStatus) {
		st.Moves = nil
		st.Nodes[2].State, st.Shards[3].Up = "up", true
	}
	for want, change := range map[string]func(*control.ClusterStatus){
		"The cluster is healthy": makeHealthy,
		"The cluster is healthy, but replication is off.": func(st *control.ClusterStatus) {
			moves := st.Moves
			makeHealthy(st)
			st.Moves = moves
		},
		"This node has lost quorum.": func(st *control.ClusterStatus) {
			makeHealthy(st)
			st.ApplyLocalView(false, func(topology.MemberNumber) bool { return true })
		},
		"2 of 4 shards are unavailable.": func(st *control.ClusterStatus) { // before the catalog marks the node as down
			st.ApplyLocalView(true, func(n topology.MemberNumber) bool { return n == 2 })
		},
	} {
		st := statustest.ThreeNodeStatus()
		change(st)
		var out strings.Builder
		new(statusView).printHealth(&out, st, []stats.NodeReport{{Number: 1}, {Number: 3}},
			time.UnixMilli(statustest.Now))
		if got := out.String(); !strings.HasPrefix(got, want) ||
			allShardsAvailable(st) != strings.Contains(want, "healthy") {
			t.Errorf("%+v, want %s", got, want)
		}
	}
}

func TestStatusGroupsAdjacentShards(t *testing.T) {
	st := control.StatusOf(topology.SingleNode(topology.EvenSlots(1024)))
	for i := range st.Shards {
		st.Shards[i].Keys, st.Shards[i].Epoch = 1, uint64(i)
	}
	st.Shards[7].LostAt = statustest.Now - 1000
	var out strings.Builder
	view := statusView{listShards: true}
	if err := view.show(&out, st, time.UnixMilli(statustest.Now)); err != nil {
		t.Fatal(err)
	}
	_, got, _ := strings.Cut(out.String(), "\nSHARD ")
	for i, want := range []string{"0-6 0-111 6 7 up", "7 112-127 7 1 up, lost data", "8-1023 128-16383 1023 1,016 up"} {
		line := strings.Fields(strings.Split(got, "\n")[i+1])
		text := strings.Join(append(line[:2:2], line[3:]...), " ") // drop the node column
		if !strings.HasPrefix(text, want) {
			t.Errorf("line %d: %q, want %q", i+1, text, want)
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

func TestBackupStateWithoutQuorum(t *testing.T) {
	for point, want := range map[int64]string{0: "unknown without quorum", 1: "the newest restore point is"} {
		var out strings.Builder
		showBackup(&out, &control.ClusterStatus{Backup: &stats.Backup{URL: "/b", Point: point}}, nil)
		if !strings.Contains(out.String(), want) {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}

func TestMovePercent(t *testing.T) {
	for m, want := range map[*control.MoveStatus]string{
		{KeysLeft: -1, BytesLeft: -1}: "in progress", {KeysSent: 1, KeysLeft: 3}: "25%",
		{KeysLeft: -1, Bytes: 1, BytesLeft: 1}: "50%",
		{}:                                     "in progress", {KeysSent: 5}: "100%",
	} {
		if got := movePercent(m); got != want {
			t.Errorf("%+v: %s, want %s", m, got, want)
		}
	}
}
