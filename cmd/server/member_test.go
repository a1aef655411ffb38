package server_test

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/gateway/node/control"
)

// clusterTimeout bounds waits in cluster tests. Only a failing test reaches it.
const clusterTimeout = 50 * time.Second

func TestMain(m *testing.M) {
	if !slowtest.RaceDetector() { // The race detector makes the tests CPU-bound.
		slowtest.RaiseParallelism(4)
	}
	m.Run()
}

func freePorts(t testing.TB, n int) []int {
	t.Helper()
	ports, err := freeport.Find(n)
	if err != nil {
		t.Fatal(err)
	}
	return ports
}

// startCluster starts n nodes that bootstrap one cluster.
func startCluster(t testing.TB, n int) (nodes []*server.Node, clients []*redis.Client) {
	t.Helper()
	nodes, clients = joinAll(t, bootstrapConfigs(t, n))
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	return nodes, clients
}

// joinAll starts nodes concurrently. The caller must stop them.
func joinAll(t testing.TB, configs []server.Config) (nodes []*server.Node, clients []*redis.Client) {
	t.Helper()
	n := len(configs)
	nodes, clients = make([]*server.Node, n), make([]*redis.Client, n)
	errs := make([]error, n)
	ctx, cancel := context.WithTimeout(t.Context(), clusterTimeout)
	defer cancel()
	var wg sync.WaitGroup
	for i := range n {
		wg.Go(func() { nodes[i], errs[i] = server.Join(ctx, configs[i]) })
	}
	wg.Wait()
	for i, node := range nodes {
		if errs[i] != nil {
			t.Errorf("node %d: %v", i+1, errs[i])
			continue
		}
		clients[i] = redis.NewClient(&redis.Options{
			Addr: node.Addr().String(), MaxRetries: -1, ReadTimeout: clusterTimeout,
		})
		t.Cleanup(func() { clients[i].Close() })
	}
	if t.Failed() {
		t.FailNow()
	}
	return nodes, clients
}

// bootstrapConfigs returns the configurations of n nodes that bootstrap a cluster together.
func bootstrapConfigs(t testing.TB, n int) (configs []server.Config) {
	ports := freePorts(t, 2*n)
	var join []string
	for i := range n {
		join = append(join, fmt.Sprint("127.0.0.1:", ports[i]))
	}
	for i := range n {
		cfg := servertest.Config(t)
		cfg.Shards = 12
		// Most tests rely on the number of shards, and on transactions that span nodes.
		cfg.Settings = map[string]string{"auto-split": "no", "placement": "sparse"}
		cfg.Cluster = &server.ClusterConfig{
			Name: fmt.Sprint("n", i+1), Cluster: strings.ReplaceAll(t.Name(), "/", "-"), Host: "127.0.0.1", Join: join,
			Expect:     n,
			GossipPort: ports[i], ActorPort: ports[n+i],
		}
		configs = append(configs, cfg)
	}
	return configs
}

// isPlaced reports whether every shard has its final primary and replicas.
func isPlaced(st *control.ClusterStatus) bool {
	return len(st.Moves)+len(st.Planned) == 0 && !slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool {
		return len(s.Syncing) > 0
	})
}

func status(t testing.TB, c *redis.Client) *control.ClusterStatus {
	t.Helper()
	text, err := c.Do(t.Context(), "TROUPE", "STATUS").Text()
	st := &control.ClusterStatus{}
	if err == nil {
		err = json.Unmarshal([]byte(text), st)
	}
	if err != nil {
		t.Fatal(err)
	}
	return st
}

func eventually(t testing.TB, desc string, ok func() bool) {
	t.Helper()
	for end := time.Now().Add(clusterTimeout); !ok(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("timed out waiting for " + desc)
		}
	}
}

// TestQuorumWarning verifies that the warning suggests recovery for nodes without a --dir, because such a node does not
// get its vote back by restarting.
func TestQuorumWarning(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, _ := startCluster(t, 2)
	if got := nodes[0].QuorumWarning(); !strings.Contains(got, "cluster recover") {
		t.Error(got)
	}
}

// TestClusterMembership verifies that three nodes form one cluster, that each node knows the status of all others, that
// settings reach every node, and that a node can leave without losing data.
func TestClusterMembership(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startCluster(t, 3)
	const keys = 300
	for i := range keys {
		if err := clients[i%3].Set(t.Context(), fmt.Sprint("k", i), i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	for i, c := range clients {
		eventually(t, fmt.Sprint("node ", i+1, " to know the status of the others"), func() bool {
			st := status(t, c)
			sum := int64(0)
			for _, n := range st.Nodes {
				if n.LastHeartbeat == 0 || n.Keys == control.Unknown || n.Shards != 4 {
					return false
				}
				sum += n.Keys
			}
			return sum == keys && st.Leader != 0 && len(st.Voters) == 3 && len(st.Links) > 0 && len(st.Nodes) == 3
		})
	}
	if err := clients[1].ConfigSet(t.Context(), "hash-max-listpack-entries", "77").Err(); err != nil {
		t.Fatal(err)
	}
	for _, c := range clients {
		eventually(t, "the setting to propagate", func() bool {
			return c.ConfigGet(t.Context(), "hash-max-listpack-entries").Val()["hash-max-listpack-entries"] == "77"
		})
	}
	nodes[0].Shutdown(false)
	<-nodes[0].Done()
	for _, c := range clients[1:] {
		eventually(t, "the node to leave", func() bool { return len(status(t, c).Nodes) == 2 })
		for i := range keys {
			if got := c.Get(t.Context(), fmt.Sprint("k", i)).Val(); got != fmt.Sprint(i) {
				t.Fatalf("k%d is %q", i, got)
			}
		}
	}
	if description := nodes[1].DescribeCluster(); !strings.HasPrefix(description,
		t.Name()+", 2 nodes; this node is n2") {
		t.Error(description)
	}
}
