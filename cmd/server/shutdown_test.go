package server_test

import (
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/cmd/server"
)

// lockOneShard locks the mailbox of one of the node's shards, so that the shard cannot be handed off. It returns a
// function that unlocks the mailbox.
func lockOneShard(t *testing.T, node *server.Node) (release func()) {
	t.Helper()
	for _, h := range node.Coordinator.Shards.All() {
		if h.RemotePrimary() == 0 {
			eventually(t, "an idle shard", h.TryLock)
			return h.Unlock
		}
	}
	t.Fatal("the node has no shards")
	return nil
}

// TestShutdownHandsOff verifies that SHUTDOWN loses no data and can be aborted.
func TestShutdownHandsOff(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startCluster(t, 3)
	const keys = 300
	for i := range keys {
		if err := clients[i%3].Set(t.Context(), fmt.Sprint("k", i), i, 0).Err(); err != nil {
			t.Fatal(err)
		}
	}
	eventually(t, "the shards to be balanced", func() bool {
		st := status(t, clients[0])
		return st.Nodes[0].Shards == 4 && st.Nodes[1].Shards == 4
	})
	release := lockOneShard(t, nodes[1])
	ended := make(chan error, 1)
	shutdown := func() { ended <- clients[1].Do(t.Context(), "SHUTDOWN").Err() }
	go shutdown()
	eventually(t, "the node to start leaving", func() bool { return memberState(t, clients[0], "n2") == "leaving" })
	if err := clients[1].Do(t.Context(), "SHUTDOWN", "ABORT").Err(); err != nil {
		t.Errorf("SHUTDOWN ABORT: %v", err)
	}
	if err := <-ended; err == nil || err.Error() != "ERR Errors trying to SHUTDOWN. Check logs." {
		t.Errorf("aborted SHUTDOWN returned %v", err)
	}
	eventually(t, "the node to be up again", func() bool { return memberState(t, clients[0], "n2") == "up" })
	release()
	if err := clients[1].Do(t.Context(), "SHUTDOWN", "ABORT").Err(); err == nil ||
		err.Error() != "ERR No shutdown in progress." {
		t.Errorf("SHUTDOWN ABORT without a shutdown returned %v", err)
	}

	go shutdown()
	<-nodes[1].Done()
	for i := range keys {
		if got := clients[2].Get(t.Context(), fmt.Sprint("k", i)).Val(); got != fmt.Sprint(i) {
			t.Fatalf("k%d is %q", i, got)
		}
	}
	if st := status(t, clients[2]); len(st.Nodes) != 2 {
		t.Errorf("%d nodes remain, want 2", len(st.Nodes))
	}
	nodes[2].Shutdown(true)
	<-nodes[2].Done()
}

// memberState returns the state that TROUPE STATUS reports for the named member.
func memberState(t *testing.T, c *redis.Client, name string) string {
	t.Helper()
	for _, n := range status(t, c).Nodes {
		if n.Name == name {
			return n.State
		}
	}
	return "gone"
}
