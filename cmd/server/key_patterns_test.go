package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/slot"
)

const bullPattern = "bull:*:"

// startBalanced starts a cluster and waits until every node has shards and none is moving.
func startBalanced(t *testing.T, configs []server.Config) ([]*server.Node, []*redis.Client) {
	t.Helper()
	nodes, clients := joinAll(t, configs)
	for _, node := range nodes {
		t.Cleanup(node.Stop)
	}
	eventually(t, "the shards to be balanced", func() bool {
		do(t, clients[0], "TROUPE", "REBALANCE")
		st := status(t, clients[0])
		for i := range st.Nodes {
			if st.Nodes[i].Shards != len(st.Shards)/len(nodes) {
				return false
			}
		}
		return len(st.Moves) == 0
	})
	awaitStableTopology(t, nodes[0])
	return nodes, clients
}

func expectErrorWith(t *testing.T, c *redis.Client, want string, args ...any) {
	t.Helper()
	if got := do(t, c, args...); !strings.Contains(got, want) {
		t.Errorf("%v: got %s, want an error with %q", args, got, want)
	}
}

func TestKeyPatternCommands(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startBalanced(t, bootstrapConfigs(t, 3))
	c, clusterMode := clients[0], clusterModeClients(t, nodes)
	expect(t, c, "[]", "TROUPE", "KEY-PATTERN", "LIST")
	expectErrorWith(t, c, "ERR syntax error", "TROUPE", "KEY-PATTERN", "ADD")
	expectErrorWith(t, c, "ERR invalid key pattern", "TROUPE", "KEY-PATTERN", "ADD", "bull:*")
	expectErrorWith(t, c, "ERR no such key pattern", "TROUPE", "KEY-PATTERN", "REMOVE", bullPattern)

	mustDo(t, c, "MSET", "bull:q:old", 1, "bull:q:{tagged}", 2, "bull:unmatched", 3)
	mustDo(t, c, "MOVE", "bull:q:old", 9)
	expectErrorWith(t, c, `ERR key "bull:q:old" matches bull:*:`, "TROUPE", "KEY-PATTERN", "ADD", bullPattern)
	mustDo(t, c, "EVAL", "redis.call('SELECT', 9) return redis.call('PEXPIRE', KEYS[1], 1)", 1, "bull:q:old")
	eventually(t, "the expired key to be ignored", func() bool {
		return do(t, c, "TROUPE", "KEY-PATTERN", "ADD", bullPattern) == "OK"
	})
	expect(t, c, "OK", "TROUPE", "KEY-PATTERN", "ADD", bullPattern)
	expect(t, c, "[bull:*:]", "TROUPE", "KEY-PATTERN", "LIST")
	groupSlot := slot.Of([]byte("bull:q:"))
	expect(t, clusterMode[0], fmt.Sprint(groupSlot), "CLUSTER", "KEYSLOT", "bull:q:wait")
	expect(t, clusterMode[0], fmt.Sprint(slot.Of([]byte("tagged"))), "CLUSTER", "KEYSLOT", "bull:q:{tagged}")
	const script = "return redis.call('INCR', KEYS[1]) + redis.call('INCR', ARGV[1] .. 'undeclared')"
	for i, via := range clients {
		expect(t, via, "[2 3]", "MGET", "bull:q:{tagged}", "bull:unmatched")
		expect(t, via, fmt.Sprint(2*(i+1)), "EVAL", script, 1, "bull:q:id", "bull:q:")
		expect(t, clusterMode[i], fmt.Sprint(i+1), "GET", "bull:q:undeclared")
	}
	expect(t, clusterMode[0], "2", "CLUSTER", "COUNTKEYSINSLOT", groupSlot)
	expectErrorWith(t, c, "matches bull:*:", "TROUPE", "KEY-PATTERN", "REMOVE", bullPattern)
	expect(t, c, "2", "DEL", "bull:q:id", "bull:q:undeclared")
	expect(t, c, "OK", "TROUPE", "KEY-PATTERN", "REMOVE", bullPattern)
	expect(t, clusterMode[0], fmt.Sprint(slot.Of([]byte("bull:q:wait"))), "CLUSTER", "KEYSLOT", "bull:q:wait")
}

// TestKeyPatternChangeAndClients verifies that blocked, watching and caching clients notice the first write to a key
// that has changed its shard.
func TestKeyPatternChangeAndClients(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startBalanced(t, bootstrapConfigs(t, 3))
	for _, operation := range []string{"ADD", "REMOVE"} {
		popped := doAsync(t, clients[1], "BLPOP", "bull:q:list", 0)
		eventually(t, "the client to block", func() bool { return nodes[1].Server.Stats.Blocked.Load() == 1 })
		watcher, rival, cache := dialRESP(t, nodes[2]), dialRESP(t, nodes[0]), dialRESP(t, nodes[2])
		for range 100 { // The versions of the key's old shard must not be compared with those of its new shard.
			rival.send("WATCH bull:q:watched")
			rival.expect("+OK")
		}
		watcher.send("WATCH bull:q:watched")
		watcher.expect("+OK")
		cache.send("CLIENT ID", "SUBSCRIBE __redis__:invalidate")
		id := strings.TrimPrefix(cache.readReply(), ":")
		cache.readReply()
		watcher.send("CLIENT TRACKING ON REDIRECT "+id, "EXISTS bull:q:cached")
		watcher.expect("+OK", ":0")

		expect(t, clients[0], "OK", "TROUPE", "KEY-PATTERN", operation, bullPattern)
		rival.send("WATCH bull:q:watched", "SET bull:q:watched 1", "SET bull:q:cached 1", "RPUSH bull:q:list x")
		rival.expect("+OK", "+OK", "+OK", ":1")
		if got := <-popped; got != "[bull:q:list x]" {
			t.Errorf("%s: BLPOP returned %s", operation, got)
		}
		if got := cache.readReply(); !strings.Contains(got, "__redis__:invalidate") {
			t.Errorf("%s: the caching client received %s", operation, got)
		}
		watcher.send("MULTI", "SET bull:q:watched 2", "EXEC", "PING")
		watcher.expect("+OK", "+QUEUED")
		watcher.readReply()
		if do(t, clients[2], "GET", "bull:q:watched") != "1" {
			t.Errorf("%s: EXEC ignored a change to its watched key", operation)
		}
		mustDo(t, clients[0], "FLUSHALL")
	}
}

// TestKeyPatternsOfNewCluster loads an RDB file into a cluster that has a pattern, and then into one that has none.
func TestKeyPatternsOfNewCluster(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	dir := t.TempDir()
	bull, _ := topology.NewKeyPatterns(bullPattern)
	for round, patterns := range []*topology.KeyPatterns{nil, bull, nil} {
		configs := bootstrapConfigs(t, 1)
		cfg := &configs[0]
		cfg.KeyPatterns, cfg.Dump, cfg.EnableDebug = patterns, rdbConfig(dir, &messageLog{}).Dump, "yes"
		nodes, clients := joinAll(t, configs)
		mustDo(t, clients[0], "DEBUG", "RELOAD")
		for i := range 20 {
			expect(t, clients[0], fmt.Sprint(round+1), "INCR", fmt.Sprint("bull:q:", i))
		}
		n := do(t, clusterModeClients(t, nodes)[0], "CLUSTER", "COUNTKEYSINSLOT", slot.Of([]byte("bull:q:")))
		if (n == "20") != (round == 1) {
			t.Errorf("round %d: %s keys are in the slot of the prefix", round, n)
		}
		mustDo(t, clients[0], "SAVE")
		nodes[0].Stop()
	}
}
