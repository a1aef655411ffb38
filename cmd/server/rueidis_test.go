//go:build rueidis

package server_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/rueidis"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// TestRueidis covers the rueidis client, which detects Redis Cluster automatically. It panics if the server is
// inconsistent, for example by accepting a cross-slot MSET while also supporting CLUSTER SLOTS. It must choose
// standalone mode on the client port, and cluster mode on the cluster-mode port.
func TestRueidis(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	for _, count := range []int{1, 3} {
		nodes, _ := startStaticCluster(t, count, 16, false)
		for _, node := range nodes {
			for _, port := range []struct {
				addr string
				mode rueidis.ClientMode
			}{{node.Addr().String(), rueidis.ClientModeStandalone},
				{node.ClusterModeAddr().String(), rueidis.ClientModeCluster}} {
				t.Run(fmt.Sprintf("%d nodes, %s", count, port.mode), func(t *testing.T) {
					useRueidis(t, port.addr, port.mode)
				})
			}
		}
	}
}

func useRueidis(t *testing.T, addr string, mode rueidis.ClientMode) {
	c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableRetry: true})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if c.Mode() != mode {
		t.Fatalf("the client detected the wrong mode for %s: %s", addr, c.Mode())
	}
	ctx := t.Context()
	if mode == rueidis.ClientModeStandalone { // in cluster mode, rueidis itself rejects cross-slot commands
		if err := c.Do(ctx, c.B().Mset().KeyValue().KeyValue("a", "1").KeyValue("b", "2").Build()).Error(); err != nil {
			t.Error(err)
		}
		if got, err := c.Do(ctx, c.B().Mget().Key("a", "b").Build()).AsStrSlice(); err != nil ||
			fmt.Sprint(got) != "[1 2]" {
			t.Errorf("%q, %v", got, err)
		}
	}
	pairs := map[string]string{}
	var keys []string
	for i := range 100 {
		keys = append(keys, fmt.Sprint("key:", i))
		pairs[keys[i]] = fmt.Sprint(i)
	}
	for key, err := range rueidis.MSet(c, ctx, pairs) {
		if err != nil {
			t.Errorf("%s: %v", key, err)
		}
	}
	for i, r := range c.DoMulti(ctx, getCommands(c, keys)...) {
		if v, err := r.ToString(); err != nil || v != fmt.Sprint(i) {
			t.Fatalf("%s is %q, %v", keys[i], v, err)
		}
	}
}

// TestRueidisCaches verifies rueidis's client-side cache: a cached key is served locally until it is invalidated by a
// write on any node.
func TestRueidisCaches(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		for i, node := range nodes {
			for _, addr := range []string{node.Addr().String(), node.ClusterModeAddr().String()} {
				c, err := rueidis.NewClient(rueidis.ClientOption{InitAddress: []string{addr}, DisableRetry: true})
				if err != nil {
					t.Fatal(err)
				}
				defer c.Close()
				for k := range 12 {
					key := fmt.Sprint(addr, k)
					get := func() rueidis.RedisResult {
						return c.DoCache(t.Context(), c.B().Get().Key(key).Cache(), time.Minute)
					}
					expect(t, clients[(i+1)%len(clients)], "OK", "SET", key, 1)
					if v, err := get().ToString(); v != "1" || err != nil {
						t.Fatalf("%q, %v", v, err)
					}
					if !get().IsCacheHit() {
						t.Errorf("%s was not served from the cache", key)
					}
					expect(t, clients[(i+1)%len(clients)], "OK", "SET", key, 2)
					waitUntil(t, "the cache to be invalidated", func() bool {
						v, _ := get().ToString()
						return v == "2"
					})
				}
			}
		}
	})
}

func getCommands(c rueidis.Client, keys []string) (all rueidis.Commands) {
	for _, key := range keys {
		all = append(all, c.B().Get().Key(key).Build())
	}
	return all
}
