package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/cmd/server"
)

// keysOn returns a key for each node of troupe, the i-th for the i-th node.
func keysOn(nodes []*server.Gateway, seed int) []string {
	keys := make([]string, len(nodes))
	for n, left := 0, len(nodes); left > 0; n++ {
		key := fmt.Sprint("key", seed, ":", n)
		if at := nodes[0].Node.Env.ShardOf([]byte(key)) % len(nodes); keys[at] == "" {
			keys[at] = key
			left--
		}
	}
	return keys
}

// Each node judges for its own keys whether it has room, whoever is asked.
func TestMaxMemoryIsPerNode(t *testing.T) {
	withBothDrivers(t, func(t *testing.T, nodes []*server.Gateway, clients []*redis.Client) {
		const oom = "OOM command not allowed when used memory > 'maxmemory'."
		k := keysOn(nodes, 0)
		for _, key := range k {
			expect(t, clients[0], "OK", "SET", key, "a")
		}
		for i, c := range clients { // the first and the last have a limit that is far away
			expect(t, c, "OK", "CONFIG", "SET", "maxmemory", []string{"100gb", "1", "100gb"}[i])
		}
		for _, c := range clients {
			expect(t, c, "OK", "SET", k[0], "b")
			expect(t, c, oom, "SET", k[1], "b")
			expect(t, c, "OK", "SET", k[2], "b")
			expect(t, c, "a", "GET", k[1])
		}
		for i, c := range clients {
			until(t, "all know that a node is full", func() bool { return do(t, c, "MSET", k[0], "b", k[1], "a", k[2], "b") == oom })
			expect(t, c, "[b a b]", "MGET", k[0], k[1], k[2])
			expect(t, c, "OK", "MSET", k[0], "b", k[2], "b")
			w := dialRESP(t, nodes[i])
			w.send("MULTI", "SET "+k[1]+" b", "DISCARD")
			w.expect("+OK", "-"+oom, "+OK")
			const script = "redis.call('GET', KEYS[2]) return redis.call('SET', KEYS[1], 'b')"
			if got := do(t, c, "EVAL", script, 2, k[0], k[1]); !strings.HasPrefix(got, oom) {
				t.Errorf("node %d: a script: %s", i, got)
			}
			expect(t, c, "OK", "EVAL", script, 2, k[0], k[2])
		}

		// Only that node evicts.
		expect(t, clients[1], "OK", "CONFIG", "SET", "maxmemory-policy", "allkeys-lru")
		until(t, "the full node evicts", func() bool { return do(t, clients[0], "EXISTS", k[1]) == "0" })
		expect(t, clients[2], "[b <nil> b]", "MGET", k[0], k[1], k[2])
		expect(t, clients[1], "OK", "CONFIG", "SET", "maxmemory", "0")
		for _, c := range clients {
			expect(t, c, "OK", "SET", k[1], "c")
			until(t, "all know that it has room", func() bool { return do(t, c, "MSET", k[0], "b", k[1], "c") == "OK" })
		}
	})
}
