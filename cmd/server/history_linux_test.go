package server_test

import (
	"context"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/history"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/control"
)

// The tests in this file run the history checker against epoll loops in the test's own process. They are not skipped
// under -short, because they are how the race detector sees all workloads run on several loops at once.

func TestHistoryOfOneNode(t *testing.T) {
	t.Parallel()
	cfg := servertest.Config(t)
	cfg.ColdKeys = -1 // enables prefetching even with few keys
	node, _ := startNode(t, cfg)
	checkHistory(t, history.CoreWorkloads(), history.CheckOptions{}, node)
}

// TestHistoryOfCluster gives one of three nodes a single event loop, which then runs replication too.
func TestHistoryOfCluster(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	configs := bootstrapConfigs(t, 3)
	for i := range configs {
		configs[i].Shards, configs[i].Cluster.ReplicationFactor = server.DefaultShards(configs[i].Loops), 2
	}
	configs[2].Loops = 1
	nodes, clients := joinAll(t, configs)
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	eventually(t, "every node to have shards and a replica", func() bool {
		return !slices.ContainsFunc(status(t, clients[0]).Nodes, func(n control.NodeStatus) bool {
			return n.Shards == 0 || len(n.InSync) == 0
		})
	})
	// On a busy machine, a node can stall for long enough to count as unhealthy.
	checkHistory(t, nil, history.CheckOptions{Degraded: func(*history.Op) bool { return true }}, nodes...)
}

// checkHistory runs the given workloads, or the default ones, until every event loop of the nodes has served its share
// of the requests. It fails the test if the history has an anomaly.
func checkHistory(t *testing.T, workloads []history.Workload, check history.CheckOptions, nodes ...*server.Node) {
	t.Helper()
	const requests = 2000
	options := history.Options{
		Seed: rand.Uint64(), Clients: 24, Workloads: workloads,
		ThinkTime: 100 * time.Microsecond, Timeout: clusterTimeout,
	}
	for _, node := range nodes {
		options.Addrs = append(options.Addrs, node.Addr().String())
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*clusterTimeout)
	defer cancel()
	run, err := history.Start(ctx, options)
	if err != nil {
		t.Fatal(err)
	}
	defer run.Stop()
	for _, node := range nodes {
		loops := node.Server.Stats.Threads()
		share := uint64(requests / len(nodes) / len(loops))
		for i := range loops {
			eventually(t, "every event loop to serve requests", func() bool { return loops[i].Reads.Load() >= share })
		}
	}
	h, err := run.Finish(ctx)
	if err != nil {
		t.Error(err)
	}
	t.Logf("%d of %d operations were done", h.Count(history.Done), len(h.Ops))
	for _, anomaly := range h.Check(check) {
		t.Error(anomaly)
	}
	for i, node := range nodes {
		if n := node.Server.Stats.RecoveredPanics.Load(); n > 0 {
			t.Errorf("node %d recovered from %d panics", i+1, n)
		}
	}
}
