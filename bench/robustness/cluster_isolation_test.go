package robustness

import (
	"cmp"
	"net"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/conformance/target"
	"github.com/troupedb/troupe/gateway/resp/client"
)

// TestClustersNeverMerge checks that a node with a different cluster name or ID cannot join, and that it reports why.
func TestClustersNeverMerge(t *testing.T) {
	t.Parallel()
	one := startCluster(t, 1)
	one.nodes[0].mustDo("SET", "key", "first cluster")

	t.Run("name", func(t *testing.T) {
		other := newCluster(t, 1)
		outsider := other.nodes[0]
		outsider.name, outsider.bootstraps, other.seeds = "stranger", false, one.seeds
		outsider.dir = t.TempDir()
		expectJoinRejected(t, one, outsider)
	})
	t.Run("identity", func(t *testing.T) {
		other := newCluster(t, 1)
		other.name = one.name
		outsider := other.nodes[0]
		outsider.name, outsider.dir = "stranger", t.TempDir()
		other.start(outsider)
		other.awaitBalanced(outsider)
		outsider.mustDo("SET", "key", "second cluster")
		id := outsider.mustStatus().ID
		outsider.kill()
		outsider.bootstraps, other.seeds = false, one.seeds
		expectJoinRejected(t, one, outsider)
		if !outsider.exited() {
			if got := outsider.mustStatus().ID; got != id {
				t.Errorf("the node moved from cluster %s to %s", id, got)
			}
		}
	})
}

// expectJoinRejected starts a node from another cluster and checks that it cannot join c.
func expectJoinRejected(t *testing.T, c *cluster, outsider *node) {
	t.Helper()
	outsider.start()
	c.await("the node to report why it was rejected", func() string {
		out := outsider.stdout.String() + outsider.stderr.String()
		if !strings.Contains(out, "clusters cannot be merged") {
			return out
		}
		return ""
	})
	time.Sleep(time.Second)
	if out := c.nodes[0].stderr.String(); strings.Contains(out, "name=stranger status=alive") {
		t.Errorf("the cluster's gossip accepted the outsider:\n%s", out)
	}
	if out := outsider.stderr.String(); strings.Contains(out, "name=n1 status=alive") {
		t.Errorf("the outsider's gossip accepted the cluster's node:\n%s", out)
	}
	if st := c.nodes[0].mustStatus(); len(st.Nodes) != 1 {
		t.Errorf("unexpected cluster members: %+v", st.Nodes)
	}
	if got := c.nodes[0].mustDo("GET", "key"); got != "first cluster" {
		t.Errorf("the cluster's key changed to %q", got)
	}
	outsider.kill()
}

// TestClusterOverNetworkRequiresTLS checks that nodes refuse to communicate over a network in plaintext unless
// --insecure is set.
func TestClusterOverNetworkRequiresTLS(t *testing.T) {
	t.Parallel()
	external := externalAddress()
	for _, args := range [][]string{
		{"--bind", cmp.Or(external, "0.0.0.0"), "--join", "192.0.2.2"},
		{"--advertise", "192.0.2.1", "--join", "192.0.2.2"},
		{"--bind", "0.0.0.0", "--advertise", "192.0.2.1", "--join", "192.0.2.2", "--cluster-secret",
			"a secret does not encrypt traffic"},
	} {
		p := startTroupe(t, append(args, "--port", "0")...)
		code, out := p.exitCode(t), p.stderr.String()
		for _, want := range []string{"--tls-cert", "--insecure"} {
			if code != 1 || p.stdout.String() != "" || !strings.Contains(out, want) {
				t.Errorf("%v exited with %d, want 1 and a mention of %s: %q %q",
					args, code, want, p.stdout.String(), out)
			}
		}
	}
	t.Run("insecure", func(t *testing.T) {
		if external == "" {
			t.Skip("this machine has only a loopback address")
		}
		c := newCluster(t, 1, "--insecure", "--requirepass", "secret")
		n := c.nodes[0]
		n.host, c.seeds = external, []string{net.JoinHostPort(external, strconv.Itoa(n.gossipPort))}
		c.pass = "secret"
		c.flags = []string{"--insecure"}
		c.start(n)
		if v, err := n.do("PING"); err != nil || v.Kind == client.Error {
			t.Errorf("PING: %s %v", v.Format(), err)
		}
	})
}

// startTroupe starts the troupe binary with only the given arguments, as a user would.
func startTroupe(t *testing.T, args ...string) *process {
	t.Helper()
	bin, err := target.Build()
	if err != nil {
		t.Fatal(err)
	}
	return startProcess(t, exec.Command(bin, args...))
}

// externalAddress returns a non-loopback address of this machine, or "" if there is none.
func externalAddress() string {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return ""
	}
	for _, a := range addrs {
		if ip, ok := a.(*net.IPNet); ok && ip.IP.To4() != nil && ip.IP.IsGlobalUnicast() {
			return ip.IP.String()
		}
	}
	return ""
}

// TestDevCluster checks that troupe dev starts a whole cluster and that Ctrl-C stops it.
func TestDevCluster(t *testing.T) {
	t.Parallel()
	first := consecutivePorts(t, 3)
	p := startTroupe(t, "dev", "--nodes", "3", "--port", strconv.Itoa(first), "--cluster",
		"dev-"+strconv.Itoa(os.Getpid()))
	var all []*client.Conn
	for i := range 3 {
		addr := net.JoinHostPort("127.0.0.1", strconv.Itoa(first+i))
		eventually(t, addr+" to join the cluster", func() bool {
			c, err := client.Dial(addr, waitTimeout)
			if err != nil {
				return false
			}
			v, err := c.Do(waitTimeout, "TROUPE", "STATUS")
			if err != nil || strings.Count(string(v.Text), `"client_port"`) < 3 {
				c.Close() // the listener was a port probe, or the node is still starting
				return false
			}
			all = append(all, c)
			return true
		})
	}
	if got := do(t, all[0], "MSET", "a", "1", "b", "2", "c", "3"); got != "+OK" {
		t.Errorf("MSET: %s", got)
	}
	if got := do(t, all[1], "MGET", "a", "b", "c"); !strings.Contains(got, `"3"`) {
		t.Errorf("MGET: %s", got)
	}
	sendSignal(t, p, 2)
	if code := p.exitCode(t); code != 0 {
		t.Errorf("exit code %d:\n%s%s", code, p.stdout.String(), p.stderr.String())
	}
	for i, c := range all {
		if _, err := c.Do(waitTimeout, "PING"); err == nil {
			t.Errorf("node %d is still running", i+1)
		}
	}
}

// consecutivePorts returns the first of n consecutive free ports.
func consecutivePorts(t *testing.T, n int) int {
	t.Helper()
	for {
		p := freePorts(t, n)
		if p[n-1]-p[0] == n-1 {
			return p[0]
		}
	}
}
