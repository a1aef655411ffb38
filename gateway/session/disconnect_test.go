package session_test

import (
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// Clients disconnect in the middle of multi-node sagas (transactions). Each saga must still be atomic and must leave no
// key locked.
func TestClientsDisconnectDuringSagas(t *testing.T) {
	slowtest.Skip(t)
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
	if time.Sleep(rand.N(2 * time.Millisecond)); rand.IntN(2) == 0 {
		_ = c.(*net.TCPConn).SetLinger(0) // reset the connection instead of closing it normally
	}
}
