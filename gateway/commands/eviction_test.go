package commands_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server/servertest"
)

func TestLatencyReportsEvictions(t *testing.T) {
	c := servertest.Dial(t, servertest.Start(t))
	c.Expect("CONFIG SET latency-monitor-threshold 1 maxmemory-eviction-tenacity 100 maxmemory-policy allkeys-lru",
		"+OK")
	args := []string{"MSET"}
	for i := range 20_000 {
		args = append(args, fmt.Sprint("key", i), "value")
	}
	c.SendArgs(args...)
	if got := c.Read(); got != "+OK" {
		t.Fatal(got)
	}
	c.Expect("LATENCY HISTORY eviction-cycle", "[]")
	c.Expect("CONFIG SET maxmemory 1", "+OK")
	for c.Do("SET k v") == "+OK" { // retry until OOM; background eviction may briefly hold a key
		time.Sleep(time.Millisecond)
	}
	c.Match("LATENCY LATEST", `\["eviction-cycle" :\d+ :\d+ :\d+\]`)
	c.Match("LATENCY HISTORY eviction-cycle", `^\[\[:\d+ :\d+\]`)
	c.Match("LATENCY DOCTOR", `eviction-cycle: \d latency spikes`)
	c.Match("LATENCY GRAPH eviction-cycle", "eviction-cycle - high")
	c.Match("INFO stats", `evicted_keys:200\d\d\\r`)
	c.Match("LATENCY RESET eviction-cycle eviction-cycle", ":1")
	c.Expect("LATENCY HISTORY eviction-cycle", "[]")
}

// The client that uses the most memory is evicted first, unless it has set NO-EVICT.
func TestClientsAreEvicted(t *testing.T) {
	node := servertest.Start(t)
	c, exempt, evicted := servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node)
	exempt.Expect("CLIENT NO-EVICT ON", "+OK")
	for i, large := range []*servertest.Client{exempt, evicted} {
		large.Expect("MULTI", "+OK")
		for range 30 - 10*i {
			large.Expect("SET k "+strings.Repeat("x", 10_000), "+QUEUED")
		}
	}
	c.Expect("CONFIG SET maxmemory-clients 350000", "+OK")
	if got := evicted.Read(); got != "closed" {
		t.Error(got)
	}
	exempt.Expect("DISCARD", "+OK")
	c.Match("INFO stats", `evicted_clients:1\\r`)
}

// A client is evicted as soon as it exceeds the limit, whether by announcing a large argument or by watching many keys.
func TestClientsAreEvictedImmediately(t *testing.T) {
	node := servertest.Start(t)
	node.Server.PauseReaping(true)
	c, large, watcher := servertest.Dial(t, node), servertest.Dial(t, node), servertest.Dial(t, node)
	c.Expect("CONFIG SET maxmemory-clients 100000", "+OK")
	if _, err := large.Conn.Write([]byte("*1\r\n$200000\r\nabc")); err != nil {
		t.Fatal(err)
	}
	if got := large.Read(); got != "closed" {
		t.Error(got)
	}
	for i := 0; watcher.Do(fmt.Sprint("WATCH ", i)) != "closed"; i++ {
		if i > 10_000 {
			t.Fatal("the client was not evicted after watching 10,000 keys")
		}
	}
	c.Match("INFO stats", `evicted_clients:2\\r`)
}

// Client buffers count as memory overhead immediately, and stop counting when the client disconnects.
func TestClientBuffersCountAsOverhead(t *testing.T) {
	const queued = 30 << 20
	node := servertest.Start(t)
	node.Server.PauseReaping(true)
	c, large := servertest.Dial(t, node), servertest.Dial(t, node)
	c.Expect("CONFIG SET maxmemory 100gb", "+OK")
	large.Expect("MULTI", "+OK")
	for range queued / 10_000 {
		large.Expect("SET k "+strings.Repeat("x", 10_000), "+QUEUED")
	}
	large.Expect("PING", "+QUEUED")
	if n := node.Memory.Overhead().Clients; n < queued*9/10 {
		t.Errorf("only %d bytes are counted as client overhead", n)
	}
	large.Expect("QUIT", "+OK")
	for deadline := time.Now().Add(time.Minute); node.Memory.Overhead().Clients != 0; time.Sleep(time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatalf("%d bytes are still counted after the client disconnected", node.Memory.Overhead().Clients)
		}
	}
}
