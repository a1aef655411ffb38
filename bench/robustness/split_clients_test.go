package robustness

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/resp/client"
	"github.com/troupedb/troupe/shard/slot"
)

// expectNext reads a reply or a push, and checks that it contains want.
func expectNext(t *testing.T, c *client.Conn, want string) {
	t.Helper()
	if v, err := c.Read(waitTimeout); err != nil || !strings.Contains(v.Format(), want) {
		t.Fatalf("got %s and %v, want %s", v.Format(), err, want)
	}
}

// dialAndRun opens a connection and runs commands, whose arguments are separated by spaces.
func dialAndRun(t *testing.T, addr string, commands ...string) *client.Conn {
	t.Helper()
	c := dial(t, addr)
	for _, line := range commands {
		if v, err := c.Do(waitTimeout, strings.Fields(line)...); err != nil || v.Kind == client.Error {
			t.Fatalf("%s: %s %v", line, v.Format(), err)
		}
	}
	return c
}

// TestSplitKeepsClientState splits shards while clients of every node depend on keys in both halves.
func TestSplitKeepsClientState(t *testing.T) {
	slowtest.BeforeMerge(t)
	t.Parallel()
	const keys = 2000
	c := startCluster(t, 3, splitFlags...)
	c.awaitInSync(c.nodes...)
	first := c.nodes[0]
	populate(t, first, keys)
	first.mustDo("CONFIG", "SET", "notify-keyspace-events", "K$")
	var checks []func()
	for _, n := range c.nodes {
		for half := range 4 {
			checks = append(checks, attachClients(t, n, first, "{"+keyInShard(n.name, half, 36)+"}"))
		}
	}
	seen, scan := map[string]bool{}, first.client(1).Scan(t.Context(), 0, "fill:*", 5).Iterator()
	for scan.Next(t.Context()) {
		if seen[scan.Val()] {
			t.Errorf("SCAN returned %s twice", scan.Val())
		}
		if seen[scan.Val()] = true; len(seen) == keys/18*3/4 { // The cursor is in the upper half of shard 0.
			c.splitBothWays(0)
		}
	}
	if scan.Err() != nil || len(seen) != keys {
		t.Fatalf("SCAN returned %d of %d keys: %v", len(seen), keys, scan.Err())
	}
	for _, check := range checks {
		check()
	}
	for half := range 4 {
		checkReplicaRead(c, keyInShard("replica", half, 36))
	}
}

// attachClients connects clients to n that watch, block on, cache and subscribe to key or others with its hash tag.
// check changes those keys through writer, and verifies that each client notices.
func attachClients(t *testing.T, n, writer *node, key string) (check func()) {
	watcher := dialAndRun(t, n.addr(), "WATCH "+key, "MULTI", "PING")
	cache := dialAndRun(t, n.addr(), "HELLO 3", "CLIENT TRACKING ON", "GET "+key)
	broadcast := dialAndRun(t, n.addr(), "HELLO 3", "CLIENT TRACKING ON BCAST PREFIX "+key)
	events := dialAndRun(t, n.addr(), "SUBSCRIBE __keyspace@0__:"+key)
	channel := dialAndRun(t, n.clusterModeAddr(), "SSUBSCRIBE "+key)
	blocked := dial(t, n.addr())
	_ = blocked.SendRaw([]byte("BLPOP " + key + "list 0\r\n"))
	return func() {
		dialAndRun(t, writer.addr(), "SET "+key+" v", "SPUBLISH "+key+" news", "RPUSH "+key+"list item")
		if v, err := watcher.Do(waitTimeout, "EXEC"); err != nil || !v.Nil {
			t.Errorf("EXEC after a change to %s: %s %v", key, v.Format(), err)
		}
		expectNext(t, cache, "invalidate")
		expectNext(t, broadcast, key)
		expectNext(t, events, "set")
		expectNext(t, channel, "news")
		expectNext(t, blocked, "item")
	}
}

// checkReplicaRead writes a key, and waits until some node reads it from a replica.
func checkReplicaRead(c *cluster, key string) {
	c.nodes[0].mustDo("SET", key, "written")
	eventually(c.t, "a replica to serve "+key, func() bool {
		return slices.ContainsFunc(c.nodes, func(n *node) bool {
			before := infoField(c.t, n.addr(), "troupe_replica_reads")
			reader := dialAndRun(c.t, n.clusterModeAddr(), "READONLY")
			defer reader.Close()
			return strings.Contains(do(c.t, reader, "GET", key), "written") &&
				infoField(c.t, n.addr(), "troupe_replica_reads") != before
		})
	})
}

// TestSplitRedirectsOnce checks which commands receive MOVED after a split, and that a cluster-mode client follows it.
func TestSplitRedirectsOnce(t *testing.T) {
	t.Parallel()
	c := startCluster(t, 2, "--shards", "15")
	c.awaitInSync(c.nodes...)
	// Splitting a shard of the fuller node evens out the slots, so the child stays where it is.
	st := c.nodes[0].mustStatus()
	shard := slices.IndexFunc(st.Shards, func(s control.ShardStatus) bool { return st.Node(s.Primary).Shards == 8 })
	from, to := c.primaryOf(shard)
	kept, moved := keyInShard("k", 2*shard, 30), keyInShard("k", 2*shard+1, 30)
	smart := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{from.clusterModeAddr()}, ReadTimeout: waitTimeout,
	})
	defer smart.Close()
	expectEqual(t, "MSET", "OK")(smart.MSet(t.Context(), kept, "value", moved, "value").Result())
	conn := dialAndRun(t, from.clusterModeAddr(), "PING")
	exempt := []*client.Conn{
		dialAndRun(t, from.addr(), "PING"), dialAndRun(t, from.clusterModeAddr(), "READONLY"),
		dialAndRun(t, from.clusterModeAddr(), "WATCH "+moved),
	}
	c.split(shard, to)
	expect := func(conn *client.Conn, commands string, replies ...string) {
		t.Helper()
		_ = conn.SendRaw([]byte(commands + "\r\n"))
		for _, want := range replies {
			expectNext(t, conn, want)
		}
	}
	for _, conn := range exempt {
		expect(conn, "GET "+moved, "value")
	}
	expect(conn, "GET "+kept, "value")
	expect(conn, "SET "+moved+" value", "OK")
	expect(conn, "GET "+moved+"\r\nPING", "value", "PONG")
	expect(conn, "GET "+moved, fmt.Sprintf("MOVED %d %s", slot.Of([]byte(moved)), to.clusterModeAddr()))
	expect(conn, "GET "+moved, "value")
	eventually(t, "the client to refresh its slot map", func() bool {
		expectEqual(t, "GET", "value")(smart.Get(t.Context(), moved).Result())
		primary, err := smart.MasterForKey(t.Context(), moved)
		return err == nil && primary.Options().Addr == to.clusterModeAddr()
	})
}
