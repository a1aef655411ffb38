package robustness

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
)

// awaitHub waits until one node serves all shards and they are fully replicated, as seen by via, and returns that node.
func (c *cluster) awaitHub(via *node) (hub *node) {
	c.t.Helper()
	c.await("one node to serve all shards", func() string {
		st := via.mustStatus()
		n := st.Node(st.Placement.Hub)
		if n == nil || n.State != "up" || n.Shards < len(st.Shards) || len(st.Moves)+len(st.Planned) > 0 {
			return fmt.Sprintf("the placement is %+v, and the hub is %+v", st.Placement, n)
		}
		hub = c.nodes[slices.IndexFunc(c.nodes, func(other *node) bool { return other.name == n.Name })]
		return missingReplicas(st)
	})
	return hub
}

// gather makes a running cluster dense, and returns its hub once all nodes know it.
func (c *cluster) gather() (hub *node) {
	c.t.Helper()
	c.nodes[0].mustDo("CONFIG", "SET", "placement", "dense")
	for _, n := range c.nodes {
		hub = c.awaitHub(n)
	}
	return hub
}

// TestOperatingDenseCluster checks that the commands for operators end, and explain what they do, in a dense cluster.
func TestOperatingDenseCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 1000, "--shards", "16")
	hub, added := c.gather(), c.addNode()
	added.dir = t.TempDir()
	c.start(added)
	added.silenceDiskAlerts()
	added.awaitStatusText("(?s)(" + noAlerts + ").*Placement is dense, because it is configured.*none on n. and n4")
	c.await("the log to explain the empty node", func() string {
		for _, n := range c.nodes {
			if strings.Contains(n.stderr.String(), " and n4. The shards never spread") {
				return ""
			}
		}
		return "no node has logged it"
	})
	added.awaitSafeToStop()
	added.expectCLI("rebalance", 0, "because the cluster is dense")
	added.expectCLI("move 0 n4", 0, "will move back")
	c.awaitHub(added)
	added.expectCLI("split 0", 0, "")
	c.awaitHub(added)
	added.expectCLI("drain --yes "+hub.name, 0, "")
	if c.awaitHub(added) == hub || added.mustDo("DBSIZE") != "1000" {
		t.Errorf("the drain has not moved all keys to a new hub: %+v", added.mustStatus())
	}
}

// TestClusterModeClientsOfDenseCluster checks SCAN, DBSIZE and FLUSHALL while some masters have no slots.
func TestClusterModeClientsOfDenseCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startPersistentReplicated(t, 3, 1000, "--shards", "16")
	hub := c.gather()
	others := slices.DeleteFunc(slices.Clone(c.nodes), func(n *node) bool { return n == hub })
	for _, n := range append(others, hub) { // A client whose slot map is from before the gathering asks all nodes.
		conn, want := redis.NewClient(&redis.Options{Addr: n.clusterModeAddr(), ReadTimeout: waitTimeout}), 0
		if n == hub {
			want = 1000
		}
		scanned, it := 0, conn.Scan(t.Context(), 0, "", 10).Iterator()
		for it.Next(t.Context()) {
			scanned++
		}
		expectEqual(t, "SCAN on "+n.name, want)(scanned, it.Err())
		expectEqual(t, "DBSIZE on "+n.name, int64(want))(conn.DBSize(t.Context()).Result())
		expectEqual(t, "FLUSHALL on "+n.name, "OK")(conn.FlushAll(t.Context()).Result())
		expectEqual(t, "RANDOMKEY on "+n.name, true)(errors.Is(conn.RandomKey(t.Context()).Err(), redis.Nil), nil)
		conn.Close()
	}
	t.Run("redis-cli", func(t *testing.T) { checkRedisCLIClusterMode(t, c) })
	t.Run("go-redis", func(t *testing.T) { checkGoRedisClusterMode(t, c, 1) })
	for _, script := range []string{"ioredis-cluster.js", "redis-py-cluster.py"} {
		t.Run(script, func(t *testing.T) { runClientScript(t, script, others[0].clusterModeAddr(), "1") })
	}
}
