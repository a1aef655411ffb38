package server_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// laggingCatalog returns the catalog of the nodes, whose changes from now on reach them after a delay.
func laggingCatalog(nodes []*server.Node) *servertest.Catalog {
	c := servertest.CatalogOf(nodes[0])
	c.SetLag(20 * time.Millisecond)
	return c
}

func TestClusterWideSettings(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		c := laggingCatalog(nodes)
		get := func(nodeIndex int, name string) string { return nodes[nodeIndex].Settings.Value(name) }
		expect(t, clients[1], "OK", "CONFIG", "SET", "timeout", 77, "hash-max-ziplist-entries", 1,
			"client-output-buffer-limit", "pubsub 1mb 1k 5")
		for i := range nodes { // the settings are in effect everywhere once the reply arrives
			if get(i, "timeout") != "77" || get(i, "hash-max-listpack-entries") != "1" ||
				get(i, "client-output-buffer-limit") != "normal 0 0 0 slave 268435456 67108864 60 pubsub "+
					"1048576 1000 5" {
				t.Errorf("node %d has timeout %s, limits %s",
					i+1, get(i, "timeout"), get(i, "client-output-buffer-limit"))
			}
		}
		for i := range 20 { // the shards apply the setting
			key := fmt.Sprint("h", i)
			expect(t, clients[0], "2", "HSET", key, "a", 1, "b", 2)
			expect(t, clients[0], "hashtable", "OBJECT", "ENCODING", key)
		}
		before := c.Snapshot().Settings
		// Node-local settings are not propagated.
		expect(t, clients[1], "OK", "CONFIG", "SET", "loglevel", "debug")
		if get(0, "loglevel") != "warning" || get(1, "loglevel") != "debug" ||
			!slices.Equal(before, c.Snapshot().Settings) {
			t.Errorf("loglevel was propagated to other nodes or the catalog: %q", c.Snapshot().Settings)
		}
		// CONFIG SET is all-or-nothing, whether the invalid setting is local or cluster-wide.
		for _, wrong := range [][]any{
			{"loglevel", "notice", "timeout", "x"}, {"timeout", 5, "loglevel", "x"},
			{"timeout", 5, "loglevel", "notice", "port", 1},
			{"timeout", 5, "nothing", 1}, {"timeout", 5, "loglevel"},
		} {
			if got := do(t, clients[1], append([]any{"CONFIG", "SET"}, wrong...)...); !strings.HasPrefix(got, "ERR ") {
				t.Errorf("CONFIG SET %v: %s", wrong, got)
			}
		}
		c.FailWith(context.DeadlineExceeded)
		if got := do(t, clients[1], "CONFIG", "SET", "timeout", 5, "loglevel", "notice"); !strings.HasPrefix(got,
			"TRYAGAIN ") {
			t.Errorf("with an unavailable catalog: got %s, want TRYAGAIN", got)
		}
		c.FailWith(nil)
		if get(1, "timeout") != "77" || get(1, "loglevel") != "debug" || !slices.Equal(before, c.Snapshot().Settings) {
			t.Errorf("a rejected CONFIG SET changed a setting: %q", c.Snapshot().Settings)
		}
		expect(t, clients[2], "OK", "CONFIG", "SET", "timeout", 5, "loglevel", "notice")
		if get(0, "timeout") != "5" || get(2, "loglevel") != "notice" || get(0, "loglevel") != "warning" {
			t.Error("CONFIG SET with both local and cluster-wide settings was not applied correctly")
		}
		expect(t, clients[0], "OK", "CONFIG", "SET", "requirepass", "secret")
		late := redis.NewClient(&redis.Options{
			Addr: nodes[2].Addr().String(), MaxRetries: -1, ReadTimeout: clusterTimeout,
		})
		defer late.Close()
		if got := do(t, late, "GET", "k"); !strings.HasPrefix(got, "NOAUTH") {
			t.Errorf("without the cluster's password: got %s, want NOAUTH", got)
		}
	})
}

func TestScriptsInTheCatalog(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	c := laggingCatalog(nodes)
	const body = "return 7"
	expect(t, clients[0], sha(body), "SCRIPT", "LOAD", body)
	if _, ok := c.Script(sha(body)); !ok {
		t.Error("the script is not in the catalog")
	}
	for _, node := range nodes { // simulates a restart of all nodes
		node.Coordinator.Env.Scripts.Flush()
	}
	expect(t, clients[1], "[1]", "SCRIPT", "EXISTS", sha(body))
	expect(t, clients[2], "7", "EVALSHA", sha(body), 0)
	c.FailWith(fmt.Errorf("no leader"))
	expect(t, clients[0], sha("return 8"), "SCRIPT", "LOAD", "return 8")
	expect(t, clients[2], "8", "EVALSHA", sha("return 8"), 0)
	expect(t, clients[0], "ERR no leader", "SCRIPT", "FLUSH")
	c.FailWith(nil)
	expect(t, clients[1], "OK", "SCRIPT", "FLUSH")
	expect(t, clients[2], noScript, "EVALSHA", sha(body), 0)
}

// Cluster-wide commands in a transaction run in the order in which they were queued.
func TestClusterWideCommandsInTransactions(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		laggingCatalog(nodes)
		ctx := t.Context()
		victim := redis.NewClient(&redis.Options{Addr: nodes[2].Addr().String(), MaxRetries: -1, PoolSize: 1,
			ClientName: "victim", ReadTimeout: clusterTimeout})
		defer victim.Close()
		expect(t, victim, "PONG", "PING")
		id := clientIDByName(t, clients[0], "victim")
		const body = "return 1"
		args := [][]any{
			{"SET", "key1", "v"}, {"CLIENT", "KILL", "ID", id}, {"CLIENT", "KILL", "ID", id}, {"GET", "key1"},
			{"SCRIPT", "LOAD", body}, {"SCRIPT", "EXISTS", sha(body), sha("no")}, {"MGET", "key1", "key2", "key3"},
			{"CONFIG", "SET", "timeout", "9"}, {"CONFIG", "SET", "timeout", "x"}, {"CLIENT", "LIST", "ID", id},
			{"INFO", "cluster_totals"}, {"SET", "key2", "w"},
		}
		want := []string{"OK", "1", "0", "v", sha(body), "[1 0]", "[v <nil> <nil>]", "OK",
			"ERR CONFIG SET failed (possibly related to argument 'timeout') - argument couldn't be parsed into an " +
				"integer", "",
			"cluster_nodes_counted:3", "OK"}
		replies, _ := clients[0].TxPipelined(ctx, func(p redis.Pipeliner) error {
			for _, w := range args {
				p.Do(ctx, w...)
			}
			return nil
		})
		for i, cmd := range replies {
			v, err := cmd.(*redis.Cmd).Result()
			got := fmt.Sprint(v)
			if err != nil {
				got = err.Error()
			}
			if got != want[i] && !(strings.HasPrefix(want[i], "cluster_nodes") && strings.Contains(got, want[i])) {
				t.Errorf("%v: got %s, want %s", args[i], got, want[i])
			}
		}
		if got := nodes[1].Settings.Value("timeout"); got != "9" {
			t.Errorf("timeout is %s, want 9", got)
		}
		// An aborted transaction has no effect.
		err := clients[1].Watch(ctx, func(tx *redis.Tx) error {
			clients[0].Set(ctx, "watched", "other", 0)
			_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error {
				p.Do(ctx, "SCRIPT", "FLUSH")
				p.Do(ctx, "CONFIG", "SET", "timeout", "10")
				return nil
			})
			return err
		}, "watched")
		if err != redis.TxFailedErr {
			t.Errorf("got %v, want the transaction to be aborted by WATCH", err)
		}
		expect(t, clients[0], "[1]", "SCRIPT", "EXISTS", sha(body))
		expect(t, clients[0], "map[timeout:9]", "CONFIG", "GET", "timeout")
	})
}

// Cluster-wide commands fail with CLUSTERDOWN if they depend on a node that is marked up but does not respond. Nodes
// that are marked down are ignored.
func TestClusterWideCommandsWithUnresponsiveNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	topoStore := nodes[0].Server.Topology
	applyTopology := func(change func(topo *topology.Topology)) {
		topo := *topoStore.Load()
		topo.Epoch++
		topo.Members = slices.Clone(topo.Members)
		change(&topo)
		nodes[0].ApplyTopology(&topo)
	}
	applyTopology(func(topo *topology.Topology) { // a member that is marked up, but has no listener
		topo.Members = append(topo.Members, topology.Member{
			Number: 4, ID: strings.Repeat("4", 40), Name: "mute", Host: "127.0.0.1", PeerPort: 1, Incarnation: 1,
		})
	})
	const body = "return 1"
	remoteID := clientIDByName(t, clients[1], "") // any client of another node
	expect(t, clients[0], sha(body), "SCRIPT", "LOAD", body)
	expect(t, clients[0], "[1]", "SCRIPT", "EXISTS", sha(body))
	expect(t, clients[0], noScript, "EVALSHA", sha("no"), 0)
	for _, args := range [][]any{
		{"SCRIPT", "EXISTS", sha(body), sha("no")},
		{"CLIENT", "LIST"}, {"CLIENT", "KILL", "TYPE", "pubsub"}, {"CLIENT", "KILL", "1.2.3.4:5"},
		{"CLIENT", "KILL", "ID", 1<<10 | 4},
		{"CLIENT", "UNBLOCK", 1<<10 | 4}, {"SCRIPT", "FLUSH"}, {"SCRIPT", "KILL"}, {"CONFIG", "RESETSTAT"},
	} {
		if got := do(t, clients[0], args...); !strings.HasPrefix(got, "CLUSTERDOWN no response from mute") {
			t.Errorf("%v: %s", args, got)
		}
	}
	expect(t, clients[0], "0", "CLIENT", "UNBLOCK", remoteID)
	if got := do(t, clients[0], "INFO", "cluster_totals"); !strings.Contains(got,
		"cluster_nodes_counted:3\r\ncluster_nodes_unresponsive:1\r\n") {
		t.Error(got)
	}
	applyTopology(func(topo *topology.Topology) {
		topo.Members[2].State, topo.Members[3].State = topology.Down, topology.Down
	})
	for _, args := range [][]any{
		{"CLIENT", "LIST"}, {"CLIENT", "KILL", "TYPE", "pubsub"}, {"SCRIPT", "FLUSH"}, {"CONFIG", "RESETSTAT"},
	} {
		if got := do(t, clients[0], args...); strings.HasPrefix(got, "CLUSTERDOWN") {
			t.Errorf("%v: %s", args, got)
		}
	}
	got := do(t, clients[0], "INFO", "everything")
	for _, want := range []string{
		"cluster_nodes_counted:2", "cluster_nodes_down:2", "cluster_shards_down:5", "troupe_shards_down:5",
	} {
		if !strings.Contains(got, want+"\r\n") {
			t.Errorf("INFO lacks %s: %s", want, got)
		}
	}
}
