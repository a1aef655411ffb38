package session_test

import (
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// Who pushes an element for which a client waits finds it where that client has moved it.
func TestWokenClientsAreServedFirst(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) { checkWokenClientsServedFirst(newTestCluster(t, 1, portable), 100) })
}

func checkWokenClientsServedFirst(tc *testCluster, rounds int) {
	c, forward, back := tc.dial(0), tc.dial(0), tc.dial(0)
	from, to := keyAt(1, 1), keyAt(2, 1)
	for range rounds {
		forward.send(encodeCommand("BLMOVE", from, to, "LEFT", "RIGHT", "0"))
		tc.await("a client that waits", func() bool { return c.info("blocked_clients") == "1" })
		c.expect("RPUSH "+from+" x", ":1", "LPOP "+to, "$x", "EXISTS "+from, ":0")
		forward.read()

		forward.send(encodeCommand("BLMOVE", from, to, "LEFT", "RIGHT", "0"))
		back.send(encodeCommand("BLMOVE", to, from, "LEFT", "RIGHT", "0"))
		tc.await("clients that wait for each other", func() bool { return c.info("blocked_clients") == "2" })
		c.expect("RPUSH "+from+" y", ":1", "LPOP "+from, "$y", "EXISTS "+to, ":0")
		forward.read()
		back.read()
	}
}

// The same holds if the push has to wait for its shard, or the commit of a move.
func TestWokenClientsAreServedFirstAtBusyShards(t *testing.T) {
	tc := newTestCluster(t, 1, false)
	var busy sync.WaitGroup
	t.Cleanup(busy.Wait)
	for _, h := range tc.nodes[0].Node.Env.Shards[1:3] {
		busy.Go(func() {
			for t.Context().Err() == nil {
				h.Call(func(*engine.Engine) { time.Sleep(time.Millisecond) })
			}
		})
	}
	checkWokenClientsServedFirst(tc, 30)
}
