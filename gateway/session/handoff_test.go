package session_test

import (
	"sync"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// Who pushes an element for which a client waits finds it where that client has moved it.
func TestWokenClientsAreServedFirst(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) { servedFirst(newTroupe(t, 1, portable), 100) })
}

func servedFirst(tr *troupe, rounds int) {
	c, there, back := tr.dial(0), tr.dial(0), tr.dial(0)
	from, to := keyAt(1, 1), keyAt(2, 1)
	for range rounds {
		there.send(words("BLMOVE", from, to, "LEFT", "RIGHT", "0"))
		tr.await("a client that waits", func() bool { return c.info("blocked_clients") == "1" })
		c.expect("RPUSH "+from+" x", ":1", "LPOP "+to, "$x", "EXISTS "+from, ":0")
		there.read()

		there.send(words("BLMOVE", from, to, "LEFT", "RIGHT", "0"))
		back.send(words("BLMOVE", to, from, "LEFT", "RIGHT", "0"))
		tr.await("clients that wait for each other", func() bool { return c.info("blocked_clients") == "2" })
		c.expect("RPUSH "+from+" y", ":1", "LPOP "+from, "$y", "EXISTS "+to, ":0")
		there.read()
		back.read()
	}
}

// The same holds if the push has to wait for its shard, or the commit of a move.
func TestWokenClientsAreServedFirstAtBusyShards(t *testing.T) {
	tr := newTroupe(t, 1, false)
	var busy sync.WaitGroup
	t.Cleanup(busy.Wait)
	for _, h := range tr.nodes[0].Node.Env.Shards[1:3] {
		busy.Go(func() {
			for t.Context().Err() == nil {
				h.Call(func(*engine.Engine) { time.Sleep(time.Millisecond) })
			}
		})
	}
	servedFirst(tr, 30)
}
