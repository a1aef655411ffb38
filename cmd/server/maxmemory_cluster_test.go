package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// keysOn returns one key for each node of a static cluster, in node order. Different seeds give different keys.
func keysOn(nodes []*server.Node, seed int) []string {
	keys := make([]string, len(nodes))
	for n, left := 0, len(nodes); left > 0; n++ {
		key := fmt.Sprint("key", seed, ":", n)
		if nodeIndex := nodes[0].ShardOf(key) % len(nodes); keys[nodeIndex] == "" {
			keys[nodeIndex] = key
			left--
		}
	}
	return keys
}

// Each node enforces maxmemory for its own keys, no matter which node receives the command.
func TestMaxMemoryIsPerNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		const oom = "OOM command not allowed when used memory > 'maxmemory'."
		k := keysOn(nodes, 0)
		for _, key := range k {
			expect(t, clients[0], "OK", "SET", key, "a")
		}
		configureAll(t, nodes, "maxmemory", "100gb")
		configureAll(t, nodes[1:2], "maxmemory", "1")
		for _, c := range clients {
			expect(t, c, "OK", "SET", k[0], "b")
			expect(t, c, oom, "SET", k[1], "b")
			expect(t, c, "OK", "SET", k[2], "b")
			expect(t, c, "a", "GET", k[1])
		}
		for i, c := range clients {
			waitUntil(t, "all nodes to know that the second node is full", func() bool {
				return do(t, c, "MSET", k[0], "b", k[1], "a", k[2], "b") == oom
			})
			expect(t, c, "[b a b]", "MGET", k[0], k[1], k[2])
			expect(t, c, "OK", "MSET", k[0], "b", k[2], "b")
			w := dialRESP(t, nodes[i])
			w.send("MULTI", "SET "+k[1]+" b", "DISCARD")
			w.expect("+OK", "-"+oom, "+OK")
			const script = "redis.call('GET', KEYS[2]) return redis.call('SET', KEYS[1], 'b')"
			if got := do(t, c, "EVAL", script, 2, k[0], k[1]); !strings.HasPrefix(got, oom) {
				t.Errorf("script on node %d: got %s, want OOM", i, got)
			}
			expect(t, c, "OK", "EVAL", script, 2, k[0], k[2])
		}

		// Only the full node evicts.
		configureAll(t, nodes[1:2], "maxmemory-policy", "allkeys-lru")
		waitUntil(t, "the full node to evict", func() bool { return do(t, clients[0], "EXISTS", k[1]) == "0" })
		expect(t, clients[2], "[b <nil> b]", "MGET", k[0], k[1], k[2])
		configureAll(t, nodes[1:2], "maxmemory", "0")
		for _, c := range clients {
			expect(t, c, "OK", "SET", k[1], "c")
			waitUntil(t, "all nodes to know that the second node is no longer full", func() bool {
				return do(t, c, "MSET", k[0], "b", k[1], "c") == "OK"
			})
		}
	})
}

// A node evicts from a shard even while it holds that shard's mailbox lock for a pipeline of forwarded commands.
func TestForwardedPipelinesEvict(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		tag, value := "{"+keysOn(nodes, 0)[1]+"}", strings.Repeat("x", 2000)
		configureAll(t, nodes[1:2], "maxmemory-policy", "allkeys-lru")
		configureAll(t, nodes[1:2], "maxmemory", "16mb")
		for batch := range 60 {
			pipe := clients[0].Pipeline()
			for i := range 200 {
				if key := fmt.Sprint(tag, batch, ":", i); batch%2 == 0 {
					pipe.Set(t.Context(), key, value, 0)
				} else {
					pipe.Eval(t.Context(), "return redis.call('SET', KEYS[1], ARGV[1])", []string{key}, value)
				}
			}
			if _, err := pipe.Exec(t.Context()); err != nil {
				t.Fatalf("pipeline %d: %v", batch, err)
			}
		}
		if keys := clients[0].DBSize(t.Context()).Val(); keys == 0 || keys >= 60*200 {
			t.Errorf("%d keys remain", keys)
		}
	})
}
