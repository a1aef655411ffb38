package server_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/cmd/server"
)

// TestScriptsAnnounceOnce: a script that begins on one node and has to go on over several announces what it has done, once.
func TestRestartedScriptNotifiesOnce(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Gateway, clients []*redis.Client) {
		for _, c := range clients {
			expect(t, c, "OK", "CONFIG", "SET", "notify-keyspace-events", "EA")
		}
		w := dialRESP3(t, nodes[0])
		w.do("PSUBSCRIBE __keyevent@0__:*", "psubscribe __keyevent@0__:* :1")
		for i := range 40 {
			do(t, clients[0], "EVAL", "redis.call('SET',ARGV[1],1) redis.call('SET',ARGV[2],1) return 1", 0, fmt.Sprint("user:", i), fmt.Sprint("seen:", i))
		}
		do(t, clients[0], "SET", "last", 1)
		got := map[string]int{}
		for events := 0; ; events++ {
			key := strings.TrimPrefix(w.readReply(), "pmessage __keyevent@0__:* __keyevent@0__:set ")
			if got[key]++; got[key] > 1 {
				t.Errorf("%s is announced %d times", key, got[key])
			}
			if len(got) == 81 {
				break
			}
		}
		w.do("PING", "+PONG")
	})
}

// TestScriptsInTransactions: a transaction finds the scripts that it has loaded, and not those that it has forgotten.
func TestScriptsInTransactions(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Gateway, clients []*redis.Client) {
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

// TestBusyEverywhere: while a script takes too long all nodes say so, also to those who have come before.
func TestBusyIsClusterWide(t *testing.T) {
	onOneAndThreeNodes(t, func(t *testing.T, nodes []*server.Gateway, clients []*redis.Client) {
		for _, c := range clients {
			expect(t, c, "OK", "CONFIG", "SET", "lua-time-limit", 200)
		}
		looping, waiting := dialRESP(t, nodes[len(nodes)-1]), dialRESP(t, nodes[0])
		looping.send(`EVAL "while true do end" 1 k`)
		for got := ""; !strings.HasPrefix(got, "-BUSY "); got = waiting.readReply() { // the script may not have begun
			if got != "" && got != "nil" {
				t.Fatalf("who waits hears %q", got)
			}
			waiting.send("GET k")
		}
		for _, c := range clients {
			until(t, "the node is busy", func() bool { return strings.HasPrefix(do(t, c, "GET", "other"), "BUSY ") })
		}
		expect(t, clients[0], "OK", "SCRIPT", "KILL")
		looping.readReply()
		for _, c := range clients {
			until(t, "the node is not busy any more", func() bool { return !strings.HasPrefix(do(t, c, "GET", "k"), "BUSY ") })
		}
	})
}

// TestInfoCountsWhatScriptsCall: as Redis does it.
func TestInfoCountsScriptCalls(t *testing.T) {
	_, clients := startStaticCluster(t, 1, 16, false)
	expect(t, clients[0], "OK", "CONFIG", "RESETSTAT")
	expect(t, clients[0], "OK", "EVAL", "return redis.call('SET',KEYS[1],1)", 1, "k")
	if text := do(t, clients[0], "INFO", "commandstats"); !strings.Contains(text, "cmdstat_set:calls=1,") {
		t.Error(text)
	}
}
