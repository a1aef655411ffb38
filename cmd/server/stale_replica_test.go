package server_test

import (
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/freeport"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/gateway/admin/health"
)

// observedCluster is an in-process cluster whose nodes have consoles and logs that a test can read.
type observedCluster struct {
	t       *testing.T
	configs []server.Config
	nodes   []*server.Node
	clients []*redis.Client
	logs    []*syncBuffer
	stops   []func()
}

type syncBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

func (b *syncBuffer) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.text.Write(p)
}

func (b *syncBuffer) contains(text string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return strings.Contains(b.text.String(), text)
}

// startObserved starts n nodes, and waits until each has its share of the shards and its replicas.
func startObserved(t *testing.T, n, replicationFactor int) *observedCluster {
	c := &observedCluster{t: t, configs: bootstrapConfigs(t, n)}
	ports, err := freeport.Find(3 * n)
	if err != nil {
		t.Fatal(err)
	}
	var join []string
	for i := range n {
		join = append(join, fmt.Sprint("127.0.0.1:", ports[i]))
	}
	for i := range c.configs {
		cfg := &c.configs[i]
		c.logs = append(c.logs, &syncBuffer{})
		cfg.Logger, cfg.Loops, cfg.Shards = slog.New(slog.NewTextHandler(c.logs[i], nil)), 2, 2*n
		cfg.Console = server.ConsoleConfig{Port: ports[2*n+i], Explicit: true}
		cfg.Cluster.Join, cfg.Cluster.GossipPort, cfg.Cluster.ActorPort = join, ports[i], ports[n+i]
		cfg.Cluster.ReplicationFactor = replicationFactor
	}
	c.nodes, c.clients = joinAll(t, c.configs)
	for _, node := range c.nodes {
		c.stops = append(c.stops, sync.OnceFunc(node.Stop))
		t.Cleanup(c.stops[len(c.stops)-1])
	}
	eventually(t, "the shards to be spread and replicated", func() bool {
		st := status(t, c.clients[0])
		for _, node := range st.Nodes {
			if node.Shards != 2 || len(node.InSync) != replicationFactor-1 {
				return false
			}
		}
		return len(st.Nodes) == n && len(st.Voters) == n && isPlaced(st)
	})
	return c
}

func (c *observedCluster) topologyOf(i int) *topology.Topology {
	return c.nodes[i].Coordinator.Shards.Topology.Load()
}

// index returns the position of a member in nodes.
func (c *observedCluster) index(n topology.MemberNumber) int {
	return slices.IndexFunc(c.nodes, func(node *server.Node) bool {
		return node.Coordinator.Shards.Topology.Load().Self == n
	})
}

// fill writes ten keys whose primary is node i, and returns them. Each key's value is its name.
func (c *observedCluster) fill(i int) (keys []string) {
	for n := 0; len(keys) < 10; n++ {
		if key := fmt.Sprint("key", n); c.topologyOf(i).IsLocal(c.nodes[i].ShardOf(key)) {
			expect(c.t, c.clients[i], "OK", "SET", key, key)
			keys = append(keys, key)
		}
	}
	return keys
}

func (c *observedCluster) awaitKeys(i int, keys []string) {
	for _, key := range keys {
		var got *redis.StringCmd
		eventually(c.t, "a reply for "+key, func() bool {
			got = c.clients[i].Get(c.t.Context(), key)
			return got.Err() == nil || got.Err() == redis.Nil
		})
		if got.Val() != key {
			c.t.Fatalf("%s is lost", key)
		}
	}
}

func (c *observedCluster) get(i int, path string) (int, string) {
	return fetch(c.t, "GET", "http://"+c.nodes[i].ConsoleAddr().String()+path, "")
}

// finding returns the named health finding as node i sees it, or nil.
func (c *observedCluster) finding(i int, name string) *health.Finding {
	found := health.Evaluate(&health.Cluster{Status: status(c.t, c.clients[i])})
	if i := slices.IndexFunc(found, func(f health.Finding) bool { return f.Name == name }); i >= 0 {
		return &found[i]
	}
	return nil
}

// acknowledgeLoss checks that node i reports a data loss in its metrics, log and health findings, and that the
// suggested command clears the report.
func (c *observedCluster) acknowledgeLoss(i int, kind string) {
	t := c.t
	reported := func(count string) bool {
		_, metrics := c.get(i, "/metrics")
		return strings.Contains(metrics, "\ntroupe_open_data_loss_incidents "+count)
	}
	eventually(t, "the loss in metrics and the log", func() bool {
		return reported("1") && c.logs[i].contains("kind="+kind) &&
			c.logs[i].contains("acknowledge-loss 1 --host 127.0.0.1 --port")
	})
	f := c.finding(i, "data_lost")
	if f == nil || len(f.Actions) != 1 || f.Actions[0].Redis != "TROUPE ACKNOWLEDGE-LOSS 1" {
		t.Fatalf("health reports %+v", f)
	}
	if err := c.clients[i].Do(t.Context(), "TROUPE", "ACKNOWLEDGE-LOSS", 2).Err(); err == nil {
		t.Error("a nonexistent loss was acknowledged")
	}
	expect(t, c.clients[i], "OK", "TROUPE", "ACKNOWLEDGE-LOSS", 1)
	eventually(t, "the loss report to clear", func() bool { return reported("0") && c.finding(i, "data_lost") == nil })
}

func (c *observedCluster) removeNode(i, dead int) {
	eventually(c.t, "the node to be removed", func() bool {
		return c.clients[i].Do(c.t.Context(), "TROUPE", "REMOVE", c.configs[dead].Cluster.Name, "YES").Err() == nil
	})
}

// TestStaleReplicaIsPreferredToNothing stops a diskless primary while its replica is out of the in-sync set. The stale
// replica must be promoted.
func TestStaleReplicaIsPreferredToNothing(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, mode := range []string{"restart", "remove"} {
		t.Run(mode, func(t *testing.T) {
			t.Parallel()
			c := startObserved(t, 3, 2)
			const primary = 1
			replica := c.index(c.topologyOf(primary).LocalMember().InSync[0].Member)
			keys := c.fill(primary)

			// The third node is blocked too, because it would otherwise become the new replica at once.
			resumeFirst, resumeLast := c.nodes[0].BlockReplication(), c.nodes[2].BlockReplication()
			resume := sync.OnceFunc(func() {
				resumeFirst()
				resumeLast()
			})
			defer resume()
			expect(t, c.clients[primary], "OK", "SET", keys[0], "acknowledged after the replica was dropped")
			c.stops[primary]()
			resume()

			if mode == "restart" {
				restarted, _ := joinAll(t, c.configs[primary:primary+1])
				t.Cleanup(restarted[0].Stop)
			} else {
				c.removeNode(replica, primary)
			}
			c.acknowledgeLoss(replica, "stale_replica")
			c.awaitKeys(replica, keys[1:])
		})
	}
}

func TestEmptiedShardsAreReported(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	c := startObserved(t, 3, 1)
	c.fill(1)
	c.stops[1]()
	c.removeNode(0, 1)
	c.acknowledgeLoss(0, "emptied")
}
