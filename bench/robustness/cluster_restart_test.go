package robustness

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
)

// startWithDirs starts a cluster in which each node has a data directory.
func startWithDirs(t *testing.T, n int, flags ...string) *cluster {
	t.Helper()
	c := newCluster(t, n, flags...)
	for _, n := range c.nodes {
		n.dir = t.TempDir()
	}
	c.start(c.nodes...)
	c.awaitBalanced(c.nodes...)
	return c
}

// identities returns the cluster and node identifiers, which must survive a restart.
func identities(st *control.ClusterStatus) []string {
	all := []string{st.ID, st.Name}
	for _, n := range st.Nodes {
		all = append(all, fmt.Sprintf("%s is %s, number %d", n.Name, n.ID, n.Number))
	}
	slices.Sort(all[2:])
	return all
}

// TestClusterSurvivesFullRestart kills all nodes and restarts them in a different order. The cluster must keep its
// identity and its keys.
func TestClusterSurvivesFullRestart(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 1000
	for _, factor := range []string{"1", "2"} {
		t.Run(factor, func(t *testing.T) {
			t.Parallel()
			c := startWithDirs(t, 5, "--replication-factor", factor)
			c.await("five voters", func() string {
				if st := c.nodes[0].mustStatus(); len(st.Voters) != 5 {
					return fmt.Sprint(st.Voters)
				}
				return ""
			})
			before := identities(c.nodes[0].mustStatus())
			populate(t, c.nodes[0], keys)
			if factor == "1" {
				checkSurvivesTwoVoterFailures(t, c)
			}
			restartAll(t, c, before)
		})
	}
}

// checkSurvivesTwoVoterFailures checks that the catalog keeps working when two of five voters are killed.
func checkSurvivesTwoVoterFailures(t *testing.T, c *cluster) {
	t.Helper()
	leader, others := c.awaitLeader()
	leaderKey := c.keyOf(leader, "away")
	leader.kill()
	others[0].kill()
	via, to := others[1], others[2]
	c.awaitState(via, leader, "down")
	c.awaitState(via, others[0], "down")
	if v, err := via.do("GET", leaderKey); err != nil || !strings.HasPrefix(string(v.Text), "CLUSTERDOWN ") ||
		!strings.Contains(string(v.Text), "on its disk") {
		t.Errorf("GET of a key on a node that is down: %s, %v", v.Text, err)
	}
	shard := slices.IndexFunc(via.mustStatus().Shards, func(s control.ShardStatus) bool {
		return s.Primary == memberOf(via.mustStatus(), via.name).Number
	})
	via.mustDo("TROUPE", "MOVE", fmt.Sprint(shard), to.name)
	c.await("a shard to move with three of five nodes up", func() string {
		if s := to.mustStatus().Shards[shard]; s.Primary != memberOf(to.mustStatus(), to.name).Number {
			return fmt.Sprintf("%+v", s)
		}
		return ""
	})
	c.start(leader, others[0])
	c.awaitBalanced(c.nodes...)
}

// restartAll writes data, kills all nodes, restarts them and verifies the result.
func restartAll(t *testing.T, c *cluster, before []string) {
	t.Helper()
	written := startTraffic(t, 1, 1, c.nodes...)
	time.Sleep(time.Second)
	written.stop()
	size := c.nodes[0].mustDo("DBSIZE")
	for _, n := range c.nodes {
		n.signal(syscall.SIGKILL)
	}
	for _, n := range c.nodes {
		<-n.done
	}
	for _, n := range []int{3, 1, 4, 0, 2} {
		c.nodes[n].start()
		time.Sleep(rand.N(time.Second))
	}
	for _, n := range c.nodes {
		n.awaitStart()
	}
	c.awaitBalanced(c.nodes...)
	for _, n := range c.nodes {
		if after := identities(n.mustStatus()); !slices.Equal(after, before) {
			t.Errorf("%s reports %v after the restart, want %v", n.name, after, before)
		}
	}
	if got := c.nodes[1].mustDo("DBSIZE"); got != size {
		t.Errorf("DBSIZE is %s, want %s", got, size)
	}
	written.verify(c.nodes[4])
	for _, s := range c.nodes[2].mustStatus().Shards {
		if s.LostAt != 0 {
			t.Errorf("shard %d lost its data", s.Shard)
		}
	}
	after := startTraffic(t, 2, 1, c.nodes...)
	time.Sleep(time.Second)
	after.verify(c.nodes[0])
}

// TestClusterStopsSequentially stops the nodes one at a time. Each must hand off its keys, and the last node must keep
// them on disk. On restart, the other nodes must report that they are waiting for the last one.
func TestClusterStopsSequentially(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startWithDirs(t, 3)
	written := startTraffic(t, 1, 1, c.nodes...)
	time.Sleep(time.Second)
	written.stop()
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM)
		c.await(n.name+" to exit", func() string {
			if !n.exited() {
				return n.stdout.String()
			}
			return ""
		})
	}
	if out := c.nodes[2].stdout.String(); !strings.Contains(out, "will be served again when the node restarts") {
		t.Errorf("the last node printed:\n%s", out)
	}
	for _, n := range c.nodes[:2] {
		n.start()
		c.await(n.name+" to report which node it is waiting for", func() string {
			if out := n.stdout.String(); !strings.Contains(out, "n3 at ") {
				return out
			}
			return ""
		})
	}
	c.start(c.nodes[2])
	for _, n := range c.nodes {
		n.awaitStart()
	}
	c.awaitBalanced(c.nodes...)
	written.verify(c.nodes[0])
}

// TestClusterStopsSimultaneously stops all nodes at the same time and checks that they do not wait for each other.
func TestClusterStopsSimultaneously(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startCluster(t, 4)
	for _, n := range c.nodes {
		n.signal(syscall.SIGTERM)
	}
	end := time.After(clusterTimeout / 2)
	for _, n := range c.nodes {
		select {
		case <-n.done:
			if code := n.cmd.ProcessState.ExitCode(); code != 0 {
				t.Errorf("%s exited with %d", n.name, code)
			}
		case <-end:
			t.Fatalf("%s did not exit", n.name)
		}
	}
}
