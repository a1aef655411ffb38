package session_test

import (
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/engine"
)

// After a push wakes a client that is blocked in BLMOVE, the pushing client's next command finds the element in the
// destination list.
func TestWokenClientsAreServedFirst(t *testing.T) {
	slowtest.Skip(t)
	eachDriver(t, func(t *testing.T, portable bool) {
		checkWokenClientsServedFirst(newTestCluster(t, 1, portable), 100)
	})
}

func checkWokenClientsServedFirst(tc *testCluster, rounds int) {
	c, forward, back := tc.dial(0), tc.dial(0), tc.dial(0)
	from, to := keyInShard(1, 1), keyInShard(2, 1)
	for range rounds {
		forward.send(encodeCommand("BLMOVE", from, to, "LEFT", "RIGHT", "0"))
		tc.await("the client to block", func() bool { return c.info("blocked_clients") == "1" })
		c.expect("RPUSH "+from+" x", ":1", "LPOP "+to, "$x", "EXISTS "+from, ":0")
		forward.read()

		forward.send(encodeCommand("BLMOVE", from, to, "LEFT", "RIGHT", "0"))
		back.send(encodeCommand("BLMOVE", to, from, "LEFT", "RIGHT", "0"))
		tc.await("both clients to block", func() bool { return c.info("blocked_clients") == "2" })
		c.expect("RPUSH "+from+" y", ":1", "LPOP "+from, "$y", "EXISTS "+to, ":0")
		forward.read()
		back.read()
	}
}

// Woken clients are served first even when the push or the BLMOVE's commit has to wait for a busy shard.
func TestWokenClientsAreServedFirstAtBusyShards(t *testing.T) {
	slowtest.Skip(t)
	tc := newTestCluster(t, 1, false)
	var busy sync.WaitGroup
	t.Cleanup(busy.Wait)
	for _, h := range tc.nodes[0].Coordinator.Shards.All()[1:3] {
		busy.Go(func() {
			for t.Context().Err() == nil {
				h.TestingCall(func(*engine.Engine) { time.Sleep(time.Millisecond) })
			}
		})
	}
	checkWokenClientsServedFirst(tc, 30)
}
