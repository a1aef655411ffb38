package server_test

import (
	"context"
	"crypto/sha1"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/shard/engine"
)

// waitTimeout bounds waits for events that must happen.
const waitTimeout = 20 * time.Second

func waitUntil(t *testing.T, desc string, cond func() bool) {
	t.Helper()
	for deadline := time.Now().Add(waitTimeout); !cond(); time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("timed out waiting for ", desc)
		}
	}
}

// do sends a command and returns its reply or error as text.
func do(t *testing.T, c redis.UniversalClient, args ...any) string {
	t.Helper()
	v, err := c.Do(t.Context(), args...).Result()
	if err == redis.Nil {
		return "nil"
	}
	if err != nil {
		return err.Error()
	}
	return fmt.Sprint(v)
}

func expect(t *testing.T, c redis.UniversalClient, want string, args ...any) {
	t.Helper()
	if got := do(t, c, args...); got != want {
		t.Errorf("%v: got %s, want %s", args, got, want)
	}
}

func sha(body string) string {
	sum := sha1.Sum([]byte(body))
	return hex.EncodeToString(sum[:])
}

const noScript = "NOSCRIPT No matching script. Please use EVAL."

// withBothDrivers runs a test on a three-node cluster, once with each driver.
func withBothDrivers(t *testing.T, test func(t *testing.T, nodes []*server.Node, clients []*redis.Client)) {
	for _, portable := range []bool{false, true} {
		t.Run(fmt.Sprintf("portable=%v", portable), func(t *testing.T) {
			nodes, clients := startStaticCluster(t, 3, 16, portable)
			test(t, nodes, clients)
		})
	}
}

func TestScriptsAreClusterWide(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		const loaded, evaluated = "return {KEYS[1], ARGV[1]}", "return redis.call('GET', KEYS[1])"
		expect(t, clients[0], sha(loaded), "SCRIPT", "LOAD", loaded)
		for i, node := range nodes {
			if !node.Coordinator.Env.Scripts.Exists(sha(loaded)) {
				t.Errorf("SCRIPT LOAD returned before node %d had the script", i+1)
			}
			expect(t, clients[i], "[k a]", "EVALSHA", sha(loaded), 1, "k", "a")
		}
		expect(t, clients[0], "OK", "SET", "key1", "value")
		expect(t, clients[1], "value", "EVAL", evaluated, 1, "key1")
		for _, c := range clients {
			expect(t, c, "[1 0 1]", "SCRIPT", "EXISTS", sha(evaluated), sha("nothing"), sha(loaded))
		}
		nodesWithScript := 0 // only the key's primary, which ran the script, should have it
		for _, node := range nodes {
			if node.Coordinator.Env.Scripts.Exists(sha(evaluated)) {
				nodesWithScript++
			}
		}
		if nodesWithScript != 1 {
			t.Errorf("%d nodes have the script after one EVAL, want 1", nodesWithScript)
		}
		expect(t, clients[2], "value", "EVALSHA_RO", strings.ToUpper(sha(evaluated)), 1, "key1")
		if !nodes[2].Coordinator.Env.Scripts.Exists(sha(evaluated)) {
			t.Error("a script fetched from another node was not cached")
		}
		expect(t, clients[2], noScript, "EVALSHA", sha("nothing"), 0)
		expect(t, clients[2], noScript, "EVALSHA", "short", 0)
		nodes[1].Coordinator.Env.Scripts.Flush() // simulates a node that joined later
		expect(t, clients[1], "[k a]", "EVALSHA", sha(loaded), 1, "k", "a")
		expect(t, clients[2], "OK", "SCRIPT", "FLUSH")
		for _, c := range clients {
			expect(t, c, "[0 0]", "SCRIPT", "EXISTS", sha(evaluated), sha(loaded))
			expect(t, c, noScript, "EVALSHA", sha(loaded), 1, "k", "a")
		}
	})
}

// A pipeline stays in order while a script is fetched from another node, and a transaction can fetch scripts too.
func TestScriptFetchKeepsPipelineOrder(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, _ []*server.Node, clients []*redis.Client) {
		ctx := t.Context()
		for round := range 5 {
			body := fmt.Sprintf("return redis.call('APPEND', KEYS[1], 'b%d')", round)
			expect(t, clients[0], sha(body), "SCRIPT", "LOAD", body)
			expect(t, clients[0], "OK", "SCRIPT", "FLUSH")
			expect(t, clients[0], "2", "EVAL", body, 1, fmt.Sprint("other", round))
			key := fmt.Sprint("key", round)
			for i, run := range []func(context.Context, func(redis.Pipeliner) error) ([]redis.Cmder, error){
				clients[1].Pipelined, clients[2].TxPipelined,
			} {
				replies, err := run(ctx, func(p redis.Pipeliner) error {
					p.Set(ctx, key, "a", 0)
					p.EvalSha(ctx, sha(body), []string{key})
					p.Get(ctx, key)
					return nil
				})
				if err != nil {
					t.Fatalf("mode %d: %v", i, err)
				}
				if got := replies[2].(*redis.StringCmd).Val(); got != fmt.Sprint("ab", round) {
					t.Errorf("mode %d: got %s", i, got)
				}
			}
		}
	})
}

func TestScriptKillReachesAllNodes(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	const endless = "while true do end"
	const notBusy = "NOTBUSY No scripts in execution right now."
	expect(t, clients[0], notBusy, "SCRIPT", "KILL")
	for _, nodeIndex := range []int{1, 2, 0} {
		ended := make(chan error)
		go func() { ended <- clients[nodeIndex].Eval(context.Background(), endless, nil).Err() }()
		waitUntil(t, "SCRIPT KILL to succeed", func() bool { return do(t, clients[0], "SCRIPT", "KILL") == "OK" })
		if err := <-ended; err == nil || !strings.Contains(err.Error(), "Script killed by user") {
			t.Errorf("got %v, want the error for a killed script", err)
		}
		waitUntil(t, "the script to end", func() bool { return do(t, clients[1], "SCRIPT", "KILL") == notBusy })
	}
	// SCRIPT KILL stops scripts that exceed the busy threshold before any others.
	configureAll(t, nodes, "busy-reply-threshold", "0")
	spared, slow := make(chan error), make(chan error)
	go func() { spared <- clients[1].Eval(context.Background(), endless, nil).Err() }()
	waitUntil(t, "the first script to start", func() bool {
		return nodes[1].Coordinator.Env.ScriptTracker.KillSlow(saga.EvalScript).Running == 1
	})
	configureAll(t, nodes[2:], "busy-reply-threshold", "1")
	go func() { slow <- clients[2].Eval(context.Background(), endless, nil).Err() }()
	waitUntil(t, "the second script to become busy", nodes[2].Coordinator.Env.ScriptTracker.Busy)
	expect(t, clients[0], "OK", "SCRIPT", "KILL")
	if err := <-slow; err == nil {
		t.Error("the busy script was not killed")
	}
	select {
	case err := <-spared:
		t.Errorf("the other script was killed too: %v", err)
	default:
	}
	expect(t, clients[0], "OK", "SCRIPT", "KILL")
	<-spared
}

// doAsync sends a command in the background and returns a channel for its reply.
func doAsync(t *testing.T, c *redis.Client, args ...any) chan string {
	t.Helper()
	reply := make(chan string, 1)
	go func() {
		v, err := c.Do(context.Background(), args...).Result()
		if err != nil && err != redis.Nil {
			reply <- err.Error()
			return
		}
		reply <- fmt.Sprint(v)
	}()
	return reply
}

func clientIDByName(t *testing.T, c *redis.Client, name string) (clientID string) {
	t.Helper()
	for _, line := range splitLines(do(t, c, "CLIENT", "LIST")) {
		if strings.Contains(line, " name="+name+" ") {
			return strings.TrimPrefix(strings.Fields(line)[0], "id=")
		}
	}
	t.Fatalf("no client is named %s", name)
	return ""
}

func TestClientCommandsAreClusterWide(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		var others []*redis.Client
		for i, node := range nodes {
			c := redis.NewClient(&redis.Options{
				Addr: node.Addr().String(), MaxRetries: -1, PoolSize: 1, ClientName: fmt.Sprint("client", i),
				ReadTimeout: -1,
			})
			t.Cleanup(func() { c.Close() })
			others = append(others, c)
			expect(t, c, "PONG", "PING")
			expect(t, clients[i], "PONG", "PING")
		}
		var ids []string
		for i := range others {
			id := clientIDByName(t, clients[0], fmt.Sprint("client", i))
			expect(t, others[i], id, "CLIENT", "ID")
			if slices.Contains(ids, id) {
				t.Errorf("duplicate client ID %s", id)
			}
			ids = append(ids, id)
		}
		lines := splitLines(do(t, clients[1], "CLIENT", "LIST", "ID", ids[2], ids[0], ids[2], 5))
		if len(lines) != 3 || !strings.HasPrefix(lines[0], "id="+ids[2]+" ") ||
			!strings.HasPrefix(lines[1], "id="+ids[0]+" ") {
			t.Errorf("CLIENT LIST ID: %q", lines)
		}
		for nodeIndex := range others {
			for _, tc := range []struct{ word, want string }{
				{"TIMEOUT", "<nil>"}, {"ERROR", "UNBLOCKED client unblocked via CLIENT UNBLOCK"},
			} {
				got := doAsync(t, others[nodeIndex], "BLPOP", "nothing", 0)
				waitUntil(t, "the client to be unblocked", func() bool {
					return do(t, clients[1], "CLIENT", "UNBLOCK", ids[nodeIndex], tc.word) == "1"
				})
				if v := <-got; v != tc.want {
					t.Errorf("unblocked by %s: %s", tc.word, v)
				}
				expect(t, clients[1], "0", "CLIENT", "UNBLOCK", ids[nodeIndex])
			}
		}
		// Kill by ID, by address and by type.
		expect(t, clients[0], "1", "CLIENT", "KILL", "ID", ids[1])
		expect(t, clients[0], "0", "CLIENT", "KILL", "ID", ids[1])
		addr := strings.TrimPrefix(strings.Fields(do(t, others[2], "CLIENT", "INFO"))[1], "addr=")
		expect(t, clients[0], "OK", "CLIENT", "KILL", addr)
		expect(t, clients[0], "ERR No such client", "CLIENT", "KILL", addr)
		if newID := do(t, others[2], "CLIENT", "ID"); newID == ids[2] {
			t.Error("the killed client is still connected")
		}
		for _, node := range nodes {
			sub := redis.NewClient(&redis.Options{Addr: node.Addr().String(), ReadTimeout: clusterTimeout}).Subscribe(
				t.Context(), "news")
			if _, err := sub.Receive(t.Context()); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { sub.Close() })
		}
		expect(t, clients[2], "3", "CLIENT", "KILL", "TYPE", "PUBSUB")
		for _, c := range clients {
			c.Close()
		}
	})
}

func TestClusterWideInfo(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		for i := range 90 {
			expect(t, clients[i%3], "OK", "SET", fmt.Sprint("key", i), "v")
		}
		section := func(c *redis.Client, args ...any) map[string]string {
			fields := map[string]string{}
			for _, line := range splitLines(do(t, c, args...)) {
				name, value, _ := strings.Cut(line, ":")
				fields[name] = value
			}
			return fields
		}
		for _, args := range [][]any{{"INFO", "everything"}, {"INFO", "Cluster_Totals"}} {
			var got map[string]string
			// Loops publish their counters at the end of an iteration.
			waitUntil(t, "all connections to be counted", func() bool {
				got = section(clients[1], args...)
				return got["cluster_total_connections_received"] == "3"
			})
			for name, want := range map[string]string{
				"cluster_nodes": "3", "cluster_nodes_counted": "3", "cluster_nodes_unresponsive": "0",
				"cluster_nodes_down": "0",
				"cluster_keys":       "90", "cluster_expires": "0", "cluster_connected_clients": "3",
				"cluster_shards":      "16",
				"cluster_shards_down": "0",
			} {
				if got[name] != want {
					t.Errorf("%v: %s is %q, want %s", args, name, got[name], want)
				}
			}
			var commands int
			fmt.Sscan(got["cluster_total_commands_processed"], &commands)
			if commands < 90 {
				t.Errorf("only %d commands were counted", commands)
			}
		}
		for i, c := range clients {
			if got := section(c, "INFO", "keyspace")["db0"]; !strings.HasPrefix(got, "keys=90,") {
				t.Errorf("db0: %s", got)
			}
			got := section(c, "INFO")
			if _, found := got["cluster_keys"]; found || got["connected_clients"] != "1" ||
				got["tcp_port"] != fmt.Sprint(nodes[i].Addr().Port) {
				t.Errorf("INFO by default: clients %s, port %s, totals %v",
					got["connected_clients"], got["tcp_port"], found)
			}
		}
		expect(t, clients[1], "OK", "CONFIG", "RESETSTAT")
		for _, c := range clients {
			if got := section(c, "INFO", "stats")["keyspace_misses"]; got != "0" {
				t.Errorf("%s misses after RESETSTAT", got)
			}
			if n := infoInt(t, c, "total_commands_processed"); n > 20 {
				t.Errorf("%d commands after RESETSTAT", n)
			}
		}
	})
}

// DEBUG subcommands work on the keys and shards of other nodes.
func TestClusterWideDebug(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	for _, node := range nodes {
		limits := *node.Server.Admission.Limits()
		limits.Debug = admission.DebugAll
		node.Server.Admission.SetLimits(&limits)
	}
	for i := range 10 {
		expect(t, clients[0], "OK", "SET", fmt.Sprint("key", i), i)
		if got := do(t, clients[1], "DEBUG", "OBJECT", fmt.Sprint("key", i)); !strings.Contains(got, "encoding:int") {
			t.Error(got)
		}
	}
	for arg, off := range map[string]bool{"0": true, "1": false} {
		expect(t, clients[2], "OK", "DEBUG", "SET-ACTIVE-EXPIRE", arg)
		for i, node := range nodes {
			for _, h := range node.Coordinator.Shards.All() {
				h.TestingCall(func(e *engine.Engine) {
					if e.KS.ActiveExpiryOff != off {
						t.Errorf("node %d, shard %d: ActiveExpiryOff is %v", i+1, h.Index, !off)
					}
				})
			}
		}
	}
}

// TestStopIsRefusedWhileImportLoads verifies that the cluster cannot be stopped while only a running import can bring
// back its previous keys. A real import stays in that state too briefly, so the test sets it.
func TestStopIsRefusedWhileImportLoads(t *testing.T) {
	t.Parallel()
	nodes, clients := startStaticCluster(t, 2, 16, false)
	limits := *nodes[0].Server.Admission.Limits()
	limits.Upstream = &admission.Upstream{Node: 2, State: admission.UpstreamLoading}
	nodes[0].Server.Admission.SetLimits(&limits)
	err := clients[0].Do(t.Context(), "TROUPE", "STOP", "YES").Err()
	if err == nil || !strings.Contains(err.Error(), "an import is replacing") {
		t.Errorf("got %v, want a refusal because of the import", err)
	}
}

func TestShutdownStopsOnlyOneNode(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 16, false)
	if err := clients[1].WithTimeout(2*time.Second).Do(t.Context(), "SHUTDOWN", "NOSAVE").Err(); err == nil {
		t.Error("SHUTDOWN returned a reply")
	}
	select {
	case <-nodes[1].Done():
	case <-time.After(waitTimeout):
		t.Error("the node did not shut down")
	}
	for _, nodeIndex := range []int{0, 2} {
		select {
		case <-nodes[nodeIndex].Done():
			t.Errorf("node %d also shut down", nodeIndex+1)
		default:
		}
		expect(t, clients[nodeIndex], "PONG", "PING")
	}
}
