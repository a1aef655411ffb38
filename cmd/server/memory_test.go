package server_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// setKeys writes n keys with values of the given size.
func setKeys(t *testing.T, c *redis.Client, n, size int) {
	t.Helper()
	value := strings.Repeat("x", size)
	_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for i := range n {
			p.Set(t.Context(), fmt.Sprint("key", i), value, 0)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

// countedMemory returns the memory that counts toward maxmemory, according to INFO.
func countedMemory(t *testing.T, c *redis.Client) int64 {
	t.Helper()
	fields := c.InfoMap(t.Context(), "memory")
	var used, notCounted int64
	if _, err := fmt.Sscan(fields.Item("Memory", "used_memory")+" "+fields.Item("Memory", "mem_not_counted_for_evict"),
		&used, &notCounted); err != nil {
		t.Fatal(err, fields.Err())
	}
	return used - notCounted
}

// Memory buffered for a stalled downstream Redis server or for a client's queued transaction is overhead, not data, so
// it must not cause evictions.
func TestOverheadEvictsNothing(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	const keys, size, limit = 1000, 2000, 3 << 20
	nodes, clients := startStaticCluster(t, 1, 4, false)
	c := clients[0]
	expect(t, c, "OK", "CONFIG", "SET", "maxmemory", limit, "maxmemory-policy", "allkeys-lru")
	setKeys(t, c, keys, size)

	dialRESP(t, nodes[0]).send("PSYNC ? -1")
	eventually(t, "changes to pile up for the downstream server", func() bool {
		setKeys(t, c, keys, size)
		return infoInt(t, c, "mem_clients_slaves") > 2*limit
	})
	queuing := dialRESP(t, nodes[0])
	queuing.send("MULTI")
	queuing.expect("+OK")
	for range 2 * limit / 50_000 {
		queuing.send("SET k " + strings.Repeat("x", 50_000))
		queuing.expect("+QUEUED")
	}
	eventually(t, "INFO to report the overhead", func() bool {
		return infoInt(t, c, "mem_clients_normal") > limit && infoInt(t, c, "mem_not_counted_for_evict") > 3*limit
	})

	setKeys(t, c, keys, size)
	expect(t, c, fmt.Sprint(keys), "DBSIZE")
	if counted := countedMemory(t, c); counted < keys*size || counted > limit {
		t.Errorf("%d bytes count toward maxmemory", counted)
	}
}

// Client memory does not count toward maxmemory, so setting maxmemory also sets a separate limit on client memory. Long
// names and empty arguments must not bypass that limit.
func TestClientMemoryIsBounded(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 1, 4, false)
	expect(t, clients[0], "OK", "CONFIG", "SET", "maxmemory", "1mb")
	if limit := nodes[0].Coordinator.Shards.Config().MaxClientBytes; limit != 64<<20 {
		t.Errorf("client memory limit is %d bytes, want 64 MiB", limit)
	}
	expect(t, clients[0], "OK", "CONFIG", "SET", "maxmemory-clients", "200kb") // Tracking prefixes may total 256 KiB.
	long := strings.Repeat("x", 50_000)
	for evictedSoFar, tc := range []struct{ first, command, rest string }{
		{"PING", "WATCH", long},
		{"PING", "SUBSCRIBE", long},
		{"PING", "CLIENT TRACKING ON BCAST PREFIX", long},
		{"MULTI", "DEL", strings.Repeat(` ""`, 2000)},
	} {
		w := dialRESP(t, nodes[0])
		w.send(tc.first)
		w.readReply()
		for i := range 30 {
			if _, err := fmt.Fprintf(w, "%s %d:%s\r\n", tc.command, i, tc.rest); err != nil {
				break
			}
			if _, err := w.in.Peek(1); err != nil {
				break
			}
			w.readReply()
		}
		eventually(t, "the client to be evicted: "+tc.command, func() bool {
			return infoInt(t, clients[0], "evicted_clients") > int64(evictedSoFar)
		})
	}
}

// A deleted value that is still being freed must not make the next write fail.
func TestWritesAreAcceptedRightAfterDelete(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 4, false)
	c := clients[0]
	expect(t, c, "OK", "CONFIG", "SET", "maxmemory", "2mb")
	for _, command := range []string{"RPUSH", "SADD", "HSET"} {
		for _, deletion := range [][]any{{"DEL", "big"}, {"FLUSHALL"}} {
			for i, response := 0, ""; !strings.HasPrefix(response, "OOM"); i++ {
				if i == 30 {
					t.Fatalf("%s: 3 MB were accepted", command)
				}
				args := []any{command, "big"}
				for j := range 1000 {
					args = append(args, fmt.Sprintf("%0100d", i*1000+j+1))
				}
				response = do(t, c, args...)
			}
			do(t, c, deletion...)
			expect(t, c, "OK", "SET", "k", "v")
		}
	}
}

// awaitBalanced waits until the shards are spread evenly across the given number of nodes and all are replicated.
func awaitBalanced(t *testing.T, node *server.Node, nodes int) {
	t.Helper()
	eventually(t, "the shards to be balanced and replicated", func() bool {
		topo, owned := node.Coordinator.Shards.Topology.Load(), map[topology.MemberNumber]int{}
		for i, a := range topo.Assignments {
			if owned[a.Primary]++; a.MoveTarget != 0 || topo.IsUnderReplicated(i) ||
				len(topo.InSyncReplicas(a.Primary)) != 1 || owned[a.Primary] > len(topo.Assignments)/nodes {
				return false
			}
		}
		return true
	})
}

// Three nodes are at 85% of maxmemory when a fourth node joins and then fails. No key may be evicted. No counter may
// decrease, either in the cluster's INFO or in the per-node stats that /metrics exports.
func TestMaintenanceEvictsNothing(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	const keys = 3000
	configs := bootstrapConfigs(t, 4)
	for i := range configs {
		configs[i].Cluster.Expect, configs[i].Cluster.ReplicationFactor = 3, 2
	}
	configs[3].Cluster.Expect = 0
	nodes, clients := joinAll(t, configs[:3])
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	c := clients[0]
	awaitBalanced(t, nodes[0], 3)
	eventually(t, "the replicas to be placed", func() bool { return isPlaced(status(t, c)) })
	setKeys(t, c, keys, 1000)
	var peak int64
	eventually(t, "the replicas to be counted", func() bool {
		counted := []int64{countedMemory(t, clients[0]), countedMemory(t, clients[1]), countedMemory(t, clients[2])}
		peak = slices.Max(counted)
		return counted[0]+counted[1]+counted[2] > 2*keys*1024
	})
	expect(t, c, "OK", "CONFIG", "SET", "maxmemory", peak*100/85, "maxmemory-policy", "allkeys-lru")

	lastLocalHits := make([]int, len(nodes))
	check := func(phase string, hits int64) {
		t.Helper()
		if got := infoInt(t, c, "keyspace_hits"); got != hits {
			t.Errorf("%s: keyspace_hits is %d, want %d", phase, got, hits)
		}
		for i, node := range nodes {
			localHits := 0
			fmt.Sscan(node.Info.LocalFields()["keyspace_hits"], &localHits)
			if localHits < lastLocalHits[i] {
				t.Errorf("%s: keyspace_hits of node %d fell from %d to %d", phase, i+1, lastLocalHits[i], localHits)
			}
			lastLocalHits[i] = localHits
		}
		expect(t, c, fmt.Sprint(keys), "DBSIZE")
	}
	read := func() {
		for i := range 200 {
			expect(t, c, "1000", "STRLEN", fmt.Sprint("key", i))
		}
	}
	read()
	check("initially", 200)
	read() // No INFO call sees these hits before the shards move.

	fourth, _ := joinAll(t, configs[3:])
	awaitBalanced(t, nodes[0], 4)
	check("after the join", 400)
	read()
	check("with four nodes", 600)

	fourth[0].Stop()
	eventually(t, "the failover", func() bool { return do(t, c, "DBSIZE") == fmt.Sprint(keys) })
	eventually(t, "the repair", func() bool { // The nodes are too full to reach an exact balance.
		topo := nodes[0].Coordinator.Shards.Topology.Load()
		return isPlaced(status(t, c)) && !slices.ContainsFunc(topo.Assignments, func(a topology.Assignment) bool {
			return a.InSync.Len() != 2 || slices.ContainsFunc(a.InSync.Members(), func(n topology.MemberNumber) bool {
				return topo.Member(n).Name == "n4"
			})
		})
	})
	check("after the failover", 600)

	expect(t, c, "OK", "CONFIG", "RESETSTAT")
	clear(lastLocalHits)
	check("after CONFIG RESETSTAT", 0)
}

func TestContainerLimitGivesDefaultMaxMemory(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		container      int64
		explicit, want string
	}{
		{0, "", "0"},
		{1_000_000_000, "", "700000000"},
		{300_000_000, "", fmt.Sprint(300_000_000 - 128<<20)},
		{100_000_000, "", "25000000"},
		{1_000_000_000, "0", "0"},
		{1_000_000_000, "900m", "900000000"},
	} {
		cfg := servertest.Config(t)
		cfg.Shards, cfg.ContainerMemory, cfg.MaxMemory = 1, tc.container, tc.explicit
		node, c := startNode(t, cfg)
		if got := fmt.Sprint(infoInt(t, c, "maxmemory")); got != tc.want {
			t.Errorf("container %d, --maxmemory %q: maxmemory is %s, want %s", tc.container, tc.explicit, got, tc.want)
		}
		node.Stop()
	}
}

// A shard whose arena is full refuses writes of every kind before it changes anything, and keeps serving reads.
func TestFullShardRefusesWrites(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 4, false)
	env, oom := nodes[0].Coordinator.Env, string(reply.ErrShardFull)
	shard := env.Topology.Load().Shard(slot.Of([]byte("{full}")))
	nodes[shard%2].Coordinator.Shards.Get(shard).TestingCall(func(e *engine.Engine) { e.KS.Arena.SetMaxPages(64) })
	var others []string // one key in each of the other shards
	for i, seen := 0, map[int]bool{shard: true}; len(others) < 3; i++ {
		if key := fmt.Sprint("other", i); !seen[env.Topology.Load().Shard(slot.Of([]byte(key)))] {
			seen[env.Topology.Load().Shard(slot.Of([]byte(key)))], others = true, append(others, key)
		}
	}

	keys, value := 0, strings.Repeat("x", 4000)
	for response := ""; response != oom; keys++ {
		if response = do(t, clients[0], "SET", fmt.Sprint("{full}", keys), value); response != "OK" && response != oom {
			t.Fatalf("key %d: %s", keys, response)
		}
	}
	for i, c := range clients {
		waitUntil(t, "transactions to be refused", func() bool {
			return do(t, c, "MSET", "{full}0", value, "{full}1", value) == oom
		})
		expect(t, c, oom, "MSET", others[0], "v", "{full}new", "v")
		expect(t, c, "0", "EXISTS", others[0], "{full}new")
		if got := do(t, c, "EVAL", "return redis.call('SET', KEYS[1], 'v')", 1, "{full}new"); !strings.HasPrefix(got,
			oom) {
			t.Errorf("script on node %d: got %s, want the shard-full error", i, got)
		}
		w := dialRESP(t, nodes[i])
		w.send("MULTI", "SET {full}new v", "DISCARD")
		w.expect("+OK", "-"+oom, "+OK")
		expect(t, c, "4000", "STRLEN", "{full}0")
		expect(t, c, "OK", "MSET", others[1], "v", others[2], "v")
		rounds := infoInt(t, c, "troupe_remote_rounds")
		for _, key := range others {
			expect(t, c, "OK", "EVAL", "return redis.call('SET', KEYS[1], 'v')", 1, key)
			expect(t, c, "1", "DEL", key)
		}
		if infoInt(t, c, "troupe_remote_rounds") != rounds {
			t.Errorf("node %d has not delegated the scripts on the other shards", i)
		}
	}

	for i := range keys / 2 {
		expect(t, clients[0], "1", "DEL", fmt.Sprint("{full}", i))
	}
	expect(t, clients[0], "OK", "SET", "{full}new", "v")
	for _, c := range clients {
		waitUntil(t, "transactions to be accepted", func() bool {
			return do(t, c, "MSET", others[0], "v", "{full}new", "v") == "OK"
		})
		if n := infoInt(t, c, "troupe_recovered_panics"); n != 0 {
			t.Errorf("%d panics", n)
		}
	}
}
