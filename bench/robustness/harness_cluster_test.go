package robustness

import (
	"cmp"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/reaper"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/storage/objectstore/s3test"
)

const (
	// clusterTimeout is how long a cluster may take to converge. It is generous, even for a loaded machine.
	clusterTimeout = 2 * waitTimeout
	// pollInterval is how often a test checks for convergence.
	pollInterval = 20 * time.Millisecond
)

// A cluster is a set of node processes. They discover each other through addresses that no other test uses.
type cluster struct {
	t           *testing.T
	name        string
	flags       []string // passed to every node
	pass        string
	assignAddrs func(n *node) // assigns a node's addresses before its first start
	nodes       []*node
	seeds       []string // gossip addresses of the nodes that bootstrap the cluster
	// expectedError is the beginning of the only error message that the nodes may log.
	expectedError string
	// autoSplit leaves auto-split on. Most tests rely on the number of shards, so the default is to turn it off.
	autoSplit bool
	// placement is sparse by default, because most tests rely on transactions that span nodes.
	placement string
}

// A node is one member of a test cluster, together with its current process.
type node struct {
	*process
	c               *cluster
	name            string
	host            string
	port            int
	clusterModePort int
	consolePort     int
	gossipPort      int
	actorPort       int
	peerPort        int
	dir             string
	confFile        string          // an optional configuration file, which also decides the placement
	bootstraps      bool            // the node takes part in bootstrapping the cluster
	pass            string          // password to start with; defaults to the cluster's
	noPass          bool            // start without a password
	nextVersion     bool            // the node simulates a later version that has more commands
	witness         bool            // the node stores no keys
	wrap            func(*exec.Cmd) // modifies the command before it is started
	onStart         func(n *node)   // called after the process has started
}

// TestMain raises the test parallelism on machines with few processors, because cluster tests spend most of their time
// waiting.
func TestMain(m *testing.M) {
	flag.Parse()
	if testing.Short() {
		fmt.Println("skipping: the tests in this package start real processes and do not run under -short")
		return
	}
	reaper.Start()
	s3test.Isolate()
	slowtest.RaiseParallelism(3)
	code := m.Run()
	if npmDir.path != "" {
		_ = os.RemoveAll(npmDir.path)
	}
	os.Exit(code)
}

// newCluster returns a cluster of n nodes without starting them.
func newCluster(t *testing.T, n int, flags ...string) *cluster {
	t.Helper()
	c := &cluster{
		t: t, name: fmt.Sprintf("%.30s-%x", strings.ReplaceAll(t.Name(), "/", "-"), rand.Uint64()), flags: flags,
	}
	for range n {
		added := c.addNode()
		added.bootstraps = true
		c.seeds = append(c.seeds, added.gossipAddr())
	}
	t.Cleanup(c.checkAndStop)
	return c
}

// startCluster starts a cluster of n nodes and waits until the shards are balanced.
func startCluster(t *testing.T, n int, flags ...string) *cluster {
	t.Helper()
	c := newCluster(t, n, flags...)
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	return c
}

// addNode adds a node without starting it.
func (c *cluster) addNode() *node {
	c.t.Helper()
	p := freePorts(c.t, 6)
	n := &node{c: c, name: fmt.Sprintf("n%d", len(c.nodes)+1), host: "127.0.0.1", port: p[0], gossipPort: p[1],
		actorPort: p[2], peerPort: p[3], clusterModePort: p[4], consolePort: p[5]}
	if c.assignAddrs != nil {
		c.assignAddrs(n)
	}
	c.nodes = append(c.nodes, n)
	return n
}

// start starts nodes concurrently and waits until all of them are serving.
func (c *cluster) start(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		n.start()
	}
	for _, n := range nodes {
		n.awaitStart()
	}
}

func (n *node) args() []string {
	args := []string{
		"--bind", n.host, "--port", strconv.Itoa(n.port), "--cluster-mode-port", strconv.Itoa(n.clusterModePort),
		"--gossip-port", strconv.Itoa(n.gossipPort), "--actor-port", strconv.Itoa(n.actorPort),
		"--peer-port", strconv.Itoa(n.peerPort), "--cluster", n.c.name, "--name", n.name, "--join",
		strings.Join(n.c.seeds, ","),
		"--console-port", strconv.Itoa(n.consolePort), "--log-level", "info",
	}
	if n.confFile != "" {
		args = slices.Insert(args, 0, n.confFile)
	} else {
		args = append(args, "--placement", cmp.Or(n.c.placement, "sparse"))
	}
	if n.bootstraps {
		args = append(args, "--bootstrap-expect", strconv.Itoa(len(n.c.seeds)))
	}
	if !n.c.autoSplit {
		args = append(args, "--auto-split", "no")
	}
	if n.dir != "" {
		args = append(args, "--dir", n.dir)
	}
	if n.witness {
		args = append(args, "--witness")
	}
	if pass := cmp.Or(n.pass, n.c.pass); pass != "" && !n.noPass {
		args = append(args, "--requirepass", pass)
	}
	return append(args, n.c.flags...)
}

// start starts the node's process without waiting for it to be ready.
func (n *node) start() {
	n.c.t.Helper()
	bin, err := target.Build()
	if err != nil {
		n.c.t.Fatal(err)
	}
	cmd := exec.Command(bin, n.args()...)
	if n.nextVersion {
		cmd.Env = append(cmd.Env, "TROUPE_TEST_NEXT_VERSION=1")
	}
	if n.wrap != nil {
		n.wrap(cmd)
	}
	n.process = startProcess(n.c.t, cmd)
	if n.onStart != nil {
		n.onStart(n)
	}
}

// startProcess starts cmd and kills it when the test ends, if it is still running.
func startProcess(t testing.TB, cmd *exec.Cmd) *process {
	t.Helper()
	p := &process{cmd: cmd, done: make(chan struct{})}
	for _, e := range os.Environ() {
		if !strings.HasPrefix(e, "TROUPE_") {
			cmd.Env = append(cmd.Env, e)
		}
	}
	if len(cmd.Args) > 1 {
		cmd.Env = append(cmd.Env, target.NodeEnv(slices.Contains(cmd.Args, "--isolated"))...)
	} else { // Without arguments, troupe uses its default ports; such tests run in a network namespace.
		cmd.Env = append(cmd.Env, "TROUPE_CLUSTER_SECRET="+target.ClusterSecret, "GOMAXPROCS=4")
	}
	if slices.Contains(cmd.Args, "--tls-dir") { // The directory has a secret, which the variable would override.
		cmd.Env = slices.DeleteFunc(cmd.Env, func(e string) bool { return strings.HasSuffix(e, target.ClusterSecret) })
	}
	cmd.Env = slices.Insert(cmd.Env, 0, noSave) // The caller's variables override it.
	cmd.Stdout, cmd.Stderr = &p.stdout, &p.stderr
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	go func() {
		_ = cmd.Wait()
		close(p.done)
	}()
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		<-p.done
	})
	return p
}

func (n *node) awaitStart() {
	n.c.t.Helper()
	n.c.await(n.name+" to serve", func() string {
		if n.exited() {
			n.c.t.Fatalf("%s exited:\n%s%s", n.name, n.stdout.String(), n.stderr.String())
		}
		if !strings.Contains(n.stdout.String(), "  Stop: ") {
			return "the last line of the banner has not been printed yet"
		}
		return ""
	})
}

func (n *node) exited() bool {
	select {
	case <-n.done:
		return true
	default:
		return false
	}
}

func (n *node) addr() string { return net.JoinHostPort(n.host, strconv.Itoa(n.port)) }
func (n *node) clusterModeAddr() string {
	return net.JoinHostPort(n.host, strconv.Itoa(n.clusterModePort))
}
func (n *node) gossipAddr() string { return net.JoinHostPort(n.host, strconv.Itoa(n.gossipPort)) }

// kill sends SIGKILL and waits for the process to exit.
func (n *node) kill() {
	_ = n.cmd.Process.Kill()
	<-n.done
}

// signal sends s to the node's process.
func (n *node) signal(s syscall.Signal) {
	n.c.t.Helper()
	if err := n.cmd.Process.Signal(s); err != nil {
		n.c.t.Fatal(err)
	}
}

// terminate sends SIGTERM and waits for a clean exit.
func (n *node) terminate() {
	n.c.t.Helper()
	n.signal(syscall.SIGTERM)
	select {
	case <-n.done:
	case <-time.After(clusterTimeout):
		n.c.t.Fatalf("%s did not exit after SIGTERM; output:\n%s%s", n.name, n.stdout.String(), n.stderr.String())
	}
	if code := n.cmd.ProcessState.ExitCode(); code != 0 {
		n.c.t.Errorf("%s exited with %d after SIGTERM", n.name, code)
	}
}

// await polls check until it returns "". Any other result is the reason why the condition does not hold yet, which is
// reported on timeout.
func (c *cluster) await(desc string, check func() string) {
	c.t.Helper()
	for end := time.Now().Add(clusterTimeout); ; time.Sleep(pollInterval) {
		reason := check()
		if reason == "" {
			return
		}
		if time.Now().After(end) {
			c.t.Fatalf("timed out waiting for %s: %s", desc, reason)
		}
	}
}

// do sends one command on a new connection.
func (n *node) do(args ...string) (client.Value, error) {
	return doWithPassword(n, n.c.pass, args...)
}

// mustDo sends one command and returns the text of its reply. It fails the test on any error.
func (n *node) mustDo(args ...string) string {
	n.c.t.Helper()
	v, err := n.do(args...)
	if err != nil || v.Kind == client.Error {
		n.c.t.Fatalf("%s: %v: %s %v", n.name, args, v.Format(), err)
	}
	return string(v.Text)
}

// mustRun runs commands whose arguments are separated by spaces.
func (n *node) mustRun(lines ...string) {
	n.c.t.Helper()
	for _, line := range lines {
		n.mustDo(strings.Fields(line)...)
	}
}

// awaitReply waits until the reply to a command, as client.Value formats it, contains want.
func (n *node) awaitReply(want string, args ...string) {
	n.c.t.Helper()
	n.c.await(fmt.Sprintf("%q to return %s", args, want), func() string {
		v, err := n.do(args...)
		if err != nil || !strings.Contains(v.Format(), want) {
			return fmt.Sprint(v.Format(), " ", err)
		}
		return ""
	})
}

// status returns the node's view of the cluster.
func (n *node) status() (*control.ClusterStatus, error) {
	v, err := n.do("TROUPE", "STATUS")
	if err == nil && v.Kind == client.Error {
		err = fmt.Errorf("%s", v.Text)
	}
	st := &control.ClusterStatus{}
	if err == nil {
		err = json.Unmarshal(v.Text, st)
	}
	return st, err
}

// mustStatus returns the node's view of the cluster, and fails the test on an error.
func (n *node) mustStatus() *control.ClusterStatus {
	n.c.t.Helper()
	st, err := n.status()
	if err != nil {
		n.c.t.Fatalf("%s: status: %v", n.name, err)
	}
	return st
}

// awaitBalanced waits until the cluster has converged on the given nodes. Each of them must report exactly these
// members, an even distribution of shards, and the maximum number of voters. A three-node cluster can then tolerate any
// single failure.
func (c *cluster) awaitBalanced(nodes ...*node) {
	c.t.Helper()
	for _, n := range nodes {
		c.await("a balanced cluster at "+n.name, func() string {
			st, err := n.status()
			if err != nil {
				return err.Error()
			}
			return imbalance(st, nodes)
		})
	}
}

func imbalance(st *control.ClusterStatus, nodes []*node) string {
	if len(st.Nodes) != len(nodes) || st.Leader == 0 {
		return fmt.Sprintf("%d nodes, leader %d", len(st.Nodes), st.Leader)
	}
	if maxVoters := (len(nodes)+1)/2*2 - 1; len(st.Voters) != min(maxVoters, catalog.MaxVoters) {
		return fmt.Sprintf("%d voters", len(st.Voters))
	}
	dataNodes := 0
	for _, n := range nodes {
		if !n.witness {
			dataNodes++
		}
	}
	for _, n := range nodes {
		m := memberOf(st, n.name)
		if m == nil || m.State != "up" || m.Witness != n.witness || n.witness && m.Shards > 0 {
			return fmt.Sprintf("%s is %+v", n.name, m)
		}
		if least := len(st.Shards) / dataNodes; !n.witness && (m.Shards < least || m.Shards > least+1) {
			return fmt.Sprintf("%s has %d of %d shards", n.name, m.Shards, len(st.Shards))
		}
	}
	for _, s := range st.Shards {
		if !s.Up || s.To != 0 {
			return fmt.Sprintf("shard %+v", s)
		}
	}
	return ""
}

// memberOf returns the node with the given name in st, or nil if there is none.
func memberOf(st *control.ClusterStatus, name string) *control.NodeStatus {
	for i := range st.Nodes {
		if st.Nodes[i].Name == name {
			return &st.Nodes[i]
		}
	}
	return nil
}

// client returns a client for the node with retries disabled.
func (n *node) client(connections int) *redis.Client {
	c := redis.NewClient(&redis.Options{
		Addr: n.addr(), Password: n.c.pass, PoolSize: connections, MaxRetries: -1, DialerRetries: 1,
		DialTimeout: waitTimeout, ReadTimeout: waitTimeout, PoolTimeout: waitTimeout, ContextTimeoutEnabled: true,
	})
	n.c.t.Cleanup(func() { _ = c.Close() })
	return c
}

// checkAndStop kills all nodes, and fails the test if any of them panicked or logged an error.
func (c *cluster) checkAndStop() {
	for _, n := range c.nodes {
		if n.process == nil {
			continue
		}
		if !n.exited() {
			_ = n.cmd.Process.Signal(syscall.SIGCONT)
			if panics := infoField(c.t, n.addr(), "troupe_recovered_panics"); c.pass == "" && panics != "0" {
				c.t.Errorf("%s recovered from %s panics", n.name, panics)
			}
		}
		n.kill()
		n.checkLog()
	}
}

// checkLog fails the test if the node's latest process panicked or logged an error. It prints the process's output if
// the test has failed for any reason.
func (n *node) checkLog() {
	t, out := n.c.t, n.stderr.String()
	if n.c.expectedError != "" {
		out = strings.ReplaceAll(out, `level=ERROR msg="`+n.c.expectedError, "")
	}
	if strings.Contains(out, "panic") || strings.Contains(out, "level=ERROR") || strings.Contains(out, "fatal error") {
		t.Errorf("%s logged a panic or error", n.name)
	}
	if t.Failed() {
		t.Logf("output of %s (%v):\n%s%s", n.name, n.cmd.Args, n.stdout.String(), tail(n.stderr.String()))
	}
}

func tail(s string) string {
	const limit = 8 << 10
	if len(s) > limit {
		return "…" + s[len(s)-limit:]
	}
	return s
}

func freePorts(t testing.TB, n int) []int {
	t.Helper()
	ports, err := freeport.Find(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}
