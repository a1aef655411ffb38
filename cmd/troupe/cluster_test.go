package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"os/exec"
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
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/cmd/troupe/internal/clustercmd/statustest"
	"github.com/troupedb/troupe/gateway/node/control"
)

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
		{"drain 1111 --force --yes",
			"node-1: 2 shards left\nnode-1: 1 shard left\nnode-1: no shards left, transferring its vote\n" +
				"Node node-1 is empty and can be stopped", "drain 1"},
		{"status", "shard 2  node-2  node-1  [#####-------]  45%", ""},
	} {
		out, err := runCommand(context.Background(), append(strings.Fields("cluster "+c.args), "--port", port)...)
		if c.args == "status" && errors.Is(err, cli.ExitCode(2)) {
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
	if !errors.Is(err, cli.ExitCode(2)) || json.Unmarshal([]byte(out), st) != nil || st.Name != "shop" ||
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
		{"stop", isolatedPort, "To keep the keys, send SIGTERM"},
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
	out, err := runCommand(context.Background(), "cluster", "drain", "--yes", "node-2", "--port", startTestNode(t, f))
	if err == nil || !strings.Contains(err.Error(), "node node-2 went down with 1 shard still on it") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestStatusIsSilentIfOutputIsClosed(t *testing.T) {
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	reader.Close()
	defer writer.Close()
	var stderr strings.Builder
	status := exec.Command(os.Args[0], "cluster", "status", "--port",
		startTestNode(t, &fakeCluster{st: statustest.ThreeNodeStatus()}))
	status.Env, status.Stdout, status.Stderr = append(os.Environ(), runAsTroupeEnv+"=1"), writer, &stderr
	if err := status.Run(); status.ProcessState.ExitCode() != exitClosedOutput || stderr.Len() > 0 {
		t.Errorf("%v: %s", err, &stderr)
	}
}

// A command that stops waiting must not exit with 0, because an orchestrator reads nothing else.
func TestInterruptedCommandsFail(t *testing.T) {
	for _, args := range []string{"drain node-2 --yes", "shrink 1 --yes", "split 2"} {
		f := &fakeCluster{st: statustest.ThreeNodeStatus()}
		f.st.Nodes, f.st.Shards = f.st.Nodes[:2], f.st.Shards[:3]
		ctx, interrupt := context.WithCancel(t.Context())
		interrupt()
		out, err := runCommand(ctx, append(strings.Fields("cluster "+args), "--port", startTestNode(t, f))...)
		if err == nil || !strings.Contains(err.Error(), "continues") {
			t.Errorf("%s: %v\n%s", args, err, out)
		}
	}
}
