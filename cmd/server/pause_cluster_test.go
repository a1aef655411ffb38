package server_test

import (
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

// TestClusterWidePause verifies that CLIENT PAUSE on one node pauses the clients of all nodes until CLIENT UNPAUSE on
// any node.
func TestClusterWidePause(t *testing.T) {
	t.Parallel()
	_, clients := startStaticCluster(t, 3, 6, false)
	ctx := t.Context()
	if err := clients[0].Do(ctx, "CLIENT", "PAUSE", 100000, "WRITE").Err(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, len(clients))
	for _, c := range clients {
		go func() { done <- c.Set(ctx, "k", "v", 0).Err() }()
	}
	for range 10 {
		if err := clients[1].Get(ctx, "k").Err(); err == nil {
			t.Fatal("a write ran during the pause")
		}
		time.Sleep(time.Millisecond)
	}
	if err := clients[2].Do(ctx, "CLIENT", "UNPAUSE").Err(); err != nil {
		t.Fatal(err)
	}
	for range clients {
		if err := <-done; err != nil {
			t.Error(err)
		}
	}
}

// TestPauseDefersExpiry verifies that data does not change during a pause. An expired key is hidden, but is not deleted
// until the pause ends.
func TestPauseDefersExpiry(t *testing.T) {
	slowtest.Skip(t)
	t.Parallel()
	nodes, clients := startStaticCluster(t, 3, 6, false)
	w, key := dialRESP(t, nodes[0]), keysOn(nodes, 0)[1]
	// Retry if the key expired before the pause began.
	for ttl := 200; do(t, clients[0], "EXISTS", key) == "0"; ttl *= 2 {
		expect(t, clients[0], "OK", "CLIENT", "UNPAUSE")
		expect(t, clients[0], "OK", "SET", key, 1, "PX", ttl)
		w.send("UNWATCH", "WATCH "+key, "CLIENT PAUSE 100000 WRITE")
		w.expect("+OK", "+OK", "+OK")
	}
	waitUntil(t, "the key to expire", func() bool { return do(t, clients[0], "EXISTS", key) == "0" })
	time.Sleep(300 * time.Millisecond) // a few ticks
	expect(t, clients[2], "1", "DBSIZE")
	w.send("MULTI", "PING", "EXEC")
	w.expect("+OK", "+QUEUED")
	w.SetReadDeadline(time.Now().Add(longTimeout))
	if line, _ := w.in.ReadString('\n'); line != "*-1\r\n" {
		t.Errorf("WATCH did not detect the expiry: %q", line)
	}
	expect(t, clients[1], "OK", "CLIENT", "UNPAUSE")
	expect(t, clients[0], "OK", "SET", key, 2, "PX", 1)
	waitUntil(t, "keys to expire again", func() bool { return do(t, clients[0], "DBSIZE") == "0" })
}
