package session_test

import (
	"io"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard/engine"
)

// The node may stop as soon as DrainClients returns. After that, no list element may be popped on behalf of its blocked
// clients, because the element would be lost.
func TestDrainedClientsPopNothing(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		list, blocked, other := keyInShard(1, 0), tc.dial(0), tc.dial(1)
		blocked.send(encodeCommand("BLPOP", list, "0"))
		tc.await("the client to block", func() bool { return tc.nodes[0].Server.Stats.Blocked.Load() == 1 })
		tc.nodes[0].Server.DrainClients()
		other.expect("RPUSH "+list+" a", ":1")
		if got, err := blocked.tryRead(); err != io.EOF {
			t.Errorf("the blocked client got %q, %v; want EOF", got, err)
		}
		other.expect("LPOP "+list, "$a")
	})
}

// DrainClients waits for a command's reply even if the command takes longer than the grace period for idle clients.
func TestDrainClientsWaitsForReplies(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	slow, idle, busy := tc.dial(0), tc.dial(0), make(chan struct{})
	idle.expect("MULTI", "+OK")
	tc.nodes[1].Coordinator.Shards.Get(1).TestingSend(func(*engine.Engine) {
		close(busy)
		_, _ = idle.tryRead() // blocks until the connection is closed
		time.Sleep(200 * time.Millisecond)
	})
	<-busy
	slow.expect("PING", "+PONG", "INCR "+keyInShard(1, 0), "")
	tc.nodes[0].Server.DrainClients()
	tc.stop(0)
	if got, err := slow.tryRead(); got != ":1" {
		t.Errorf("the client got %q, %v; want :1", got, err)
	}
}
