package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/stats"
)

const wantStatus = "1 of 4 shards are unavailable.\nnode-3 stopped responding 5 min ago. Its shards wait " +
	"without a time limit. Its data has no replica and is not on disk, so restarting or removing it empties its " +
	"1 shard.\n" +
	"Remove node-3 and lose all keys in its 1 shard: `troupe cluster remove node-3`.\n\n" +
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

// fakeCluster is a control.Cluster that records the calls made to it. During a drain, each status request moves one
// shard off the node; once the node is empty, the next request transfers its vote.
type fakeCluster struct {
	control.Cluster
	mu    sync.Mutex
	st    *control.ClusterStatus
	calls []string
	err   error
	// failsWhenDrained makes the second node go down once it is drained.
	failsWhenDrained bool
}

func (f *fakeCluster) record(format string, args ...any) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, fmt.Sprintf(format, args...))
	return f.err
}

// takeCalls returns the recorded calls and clears the list.
func (f *fakeCluster) takeCalls() string {
	f.mu.Lock()
	defer f.mu.Unlock()
	defer func() { f.calls = nil }()
	return strings.Join(f.calls, ", ")
}

func (f *fakeCluster) Status(context.Context) (*control.ClusterStatus, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	copied := *f.st
	copied.Nodes = append([]control.NodeStatus(nil), f.st.Nodes...)
	if slices.Contains(f.calls, "drain 2") && f.failsWhenDrained {
		copied.Nodes[1].State = "down"
	}
	if len(f.calls) > 0 && f.calls[0] == "drain 1" {
		f.st.Nodes[0].State = "leaving"
		if f.st.Nodes[0].Shards == 0 {
			f.st.Voters = f.st.Voters[1:]
		}
		f.st.Nodes[0].Shards = max(0, f.st.Nodes[0].Shards-1)
	}
	return &copied, nil
}
func (f *fakeCluster) Rebalance(context.Context) (int, error) { return 3, f.record("rebalance") }
func (f *fakeCluster) Drain(_ context.Context, _ bool, nodes ...topology.MemberNumber) (err error) {
	for _, n := range nodes {
		err = f.record("drain %d", n)
	}
	return err
}
func (f *fakeCluster) Remove(_ context.Context, n topology.MemberNumber) error {
	return f.record("remove %d", n)
}
func (f *fakeCluster) Resume(_ context.Context, name string) error {
	return f.record("resume %s", name)
}

func (f *fakeCluster) Recover(context.Context) error {
	f.mu.Lock()
	f.st.Quorum, f.st.Missing, f.st.Moves, f.st.Nodes = true, nil, nil, f.st.Nodes[:1]
	for i := range f.st.Shards {
		f.st.Shards[i].Up = true
	}
	f.mu.Unlock()
	return f.record("recover")
}
func (f *fakeCluster) Move(_ context.Context, shard int, to topology.MemberNumber) error {
	return f.record("move %d to %d", shard, to)
}

func (f *fakeCluster) Split(_ context.Context, shard int, to topology.MemberNumber) error {
	return f.record("split %d to %d", shard, to)
}

// testCluster is a fakeCluster, or a type that embeds one.
type testCluster interface {
	control.Cluster
	wrap(base control.Cluster)
}

// wrap makes base handle the methods that f does not define.
func (f *fakeCluster) wrap(base control.Cluster) { f.Cluster = base }

// startTestNode starts an in-process node and returns its port. If c is not nil, the node uses it as its cluster.
func startTestNode(t *testing.T, c testCluster, change ...func(*server.Config)) string {
	t.Helper()
	cfg := server.DefaultConfig()
	cfg.Port, cfg.PortExplicit, cfg.Shards, cfg.Loops = 0, true, 4, 1
	cfg.Logger = slog.New(slog.DiscardHandler)
	if c != nil {
		new(servertest.Catalog).Install(&cfg)
	}
	for _, f := range change {
		f(&cfg)
	}
	node, err := server.Start(cfg)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(node.Stop)
	if c != nil {
		c.wrap(node.Server.Membership.Cluster())
		node.Server.Membership.SetJoined(c)
		topo := *node.Server.Topology.Load()
		topo.Epoch, topo.Members = 2, nil
		for i := 1; i <= 3; i++ {
			topo.Members = append(topo.Members,
				topology.Member{Number: topology.MemberNumber(i), ID: statustest.NodeID(i),
					Name: fmt.Sprint("node-", i)})
		}
		topo.Members[2].State = topology.Down
		node.Server.Topology.Advance(&topo)
	}
	return strconv.Itoa(node.Addr().Port)
}

func TestClusterCommands(t *testing.T) {
	slowtest.Skip(t)
	f := &fakeCluster{st: statustest.ThreeNodeStatus()}
	port := startTestNode(t, f)
	for _, c := range []struct{ args, want, wantCalls string }{
		{"rebalance --dry-run", "Shard 1 would move from node-1 to node-2: evening out command load", ""},
		{"rebalance", "Shards to move: 3. Track progress", "rebalance"},
		{"move 2 node-2", "Moving shard 2 to node-2.", "move 2 to 2"},
		{"remove node-3 --yes",
			"Node node-3 was removed. Its shards that no replica has are restarting empty on other nodes.", "remove 3"},
		{"drain 1111 --force",
			"node-1: 2 shards left\nnode-1: 1 shard left\nnode-1: no shards left, transferring its vote\n" +
				"Node node-1 is empty and can be stopped", "drain 1"},
		{"status", "shard 2  node-2  node-1  [#####-------]  45%", ""},
	} {
		out, err := runCommand(context.Background(), append(strings.Fields("cluster "+c.args), "--port", port)...)
		if c.args == "status" && errors.Is(err, exitCode(2)) {
			err = nil // a node is down
		}
		if err != nil || !strings.Contains(out, c.want) {
			t.Errorf("%s: %v\n%s\nwant %s", c.args, err, out, c.want)
		}
		if got := f.takeCalls(); got != c.wantCalls {
			t.Errorf("%s made unexpected cluster calls: %q", c.args, got)
		}
	}
	out, err := runCommand(context.Background(), "cluster", "status", "--json", "--port", port)
	st := &control.ClusterStatus{}
	if !errors.Is(err, exitCode(2)) || json.Unmarshal([]byte(out), st) != nil || st.Name != "shop" ||
		len(st.Shards) != 4 {
		t.Errorf("--json: %v\n%s", err, out)
	}
}

func TestClusterErrors(t *testing.T) {
	f := &fakeCluster{st: statustest.ThreeNodeStatus(), err: errors.New("the catalog has no leader now")}
	port, isolatedPort := startTestNode(t, f), startTestNode(t, nil)
	passwordPort := startTestNode(t, nil, func(c *server.Config) { c.RequirePass = "secret" })
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	unusedPort := strconv.Itoa(l.Addr().(*net.TCPAddr).Port)
	l.Close()
	for _, c := range []struct{ args, port, want string }{
		{"status", unusedPort, "no node is listening at 127.0.0.1:" + unusedPort +
			"; start that node, or select another with --host and --port"},
		{"status", passwordPort, "the node at 127.0.0.1:" + passwordPort + " requires a password; set --pass"},
		{"status --pass wrong", passwordPort, "rejected the password"},
		{"status --pass x", isolatedPort, "rejected the password"},
		{"rebalance", port, "the catalog has no leader now"},
		{"drain node-9", port, "unknown or ambiguous node 'node-9'"},
		{"drain node-3", port, "node node-3 is down and cannot be drained"},
		{"remove node-3", port, "Removing node node-3 permanently loses all keys in its 1 shard, which no running " +
			"node has (187497 at the last count)."},
		{"remove node-1", port, "can be removed only when it is down"},
		{"stop", port, "no log in a --dir: node-1, node-2, node-3. To keep the keys, send SIGTERM"},
		{"move x node-1", port, `"x" is not a shard number`},
		{"move 99 node-1", port, "no such shard"},
		{"move 1", port, "move: expected SHARD NODE"},
	} {
		out, err := runCommand(context.Background(), append(strings.Fields("cluster "+c.args), "--port", c.port)...)
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %s\n%s", c.args, err, c.want, out)
		}
	}
	if out, err := runCommand(context.Background(), "cluster", "status", "--pass", "secret", "--port",
		passwordPort); err != nil ||
		!strings.Contains(out, "start a second node to enable replication") {
		t.Errorf("%v\n%s", err, out)
	}
}

// TestRecoverCommand checks that `troupe cluster recover` shows what will be lost, requires confirmation, and waits
// until all shards are available.
func TestRecoverCommand(t *testing.T) {
	f := &fakeCluster{st: statustest.ThreeNodeStatus()}
	port := startTestNode(t, f)
	if out, err := runCommand(context.Background(), "cluster", "recover", "--port", port); err == nil ||
		!strings.Contains(err.Error(), "nothing to recover") {
		t.Errorf("%v\n%s", err, out)
	}
	f.st.Quorum, f.st.Missing =
		false, &control.MissingStatus{Nodes: []string{"node-2", "node-3"}, Shards: 2, Keys: 187_507}
	out, err := runCommand(context.Background(), "cluster", "recover", "--port", port)
	if want := "Missing nodes: node-2, node-3, with 2 shards and 187,507 keys that no other node has."; err == nil ||
		!strings.Contains(err.Error(), want) || !strings.Contains(err.Error(), "split brain") {
		t.Errorf("%v\n%s", err, out)
	}
	if calls := f.takeCalls(); calls != "" {
		t.Errorf("the cluster was called without confirmation: %s", calls)
	}
	out, err = runCommand(context.Background(), "cluster", "recover", "--yes", "--port", port)
	if want := "Recovery complete: 1 node, 4 shards, all available."; err != nil || !strings.Contains(out, want) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestResumeCommand(t *testing.T) {
	f := &fakeCluster{st: statustest.ThreeNodeStatus()}
	f.st.Waiting = []control.WaitStatus{
		{Node: "node-1"}, {Node: "node-2", Shards: 2, For: []string{"node-3"}, Resumable: true},
	}
	port := startTestNode(t, f)
	for _, c := range []struct{ args, want, wantCalls string }{
		{"node-1 --yes", "nothing to resume", ""},
		{"node-2", "permanently loses these writes, even if node-3 comes back", ""},
		{"node-2 --yes", "node-2 is joining without node-3", "resume node-2"},
	} {
		out, err := runCommand(t.Context(), append(strings.Fields("cluster resume "+c.args), "--port", port)...)
		if calls := f.takeCalls(); !strings.Contains(fmt.Sprint(out, err), c.want) || calls != c.wantCalls {
			t.Errorf("%s: %v, with the calls %q\n%s", c.args, err, calls, out)
		}
	}
}

func TestRecoveryPrompt(t *testing.T) {
	st := statustest.ThreeNodeStatus()
	st.Self = st.Nodes[0].Number
	self, gone := []string{st.Nodes[0].Name}, []string{"c"}
	newest := &control.Survivor{Name: "b", Host: "b.test", ClientPort: 7}
	for _, tc := range []struct {
		missing control.MissingStatus
		refused bool
		want    string
	}{
		{control.MissingStatus{Nodes: gone}, false, "`troupe restore URL --at TIME --merge`"},
		{control.MissingStatus{Nodes: gone, Newest: newest}, false, "b has a newer catalog"},
		{control.MissingStatus{WithoutCatalog: gone}, false, "Nodes without a catalog: c."},
		{control.MissingStatus{WithoutCatalog: self, Newest: newest}, true, "recover --host b.test --port 7`"},
		{control.MissingStatus{Nodes: gone, Refusal: "no data node"}, true, "no data node"},
		{control.MissingStatus{}, true, "no node is missing"},
	} {
		st.Missing = &tc.missing
		text, err := recoveryPrompt(st)
		if err != nil {
			text = err.Error()
		}
		if (err != nil) != tc.refused || !strings.Contains(text, tc.want) {
			t.Errorf("%+v: %q, %v", tc.missing, text, err)
		}
	}
}

func TestClusterWatch(t *testing.T) {
	slowtest.Skip(t)
	port := startTestNode(t, &fakeCluster{st: statustest.ThreeNodeStatus()})
	ctx, stop := context.WithCancel(context.Background())
	var out syncBuffer
	done := make(chan error, 1)
	go func() { done <- runCommandTo(ctx, &out, "cluster", "status", "--watch", "--port", port) }()
	out.await(t, "1 of 4 shards")
	for end := time.Now().Add(testTimeout); strings.Count(out.String(),
		"1 of 4 shards") < 2; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("the status was shown only once")
		}
	}
	stop()
	if err := <-done; err != nil {
		t.Error(err)
	}
}

func TestDrainFailsIfNodeGoesDown(t *testing.T) {
	f := &fakeCluster{st: statustest.ThreeNodeStatus(), failsWhenDrained: true}
	out, err := runCommand(context.Background(), "cluster", "drain", "node-2", "--port", startTestNode(t, f))
	if err == nil || !strings.Contains(err.Error(), "node node-2 went down with 1 shard still on it") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestNumberFormatting(t *testing.T) {
	for n, want := range map[int64]string{-1: "-", 0: "0", 999: "999", 1000: "1,000", 1234567: "1,234,567"} {
		if got := formatCount(n); got != want {
			t.Errorf("formatCount(%d) = %s", n, got)
		}
	}
	for d, want := range map[time.Duration]string{
		-time.Second: "0.0 s", 1500 * time.Millisecond: "1.5 s", time.Minute: "60 s", time.Hour: "60 min",
		47 * time.Hour: "47 h", 240 * time.Hour: "10 days",
	} {
		if got := formatDuration(d); got != want {
			t.Errorf("formatDuration(%v) = %s", d, got)
		}
	}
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
