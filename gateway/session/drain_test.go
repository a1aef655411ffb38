package session_test

import (
	"io"
	"testing"
	"time"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// TestDismissedClientsPopNothing: the node may end once Dismiss has returned, so nothing may be taken for its blocked clients then.
func TestDrainedClientsPopNothing(t *testing.T) {
	eachDriver(t, func(t *testing.T, portable bool) {
		tc := newTestCluster(t, 2, portable)
		list, blocked, other := keyAt(1, 0), tc.dial(0), tc.dial(1)
		blocked.send(encodeCommand("BLPOP", list, "0"))
		tc.await("a blocked client", func() bool { return tc.nodes[0].Server.Stats.Blocked.Load() == 1 })
		tc.nodes[0].Server.DrainClients()
		other.expect("RPUSH "+list+" a", ":1")
		if got, err := blocked.value(); err != io.EOF {
			t.Errorf("the blocked client gets %q, %v", got, err)
		}
		other.expect("LPOP "+list, "$a")
	})
}

// TestDismissWaitsForReplies: a command takes longer than clients are given who say nothing. It is answered before the node ends.
func TestDrainClientsWaitsForReplies(t *testing.T) {
	tc := newTestCluster(t, 2, false)
	slow, quiet, busy := tc.dial(0), tc.dial(0), make(chan struct{})
	quiet.expect("MULTI", "+OK")
	tc.nodes[1].Node.Env.Shards[1].Send(shard.Func(func(*engine.Engine) {
		close(busy)
		_, _ = quiet.value() // until it is closed
		time.Sleep(200 * time.Millisecond)
	}))
	<-busy
	slow.expect("PING", "+PONG", "INCR "+keyAt(1, 0), "")
	tc.nodes[0].Server.DrainClients()
	tc.stop(0)
	if got, err := slow.value(); got != ":1" {
		t.Errorf("the client gets %q, %v", got, err)
	}
}
