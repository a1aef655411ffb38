package server_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// clusterModeClients returns one non-cluster client per node, connected to the node's cluster-mode port.
func clusterModeClients(t *testing.T, nodes []*server.Node) (clients []*redis.Client) {
	t.Helper()
	for _, node := range nodes {
		c := redis.NewClient(&redis.Options{
			Addr: node.ClusterModeAddr().String(), MaxRetries: -1, ReadTimeout: clusterTimeout,
		})
		t.Cleanup(func() { c.Close() })
		clients = append(clients, c)
	}
	return clients
}

func sorted(list []string) []string {
	sort.Strings(list)
	return list
}

// scanAll returns all keys that SCAN shows to a client.
func scanAll(t *testing.T, c *redis.Client) (keys []string) {
	t.Helper()
	it := c.Scan(t.Context(), 0, "", 7).Iterator()
	for it.Next(t.Context()) {
		keys = append(keys, it.Val())
	}
	if it.Err() != nil {
		t.Fatal(it.Err())
	}
	return keys
}

// TestClusterModeKeyspaceIsPerNode verifies that each node reports only its own keys on the cluster-mode port, so that
// a client sees each key once when it queries all nodes. On the client port, each node reports the whole cluster.
func TestClusterModeKeyspaceIsPerNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, plain := startStaticCluster(t, 3, 16, false)
	clusterMode := clusterModeClients(t, nodes)
	ctx := t.Context()
	var all []string
	for i := range 100 {
		all = append(all, fmt.Sprint("key:", i))
		if err := clusterMode[i%3].Set(ctx, all[i], i, 0).Err(); err != nil { // any node accepts any key
			t.Fatal(err)
		}
	}
	sort.Strings(all)
	var size int64
	var scanned, listed []string
	for i, c := range clusterMode {
		n, err := c.DBSize(ctx).Result()
		if err != nil || n == 0 {
			t.Errorf("node %d has %d keys, %v", i, n, err)
		}
		size += n
		keys, err := c.Keys(ctx, "*").Result()
		if err != nil || int64(len(keys)) != n {
			t.Errorf("node %d lists %d of %d keys, %v", i, len(keys), n, err)
		}
		listed, scanned = append(listed, keys...), append(scanned, scanAll(t, c)...)
		for range 20 {
			if k, err := c.RandomKey(ctx).Result(); err != nil || !slices.Contains(keys, k) {
				t.Fatalf("RANDOMKEY on node %d returned %q, %v", i, k, err)
			}
		}
		if info := c.Info(ctx, "keyspace").Val(); !strings.Contains(info, fmt.Sprintf("db0:keys=%d,", n)) {
			t.Errorf("node %d has %d keys, but INFO says %q", i, n, info)
		}
		cmds, err := c.TxPipelined(ctx, func(p redis.Pipeliner) error {
			p.DBSize(ctx)
			p.Eval(ctx, "return redis.call('dbsize')", nil)
			p.MGet(ctx, all...)
			return nil
		})
		if err != nil || cmds[0].(*redis.IntCmd).Val() != n || cmds[1].(*redis.Cmd).Val() != n ||
			slices.Contains(cmds[2].(*redis.SliceCmd).Val(), nil) {
			t.Errorf("transaction on node %d returned %v, %v", i, cmds, err)
		}
	}
	if size != int64(len(all)) || !slices.Equal(sorted(listed), all) || !slices.Equal(sorted(scanned), all) {
		t.Errorf("in total, DBSIZE counts %d keys, KEYS %d and SCAN %d", size, len(listed), len(scanned))
	}
	for i, c := range plain {
		if n := c.DBSize(ctx).Val(); n != size || !slices.Equal(sorted(scanAll(t, c)), all) {
			t.Errorf("the client port reports %d keys (node %d)", n, i)
		}
	}
	emptied := clusterMode[1].DBSize(ctx).Val()
	if err := clusterMode[1].FlushAll(ctx).Err(); err != nil {
		t.Fatal(err)
	}
	if left := plain[0].DBSize(ctx).Val(); left != size-emptied {
		t.Errorf("FLUSHALL on a node with %d keys left %d of %d", emptied, left, size)
	}
	if err := plain[2].FlushDB(ctx).Err(); err != nil || plain[0].DBSize(ctx).Val() != 0 {
		t.Errorf("FLUSHDB on the client port left keys behind: %v", err)
	}
}

// TestClusterModeSubscribersArePerNode verifies that a message reaches each subscriber once, wherever it is published,
// and that the cluster-mode port reports only the node's own subscribers and clients.
func TestClusterModeSubscribersArePerNode(t *testing.T) {
	t.Parallel()
	nodes, plain := startStaticCluster(t, 3, 16, false)
	clusterMode := clusterModeClients(t, nodes)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var subs []*redis.PubSub
	for i, c := range []*redis.Client{clusterMode[0], clusterMode[1], plain[1], plain[2]} {
		sub := c.Subscribe(ctx, "news")
		t.Cleanup(func() { sub.Close() })
		if _, err := sub.Receive(ctx); err != nil {
			t.Fatal(i, err)
		}
		subs = append(subs, sub)
	}
	var subscriptions, channels, clients int64
	for i, c := range clusterMode {
		subscriptions += c.PubSubNumSub(ctx, "news").Val()["news"]
		channels += int64(len(c.PubSubChannels(ctx, "*").Val()))
		clients += int64(strings.Count(c.ClientList(ctx).Val(), "cmd=subscribe"))
		if n := c.PubSubNumPat(ctx).Val(); n != 0 {
			t.Errorf("node %d has %d patterns", i, n)
		}
	}
	if subscriptions != 4 || channels != 3 || clients != 4 {
		t.Errorf("the nodes add up to %d subscriptions, %d channels, %d subscribers", subscriptions, channels, clients)
	}
	if n := plain[0].PubSubNumSub(ctx, "news").Val()["news"]; n != 4 {
		t.Errorf("the client port reports %d subscriptions, want 4", n)
	}
	for i, c := range append(clusterMode, plain...) {
		if n, err := c.Publish(ctx, "news", i).Result(); err != nil || n != 4 {
			t.Errorf("message %d reached %d subscribers, want 4 (error %v)", i, n, err)
		}
		for j, sub := range subs { // each subscriber gets this message, and no other, before the next is published
			if m, err := sub.ReceiveMessage(ctx); err != nil || m.Payload != fmt.Sprint(i) {
				t.Fatalf("subscriber %d: %v %v, want message %d", j, m, err, i)
			}
		}
	}
}

// TestClusterModeEventsArePerNode verifies that a cluster-mode client gets each keyspace event once when it subscribes
// on every node. On the client port, one subscription gets all events.
func TestClusterModeEventsArePerNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, plain := startStaticCluster(t, 3, 16, false)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for _, c := range plain {
		if err := c.ConfigSet(ctx, "notify-keyspace-events", "E$").Err(); err != nil {
			t.Fatal(err)
		}
	}
	listen := func(c *redis.Client) *redis.PubSub {
		sub := c.PSubscribe(ctx, "__keyevent@*", "end")
		t.Cleanup(func() { sub.Close() })
		for range 2 {
			if _, err := sub.Receive(ctx); err != nil {
				t.Fatal(err)
			}
		}
		return sub
	}
	plainSub := listen(plain[0])
	var nodeSubs []*redis.PubSub
	for _, c := range clusterModeClients(t, nodes) {
		nodeSubs = append(nodeSubs, listen(c))
	}
	var all []string
	for i := range 50 {
		all = append(all, fmt.Sprint("key:", i))
		if err := plain[1].Set(ctx, all[i], i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	sort.Strings(all)
	// A node delivers its own events before any later message, so the "end" messages arrive after all events.
	receiveUntil := func(sub *redis.PubSub, done func(key string) bool) {
		for {
			m, err := sub.ReceiveMessage(ctx)
			if err != nil {
				t.Fatal(err)
			}
			if done(m.Payload) {
				return
			}
		}
	}
	var got []string
	receiveUntil(plainSub, func(key string) bool { got = append(got, key); return len(got) == len(all) })
	if !slices.Equal(sorted(got), all) {
		t.Errorf("events on the client port: %q", got)
	}
	for _, c := range plain {
		if err := c.Publish(ctx, "end", "").Err(); err != nil {
			t.Fatal(err)
		}
	}
	got = nil
	for _, sub := range nodeSubs {
		ends := 0
		receiveUntil(sub, func(key string) bool {
			if key == "" {
				ends++
			} else {
				got = append(got, key)
			}
			return ends == len(plain)
		})
	}
	if !slices.Equal(sorted(got), all) {
		t.Errorf("events on all cluster-mode ports: %q", got)
	}
}

// TestClientPortRejectsClusterCommands verifies that the client port rejects cluster commands just as a standalone
// redis-server does, even in a multi-node cluster.
func TestClientPortRejectsClusterCommands(t *testing.T) {
	t.Parallel()
	_, plain := startStaticCluster(t, 2, 4, false)
	const refused = "ERR This instance has cluster support disabled"
	for _, args := range [][]any{
		{"CLUSTER", "SLOTS"}, {"CLUSTER", "COUNTKEYSINSLOT", "1"}, {"CLUSTER", "FORGET", "x"}, {"CLUSTER", "HELP"},
		{"READONLY"}, {"READWRITE"}, {"ASKING"},
	} {
		var e redis.Error
		if err := plain[0].Do(t.Context(), args...).Err(); !errors.As(err, &e) || err.Error() != refused {
			t.Errorf("%v: %v", args, err)
		}
	}
}

// TestClusterModeInfoIsLocal verifies that INFO on the cluster-mode port contacts no other node, so that it keeps
// working while nodes join and leave.
func TestClusterModeInfoIsLocal(t *testing.T) {
	t.Parallel()
	nodes, _ := startStaticCluster(t, 2, 4, false)
	c, remoteSagas := clusterModeClients(t, nodes)[0], &nodes[0].Server.Stats.CoordinatedSagas
	for deadline := time.Now().Add(10 * time.Second); ; { // retry, because a local shard may be briefly busy
		before := remoteSagas.Load()
		if err := c.Info(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
		if remoteSagas.Load() == before {
			return
		}
		if time.Now().After(deadline) {
			t.Fatal("INFO sends messages to other nodes")
		}
	}
}
