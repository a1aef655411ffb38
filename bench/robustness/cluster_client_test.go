package robustness

import (
	"context"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/troupedb/troupe/bench/redistest"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/slot"
)

// redirections is a go-redis hook that counts MOVED, ASK and CROSSSLOT errors. Tests expect none.
type redirections struct{ count atomic.Int64 }

func (r *redirections) observe(err error) {
	if err != nil && (redis.HasErrorPrefix(err, "MOVED") || redis.HasErrorPrefix(err, "ASK") ||
		redis.HasErrorPrefix(err, "CROSSSLOT")) {
		r.count.Add(1)
	}
}

func (r *redirections) DialHook(next redis.DialHook) redis.DialHook { return next }

func (r *redirections) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		r.observe(cmd.Err())
		return err
	}
}

func (r *redirections) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		err := next(ctx, cmds)
		for _, c := range cmds {
			r.observe(c.Err())
		}
		return err
	}
}

// newClusterModeClient returns a go-redis ClusterClient seeded with one node.
func newClusterModeClient(t *testing.T, n *node) (*redis.ClusterClient, *redirections) {
	t.Helper()
	seen := &redirections{}
	c := redis.NewClusterClient(&redis.ClusterOptions{
		Addrs: []string{n.clusterModeAddr()}, MaxRedirects: -1, MaxRetries: -1, ReadTimeout: waitTimeout,
		ContextTimeoutEnabled: true,
		NewClient: func(o *redis.Options) *redis.Client {
			c := redis.NewClient(o)
			c.AddHook(seen)
			return c
		},
	})
	t.Cleanup(func() { _ = c.Close() })
	return c, seen
}

// TestClusterModeClients checks that cluster-mode clients connect directly to the primaries, are never redirected, and
// count each key once when they aggregate over all nodes. It also checks that the same nodes' regular ports behave like
// a single Redis server.
func TestClusterModeClients(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	for _, count := range []int{1, 3} {
		t.Run(fmt.Sprint("nodes.", count), func(t *testing.T) {
			cl, nodes := startCluster(t, count), strconv.Itoa(count)
			last := cl.nodes[count-1]
			t.Run("redis-cli", func(t *testing.T) { checkRedisCLIClusterMode(t, cl) })
			t.Run("go-redis", func(t *testing.T) { checkGoRedisClusterMode(t, cl, count) })
			t.Run("ioredis", func(t *testing.T) {
				runClientScript(t, "ioredis-cluster.js", last.clusterModeAddr(), nodes)
			})
			t.Run("redis-py", func(t *testing.T) {
				runClientScript(t, "redis-py-cluster.py", last.clusterModeAddr(), nodes)
			})
			t.Run("socket.io", func(t *testing.T) {
				runClientScript(t, "socketio.js", last.clusterModeAddr(), "cluster")
			})
			t.Run("ioredis standalone", func(t *testing.T) { runClientScript(t, "ioredis.js", last.addr()) })
			t.Run("node-redis with client-side caching", func(t *testing.T) {
				runClientScript(t, "node-redis-cache.js", last.addr(), strconv.Itoa(cl.nodes[0].port))
			})
			t.Run("socket.io standalone", func(t *testing.T) { runClientScript(t, "socketio.js", last.addr()) })
		})
	}
}

// checkGoRedisClusterMode exercises the Redis Cluster features of go-redis's ClusterClient.
func checkGoRedisClusterMode(t *testing.T, cl *cluster, primaries int) {
	const keys = 300
	c, seen := newClusterModeClient(t, cl.nodes[len(cl.nodes)-1])
	ctx := testContext(t)
	if err := c.ForEachMaster(ctx, func(ctx context.Context, m *redis.Client) error {
		return m.FlushAll(ctx).Err()
	}); err != nil {
		t.Fatal(err)
	}

	st := cl.nodes[0].mustStatus()
	for i := range keys {
		key := "client:" + strconv.Itoa(i)
		expectEqual(t, "set", "OK")(c.Set(ctx, key, i, 0).Result())
		primary := st.Node(st.Shards[int(slot.Of([]byte(key)))*len(st.Shards)/slotCount].Primary)
		master, err := c.MasterForKey(ctx, key)
		if want := net.JoinHostPort(primary.Host, strconv.Itoa(primary.ClusterModePort)); err != nil ||
			master.Options().Addr != want {
			t.Fatalf("%s was routed to %v (%v), but its primary is %s", key, master, err, want)
		}
	}
	cmds, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i := range keys {
			p.Get(ctx, "client:"+strconv.Itoa(i))
		}
		return nil
	})
	for i, cmd := range cmds {
		if got := cmd.(*redis.StringCmd).Val(); err != nil || got != strconv.Itoa(i) {
			t.Fatalf("key %d in a pipeline: %s %v", i, got, err)
		}
	}
	var masters, scanned atomic.Int64
	err = c.ForEachMaster(ctx, func(ctx context.Context, m *redis.Client) error {
		masters.Add(1)
		it := m.Scan(ctx, 0, "client:*", 100).Iterator()
		for it.Next(ctx) {
			scanned.Add(1)
		}
		return it.Err()
	})
	if err != nil || int(masters.Load()) != primaries || scanned.Load() != keys {
		t.Errorf("%d masters returned %d keys: %v", masters.Load(), scanned.Load(), err)
	}
	if n, err := c.DBSize(ctx).Result(); err != nil || n != keys {
		t.Errorf("DBSIZE sums to %d: %v", n, err)
	}
	_, err = c.TxPipelined(ctx, func(p redis.Pipeliner) error {
		p.Incr(ctx, "{tx}a")
		p.Incr(ctx, "{tx}b")
		return nil
	})
	if err != nil {
		t.Errorf("transaction: %v", err)
	}
	sub := c.SSubscribe(ctx, "news")
	defer sub.Close()
	if _, err := sub.Receive(ctx); err != nil {
		t.Errorf("SSUBSCRIBE: %v", err)
	}
	expectEqual(t, "spublish", int64(1))(c.SPublish(ctx, "news", "hello").Result())
	if m, err := sub.ReceiveMessage(ctx); err != nil || m.Payload != "hello" {
		t.Errorf("receive message: %v %v", m, err)
	}
	if n := seen.count.Load(); n != 0 {
		t.Errorf("the client was redirected %d times", n)
	}
}

// checkClusterModeDuringMoves checks that a cluster-mode client is served even when its slot map is stale.
func checkClusterModeDuringMoves(t *testing.T, cl *cluster, until time.Time) {
	const clients, keys = 4, 50
	c, seen := newClusterModeClient(t, cl.nodes[0])
	ctx := testContext(t)
	var wg sync.WaitGroup
	for i := range clients {
		wg.Go(func() {
			for n := int64(0); time.Now().Before(until); n++ {
				key := fmt.Sprintf("moving:%d.%d", i, n%keys)
				if got, err := c.Incr(ctx, key).Result(); err != nil || got != n/keys+1 {
					t.Errorf("INCR %s: %d %v, want %d", key, got, err, n/keys+1)
					return
				}
				time.Sleep(trafficPause)
			}
		})
	}
	wg.Wait()
	if n := seen.count.Load(); n != 0 {
		t.Errorf("the client was redirected %d times", n)
	}
}

// checkRedisCLIClusterMode checks that redis-cli -c is never redirected and that redis-cli --cluster reports no
// problems.
func checkRedisCLIClusterMode(t *testing.T, cl *cluster) {
	redistest.Program(t, "redis-cli")
	addr := cl.nodes[len(cl.nodes)-1].clusterModeAddr()
	var session strings.Builder
	for i := range 50 {
		fmt.Fprintf(&session, "SET cli:%d %d\nGET cli:%d\n", i, i, i)
	}
	session.WriteString("MSET a 1 b 2 c 3\nMGET a b c\nDEL a b c\n")
	out := runRedisTool(t, "redis-cli", addr, session.String(), "-c")
	if strings.Contains(out, "Redirected") || strings.Contains(out, "MOVED") ||
		!strings.HasSuffix(out, "49\nOK\n1\n2\n3\n3\n") {
		t.Errorf("redis-cli -c:\n%s", out)
	}
	out = runRedisTool(t, "redis-cli", addr, "", "--cluster", "check", addr)
	for _, want := range []string{"[OK] All nodes agree about slots configuration.", "[OK] All 16384 slots covered."} {
		if !strings.Contains(out, want) {
			t.Errorf("redis-cli --cluster check did not print %q:\n%s", want, out)
		}
	}
	if out := runRedisTool(t, "redis-cli", addr, "", "--cluster", "call", addr, "PING"); strings.Count(out,
		"PONG") != len(cl.nodes) {
		t.Errorf("redis-cli --cluster call:\n%s", out)
	}
}
