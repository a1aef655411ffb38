package commands_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestLatencyReportsEvictions(t *testing.T) {
	c := dial(t, startNode(t))
	c.expect("CONFIG SET latency-monitor-threshold 1 maxmemory-eviction-tenacity 100 maxmemory-policy allkeys-lru", "+OK")
	args := []string{"MSET"}
	for i := range 20_000 {
		args = append(args, fmt.Sprint("key", i), "value")
	}
	c.sendArgs(args...)
	if got := c.read(); got != "+OK" {
		t.Fatal(got)
	}
	c.expect("LATENCY HISTORY eviction-cycle", "[]")
	c.expect("CONFIG SET maxmemory 1", "+OK")
	for c.do("SET k v") == "+OK" { // the node also evicts in the background, and may be holding a key at this instant
		time.Sleep(time.Millisecond)
	}
	c.match("LATENCY LATEST", `\["eviction-cycle" :\d+ :\d+ :\d+\]`)
	c.match("LATENCY HISTORY eviction-cycle", `^\[\[:\d+ :\d+\]`)
	c.match("LATENCY DOCTOR", `eviction-cycle: \d latency spikes`)
	c.match("LATENCY GRAPH eviction-cycle", "eviction-cycle - high")
	c.match("INFO stats", `evicted_keys:200\d\d\\r`)
	c.match("LATENCY RESET eviction-cycle eviction-cycle", ":1")
	c.expect("LATENCY HISTORY eviction-cycle", "[]")
}

// The client that uses the most memory is evicted first, unless it has set NO-EVICT.
func TestClientsAreEvicted(t *testing.T) {
	g := startNode(t)
	c, exempt, evicted := dial(t, g), dial(t, g), dial(t, g)
	exempt.expect("CLIENT NO-EVICT ON", "+OK")
	for i, large := range []*client{exempt, evicted} {
		large.expect("MULTI", "+OK")
		for range 30 - 10*i {
			large.expect("SET k "+strings.Repeat("x", 10_000), "+QUEUED")
		}
	}
	c.expect("CONFIG SET maxmemory-clients 350000", "+OK")
	if got := evicted.read(); got != "closed" {
		t.Error(got)
	}
	exempt.expect("DISCARD", "+OK")
	c.match("INFO stats", `evicted_clients:1\\r`)
}

// A client is evicted as soon as it exceeds the limit, whether by announcing a large argument or by watching many keys.
func TestClientsAreEvictedImmediately(t *testing.T) {
	g := startNode(t)
	g.Server.PauseReaping(true)
	c, large, watcher := dial(t, g), dial(t, g), dial(t, g)
	c.expect("CONFIG SET maxmemory-clients 100000", "+OK")
	if _, err := large.c.Write([]byte("*1\r\n$200000\r\nabc")); err != nil {
		t.Fatal(err)
	}
	if got := large.read(); got != "closed" {
		t.Error(got)
	}
	for i := 0; watcher.do(fmt.Sprint("WATCH ", i)) != "closed"; i++ {
		if i > 10_000 {
			t.Fatal("the client was not evicted after watching 10,000 keys")
		}
	}
	c.match("INFO stats", `evicted_clients:2\\r`)
}

// Client buffers count as overhead immediately, and stop counting when the client disconnects.
func TestClientBuffersCountAsOverhead(t *testing.T) {
	const queued = 30 << 20
	g := startNode(t)
	g.Server.PauseReaping(true)
	c, large := dial(t, g), dial(t, g)
	c.expect("CONFIG SET maxmemory 100gb", "+OK")
	large.expect("MULTI", "+OK")
	for range queued / 10_000 {
		large.expect("SET k "+strings.Repeat("x", 10_000), "+QUEUED")
	}
	large.expect("PING", "+QUEUED")
	if n := g.Server.Overhead().Clients; n < queued*9/10 {
		t.Errorf("only %d bytes are counted as client overhead", n)
	}
	large.expect("QUIT", "+OK")
	for deadline := time.Now().Add(time.Minute); g.Server.Overhead().Clients != 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d bytes are still counted after the client disconnected", g.Server.Overhead().Clients)
		}
	}
}
