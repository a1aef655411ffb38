package server_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
)

// TestCallsAreDelegated verifies that a multi-key command or script runs remotely in a single step if all its keys are
// on the same remote node. A call that cannot be delegated runs exactly once, as a saga.
func TestCallsAreDelegated(t *testing.T) {
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		const incr = "return redis.call('INCR', KEYS[1])"
		shardIndex := nodes[0].Coordinator.Shards.Topology.Load().Shard(slot.Of([]byte("limiter")))
		primary := shardIndex % len(nodes)
		commands := func() (n uint64) {
			nodes[primary].Coordinator.Shards.Get(shardIndex).TestingCall(func(e *engine.Engine) { n = e.Commands })
			return n
		}
		earlierIncrs := 0
		for key := "x"; ; key += "x" { // find a key on a different node than "limiter"
			if shard := nodes[0].ShardOf(key); shard%len(nodes) != primary {
				expect(t, clients[0], "OK", "SET", key, 0)
				for i, c := range clients {
					// The script accesses an undeclared key on another node.
					expect(t, c, fmt.Sprint(i+1), "EVAL",
						"redis.call('INCR', KEYS[1]) return redis.call('INCR', ARGV[1])", 1, "limiter", key)
					earlierIncrs++
				}
				break
			}
		}
		for i, c := range clients {
			before := commands()
			expect(t, c, fmt.Sprint(earlierIncrs+i+1), "EVAL", incr, 1, "limiter")
			if ran := commands() - before; ran != 1 {
				t.Errorf("a one-command script sent to node %d ran %d commands on its shard", i+1, ran)
			}
			expect(t, c, "OK", "MSET", "{limiter}a", i, "{limiter}b", i)
			expect(t, c, fmt.Sprintf("[%d %d nil]", i, i), "EVAL",
				"return {redis.call('GET', KEYS[1]), redis.call('GET', KEYS[2]), 'nil'}", 2, "{limiter}a", "{limiter}b")
			expect(t, c, "1", "RPUSH", "{limiter}queue", i)
			expect(t, c, fmt.Sprint(i), "RPOPLPUSH", "{limiter}queue", "{limiter}done")
			// Connection-level commands must run on the client's node.
			expect(t, c, fmt.Sprint(10*i+1), "EVAL", "redis.call('PUBLISH', 'news', 'x') return redis.call('INCRBY', "+
				"KEYS[1], ARGV[1])", 1, fmt.Sprint("{limiter}", i), 10*i+1)
			expect(t, c, "ERR numkeys should be greater than 0", "SINTERCARD", "x", "{limiter}a")
		}
		body := "return redis.call('INCR', KEYS[1]) + 0"
		expect(t, clients[0], sha(body), "SCRIPT", "LOAD", body)
		for i, c := range clients {
			expect(t, c, fmt.Sprint(earlierIncrs+len(clients)+i+1), "EVALSHA", sha(body), 1, "limiter")
		}
	})
}

// TestCallsAreCountedOnClientNode verifies that INFO on the client's node counts the commands and errors of scripts and
// transactions, no matter which node ran them.
func TestCallsAreCountedOnClientNode(t *testing.T) {
	t.Parallel()
	withBothDrivers(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		expect(t, clients[0], "OK", "CONFIG", "RESETSTAT")
		for _, key := range keysOn(nodes, 0) {
			expect(t, clients[0], "OK", "EVAL", "redis.call('SET', KEYS[1], 'a') redis.pcall('INCR', KEYS[1]) return "+
				"redis.call('SET', KEYS[1], 'b')", 1, key)
			w := dialRESP(t, nodes[0])
			w.send("MULTI", "GET "+key, "LPOP "+key, "EXEC", "PING")
			w.expect("+OK", "+QUEUED", "+QUEUED",
				"b -WRONGTYPE Operation against a key holding the wrong kind of value", "+PONG")
		}
		counted := regexp.MustCompile(
			`(?s)cmdstat_incr:calls=3,\S*failed_calls=3.*cmdstat_lpop:calls=3,\S*failed_calls=3.*cmdstat_set:calls=6,` +
				`.*errorstat_ERR:count=3.*errorstat_WRONGTYPE:count=3`)
		for i, c := range clients {
			lines := splitLines(do(t, c, "INFO", "commandstats", "errorstats"))
			slices.Sort(lines)
			if got := strings.Join(lines, "\n"); i == 0 && !counted.MatchString(got) ||
				i > 0 && strings.Contains(got, "cmdstat_set") {
				t.Errorf("node %d:\n%s", i+1, got)
			}
		}
	})
}
