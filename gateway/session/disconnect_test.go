package session_test

import (
	"crypto/sha1"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// reset closes the connection with a TCP reset, as the kernel does for a client that has closed it with unread replies.
func (c *rawClient) reset() {
	c.t.Helper()
	if err := errors.Join(c.SetLinger(0), c.Close()); err != nil {
		c.t.Fatal(err)
	}
}

// awaitClients waits until node i has n clients.
func (tc *testCluster) awaitClients(i, n int) {
	tc.t.Helper()
	tc.await("clients to be closed", func() bool { return len(tc.nodes[i].Server.Clients.List()) == n })
}

// All commands that a client has sent are executed, although it goes away while the first of them is waiting.
func TestCommandsOfClosedClientRun(t *testing.T) {
	local, slow, list := keyInShard(0, 1), keyInShard(1, 1), keyInShard(2, 1)
	push := []string{"RPUSH", list, "x"}
	rests := map[string]pipeline{
		"held push":       {push},
		"undeclared keys": {{"EVAL", "redis.call('RPUSH', ARGV[1], 'x')", "0", list}},
		"local commands":  {{"PING"}, {"PUBLISH", "news", "x"}, {"PING"}, push},
		"transaction":     {{"WATCH", local}, {"MULTI"}, {"INCR", slow}, {"PING"}, push, {"EXEC"}},
		"served pop":      {{"RPUSH", list, "x", "x"}, {"BLPOP", list, "0"}},
		"large argument":  {{"PING"}, {"SET", local, strings.Repeat("x", 40<<10)}, {"GET", local}, push},
	}
	endings := map[string]func(*rawClient){"close": func(c *rawClient) { c.Close() }, "reset": (*rawClient).reset}
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 3, portable)
		observer := tc.dial(0)
		for name, rest := range rests {
			for ending, end := range endings {
				observer.do("DEL", list)
				c := tc.dial(0)
				tc.withLockedShard(1, 1, func(awaitQueued func(int)) {
					c.sendAll(append(pipeline{{"SET", local, "x"}, {"SET", slow, "1"}}, rest...))
					c.read()
					end(c)
				})
				tc.awaitClients(0, 1)
				if got := observer.do("LLEN", list); got != ":1" {
					t.Errorf("%s, %s: the list has length %s, want 1", name, ending, got)
				}
			}
		}
	})
}

// As in Redis, a client that goes away loses the commands behind one that blocks.
func TestCommandsOfClosedClientEndWhenItBlocks(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c, observer := tc.dial(0), tc.dial(0)
		counter, list := keyInShard(1, 1), keyInShard(1, 2)
		observer.do("PING")
		tc.withLockedShard(1, 1, func(func(int)) {
			c.sendAll(pipeline{{"PING"}, {"INCR", counter}, {"INCR", counter}, {"BLPOP", list, "0"}, {"INCR", counter}})
			c.read()
			c.reset()
		})
		tc.awaitClients(0, 1)
		observer.expect("GET "+counter, "$2", "RPUSH "+list+" x", ":1", "LLEN "+list, ":1")
	})
}

// A connection that the node closes executes nothing more, even if its client has gone before.
func TestCommandsOfKilledClientDoNotRun(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c, observer := tc.dial(0), tc.dial(0)
		local, slow := keyInShard(0, 1), keyInShard(1, 1)
		id := strings.TrimPrefix(c.do("CLIENT", "ID"), ":")
		tc.withLockedShard(1, 1, func(func(int)) {
			c.sendAll(pipeline{{"PING"}, {"SET", slow, "x"}, {"LPUSH", local, "x"}, {"PING"}, {"LPUSH", local, "x"}})
			c.read()
			c.reset()
			observer.expect("CLIENT KILL ID "+id, ":1")
		})
		// The observer's event loop has its own peer connection, so its GET can overtake the SET.
		tc.await("the SET", func() bool { return observer.do("GET", slow) == "$x" })
		observer.expect("PING", "+PONG", "LLEN "+local, ":0")
	})
}

// A script that must first be fetched from another node runs and replies, although its client has stopped sending.
func TestFetchedScriptOfHalfClosedClient(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		c, other, key := tc.dial(0), tc.dial(1), keyInShard(1, 1)
		other.do("EVAL", declaredIncr, "1", key)
		c.sendAll(pipeline{{"EVALSHA", fmt.Sprintf("%x", sha1.Sum([]byte(declaredIncr))), "1", key}})
		if err := c.CloseWrite(); err != nil {
			t.Fatal(err)
		}
		if got := c.read(); got != ":2" {
			t.Errorf("got %s, want :2", got)
		}
	})
}

// Clients disconnect in the middle of multi-node sagas (transactions). Each saga must still be atomic and must leave no
// key locked.
func TestClientsDisconnectDuringSagas(t *testing.T) {
	slowtest.BeforeMerge(t)
	a, b, list, other := keyInShard(0, 0), keyInShard(1, 0), keyInShard(1, 1), keyInShard(0, 1)
	transfer := "redis.call('DECR', KEYS[1]) return redis.call('INCR', KEYS[2])"
	calls := [][]byte{
		encodeCommand("MSET", a, "0", b, "0"),
		encodeCommand("MGET", a, b),
		encodeCommand("EVAL", transfer, "2", a, b),
		slices.Concat(encodeCommand("WATCH", a, b), encodeCommand("MULTI"), encodeCommand("INCR", a),
			encodeCommand("PING"), encodeCommand("DECR", b), encodeCommand("EXEC")),
		encodeCommand("RPUSH", list, "x"),
		encodeCommand("BLPOP", list, other, "0"),
		encodeCommand("BLMOVE", list, other, "LEFT", "LEFT", "0"),
		encodeCommand("DBSIZE"),
	}
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		var clients sync.WaitGroup
		for i := range 4 {
			clients.Go(func() {
				for range 100 {
					sendAndDisconnect(t, tc.nodes[i%2].Addr().String(), calls)
				}
			})
		}
		clients.Wait()
		c := tc.dial(0)
		c.do("DEL", list, other)
		sum := "return (redis.call('GET', KEYS[1]) or 0) + (redis.call('GET', KEYS[2]) or 0)"
		if got := c.do("EVAL", sum, "2", a, b); got != ":0" {
			t.Errorf("the sum of the counters is %s, want 0", got)
		}
		for i, node := range tc.nodes {
			tc.await("all clients to be unblocked", func() bool { return node.Server.Stats.Blocked.Load() == 0 })
			if got := tc.dial(i).info("troupe_recovered_panics"); got != "0" {
				t.Errorf("node %d recovered from %q panics", i, got)
			}
		}
	})
}

// sendAndDisconnect sends a few random calls, and then closes or resets the connection after a short delay.
func sendAndDisconnect(t *testing.T, addr string, calls [][]byte) {
	c, err := net.Dial("tcp", addr)
	if err != nil {
		t.Error(err)
		return
	}
	defer c.Close()
	var out []byte
	for range 1 + rand.IntN(4) {
		out = append(out, calls[rand.IntN(len(calls))]...)
	}
	if _, err := c.Write(out); err != nil {
		t.Error(err)
	}
	time.Sleep(rand.N(2 * time.Millisecond))
	if rand.IntN(2) == 0 {
		_ = c.(*net.TCPConn).SetLinger(0) // reset the connection instead of closing it normally
	}
}
