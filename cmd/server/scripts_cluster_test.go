package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// TestRestartedScriptNotifiesOnce verifies that a script emits each keyspace event once, even if it starts on one node
// and has to be rerun across several nodes.
func TestRestartedScriptNotifiesOnce(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		for _, c := range clients {
			expect(t, c, "OK", "CONFIG", "SET", "notify-keyspace-events", "EA")
		}
		w := dialRESP3(t, nodes[0])
		w.do("PSUBSCRIBE __keyevent@0__:*", "psubscribe __keyevent@0__:* :1")
		for i := range 40 {
			do(t, clients[0], "EVAL", "redis.call('SET',ARGV[1],1) redis.call('SET',ARGV[2],1) return 1", 0,
				fmt.Sprint("user:", i), fmt.Sprint("seen:", i))
		}
		do(t, clients[0], "SET", "last", 1)
		got := map[string]int{}
		for events := 0; ; events++ {
			key := strings.TrimPrefix(w.readReply(), "pmessage __keyevent@0__:* __keyevent@0__:set ")
			if got[key]++; got[key] > 1 {
				t.Errorf("got an event for %s %d times", key, got[key])
			}
			if len(got) == 81 {
				break
			}
		}
		w.do("PING", "+PONG")
	})
}

// TestScriptsInTransactions verifies that commands see the effects of an earlier SCRIPT LOAD or SCRIPT FLUSH in the
// same transaction.
func TestScriptsInTransactions(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		w, id := dialRESP(t, nodes[0]), sha("return 7")
		w.do("SCRIPT FLUSH", "+OK")
		w.send("MULTI", `SCRIPT LOAD "return 7"`, "EVALSHA "+id+" 0", "EXEC")
		w.expect("+OK", "+QUEUED", "+QUEUED", id+" :7")
		for _, c := range clients {
			expect(t, c, "7", "EVALSHA", id, 0)
		}
		w.send("MULTI", "SCRIPT FLUSH", "EVALSHA "+id+" 0", "EXEC")
		w.expect("+OK", "+QUEUED", "+QUEUED", "+OK -NOSCRIPT No matching script. Please use EVAL.")
	})
}

// TestBusyIsClusterWide verifies that all nodes reply BUSY while a script runs too long, including to clients that were
// already waiting, and that none does once the script has replied.
func TestBusyIsClusterWide(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Node, clients []*redis.Client) {
		for _, c := range clients {
			expect(t, c, "OK", "CONFIG", "SET", "lua-time-limit", 200)
		}
		looping, waiting := dialRESP(t, nodes[len(nodes)-1]), dialRESP(t, nodes[0])
		looping.send(`EVAL "while true do end" 1 k`)
		// The script may not have started yet.
		for got := ""; !strings.HasPrefix(got, "-BUSY "); got = waiting.readReply() {
			if got != "" && got != "nil" {
				t.Fatalf("the waiting client got %q", got)
			}
			waiting.send("GET k")
		}
		for _, c := range clients {
			waitUntil(t, "the node to reply BUSY", func() bool {
				return strings.HasPrefix(do(t, c, "GET", "other"), "BUSY ")
			})
		}
		expect(t, clients[0], "OK", "SCRIPT", "KILL")
		looping.readReply()
		for _, c := range clients {
			expect(t, c, "0", "EXISTS", "k")
		}
	})
}

// TestInfoCountsScriptCalls verifies that commandstats includes the commands called by scripts, as in Redis.
func TestInfoCountsScriptCalls(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 1, 16, false)
	expect(t, clients[0], "OK", "CONFIG", "RESETSTAT")
	expect(t, clients[0], "OK", "EVAL", "return redis.call('SET',KEYS[1],1)", 1, "k")
	if text := do(t, clients[0], "INFO", "commandstats"); !strings.Contains(text, "cmdstat_set:calls=1,") {
		t.Error(text)
	}
}

func TestNodesDrawDifferentRandomNumbers(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 16, false)
	const scripts = 300
	seen := map[string]bool{}
	for i := range scripts {
		seen[do(t, clients[i%3], "EVAL", "return math.random(1e9) .. ' ' .. math.random(1e9)", 1, i)] = true
	}
	if len(seen) != scripts {
		t.Errorf("%d scripts drew %d distinct pairs of numbers", scripts, len(seen))
	}
}

// A script runs again if it chooses a key on another node. That must not make the keys on its own node more likely.
func TestRestartedScriptsChooseUniformly(t *testing.T) {
	slowtest.Nightly(t)
	t.Parallel()
	s := newMoveFixture(t, 2, 2)
	set, near, far := s.keyAt(1, "set"), s.keyAt(1, "near"), s.keyAt(2, "far")
	expect(t, s.clients[0], "2", "SADD", set, near, far)
	for _, choice := range []string{"ARGV[math.random(2)]", "redis.call('SRANDMEMBER', KEYS[1])"} {
		for i, c := range s.clients {
			const scripts, tolerance = 1000, 110 // seven standard deviations
			do(t, c, "DEL", near, far)
			for range scripts {
				do(t, c, "EVAL", "return redis.call('INCR', "+choice+")", 1, set, near, far)
			}
			if n, _ := c.Get(t.Context(), near).Int(); n < scripts/2-tolerance || n > scripts/2+tolerance {
				t.Errorf("at node %d, %s chose the first of two keys %d of %d times", i+1, choice, n, scripts)
			}
		}
	}
}

// The order of a hash table is arbitrary, but a script must see the same order on every node.
func TestScriptsSeeOneOrderOfElements(t *testing.T) {
	t.Parallel()
	s := newMoveFixture(t, 3, 3)
	a, b, hash := s.keyAt(1, "a"), s.keyAt(2, "b"), s.keyAt(3, "hash")
	do(t, s.clients[0], "HSET", hash, "long", strings.Repeat("x", 100))
	for i := range 100 {
		do(t, s.clients[0], "SADD", a, fmt.Sprint("m", i))
		do(t, s.clients[0], "SADD", b, fmt.Sprint("m", i+50))
		do(t, s.clients[0], "HSET", hash, i, i)
	}
	for _, command := range [][]any{
		{"SMEMBERS", a}, {"HKEYS", hash}, {"HVALS", hash}, {"SINTER", a, b}, {"SUNION", a, b}, {"SDIFF", a, b},
	} {
		script := append([]any{"EVAL", "return redis.call(unpack(ARGV))", 3, a, b, hash}, command...)
		want := do(t, s.clients[0], script...)
		for _, c := range s.clients[1:] {
			expect(t, c, want, script...)
		}
	}
}
