package server_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/admin/health"
	"github.com/troupedb/troupe/gateway/node/control"
)

// mixedConfigs returns the configurations of n nodes. The first ones have a directory and bootstrap the cluster, and
// the others have none and join it.
func mixedConfigs(t *testing.T, n, persistent int) []server.Config {
	configs := bootstrapConfigs(t, n)
	for i := range configs {
		c := configs[i].Cluster
		if c.Join, c.Expect = c.Join[:persistent], 0; i < persistent {
			c.Dir, c.Expect = t.TempDir(), persistent
		}
	}
	return configs
}

// expectRefusal starts a node, and checks that it exits with an error that contains want.
func expectRefusal(t *testing.T, cfg server.Config, want string) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), clusterTimeout)
	defer cancel()
	node, err := server.Join(ctx, cfg)
	if err == nil {
		node.Stop()
	}
	if !strings.Contains(fmt.Sprint(err), want) {
		t.Fatalf("%s: got %v, want %q", cfg.Cluster.Name, err, want)
	}
}

// awaitSettled waits until the shards are spread over n nodes and replicated. The nodes need not serve equally many,
// because one without a disk holds no replicas of the others.
func awaitSettled(t *testing.T, c *redis.Client, n int) (st *control.ClusterStatus) {
	t.Helper()
	eventually(t, "the cluster to settle", func() bool {
		st = status(t, c)
		return len(st.Nodes) == n && len(st.Moves) == 0 && len(st.Planned) == 0 && len(st.Voters) >= n-1 &&
			!slices.ContainsFunc(st.Nodes, func(node control.NodeStatus) bool {
				return node.Shards == 0 || len(node.Syncing) > 0
			}) &&
			!slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool {
				return len(s.InSync) != st.ReplicationFactor-1
			})
	})
	return st
}

func adviceOf(st *control.ClusterStatus) (text string) {
	for _, f := range health.Evaluate(&health.Cluster{Status: st}) {
		text += f.Summary + " " + f.Advice() + "\n"
	}
	return text
}

// A node without a directory joins a persistent cluster only on request. If the whole cluster then restarts, following
// the advice of the status must keep all keys.
func TestEphemeralNodeInPersistentCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	configs := mixedConfigs(t, 4, 3)
	nodes, clients := joinAll(t, configs[:3])
	expectRefusal(t, configs[3], "this node has no --dir: start it with a --dir of its own")
	configs[3].Cluster.AllowEphemeral = true
	added, _ := joinAll(t, configs[3:])
	nodes = append(nodes, added...)
	if advice := adviceOf(awaitSettled(t, clients[0], 4)); !strings.Contains(advice, "n4 is not persistent") {
		t.Errorf("the status does not name the node:\n%s", advice)
	}
	const keys = 100
	for i := range keys {
		mustDo(t, clients[0], "SET", i, "v")
	}
	mustDo(t, clients[0], "CONFIG", "SET", "failover-timeout", 0)
	stopTogether(nodes, true)

	nodes, clients = joinAll(t, configs[:3])
	defer func() { stopTogether(nodes, true) }()
	var advice string
	eventually(t, "advice about n4", func() bool {
		advice = adviceOf(status(t, clients[0]))
		return strings.Contains(advice, "`troupe cluster remove n4`")
	})
	if strings.Contains(advice, "Restart n4") {
		t.Errorf("the status advises a restart that would lose keys:\n%s", advice)
	}
	eventually(t, "the removal", func() bool {
		return clients[0].Do(t.Context(), "TROUPE", "REMOVE", "n4").Err() == nil
	})
	eventually(t, "all keys", func() bool { return clients[0].DBSize(t.Context()).Val() == keys })
}

// stopTogether shuts the nodes down at the same time, with or without handoffs.
func stopTogether(nodes []*server.Node, now bool) {
	var wg sync.WaitGroup
	for _, node := range nodes {
		wg.Go(func() {
			node.Shutdown(now)
			<-node.Done()
			node.Stop()
		})
	}
	wg.Wait()
}

// When the persistent nodes stop one after another, their shards must stay on their disks.
func TestShardsAreNotHandedToEphemeralNodes(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, factor := range []int{1, 2} {
		t.Run(fmt.Sprint("factor-", factor), func(t *testing.T) {
			t.Parallel()
			configs := mixedConfigs(t, 3, 2)
			for _, cfg := range configs {
				cfg.Cluster.ReplicationFactor, cfg.Cluster.AllowEphemeral = factor, true
			}
			nodes, clients := joinAll(t, configs)
			defer nodes[2].Stop()
			awaitSettled(t, clients[0], 3)
			for _, node := range nodes[:2] {
				node.Shutdown(false)
				<-node.Done()
				topo, self := node.Server.Topology.Load(), nodes[2].Server.Topology.Load().Self
				received := slices.DeleteFunc(slices.Clone(topo.Assignments), func(a topology.Assignment) bool {
					return a.Primary != self
				})
				// A rebalance between the two remaining nodes may give it half of the shards.
				node.Stop()
				if len(received) > len(topo.Assignments)/2 {
					t.Errorf("the node without a directory has %d shards", len(received))
				}
			}
		})
	}
}

// A node with a directory may join nodes without one, because that is how a cluster becomes persistent. It must not
// lock the other members out, and must not return without its directory.
func TestPersistentNodeInEphemeralCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 3)
	configs[0].Cluster.Expect, configs[1].Cluster.Expect, configs[2].Cluster.Expect = 1, 0, 0
	configs[2].Cluster.Dir = t.TempDir()
	nodes, _ := joinAll(t, configs[:2])
	defer nodes[0].Stop()
	persistent, _ := joinAll(t, configs[2:])
	if persistent[0].PersistenceWarning() == "" {
		t.Error("the node does not warn that the other nodes are not persistent")
	}
	awaitSettled(t, clientOf(t, nodes[0]), 3)
	nodes[1].Stop()
	returned, clients := joinAll(t, configs[1:2])
	defer returned[0].Stop()
	eventually(t, "three voters", func() bool { return len(status(t, clients[0]).Voters) == 3 })
	persistent[0].Stop()
	configs[2].Cluster.Dir = ""
	expectRefusal(t, configs[2], "start it with that member's --dir")
}
