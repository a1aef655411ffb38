package session_test

import (
	"bytes"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/server"
)

// lossyProxy forwards the peer connections of one node, and can drop a response on its way back.
type lossyProxy struct {
	// If dropResponse is set, the next response that contains that string is dropped and its connection is closed.
	dropResponse atomic.Pointer[string]
	// If cutResponse is set, the next read of responses that contains that string is delivered from the end of the
	// string onward, and its connection is closed.
	cutResponse atomic.Pointer[string]
	// If stall is set, the next request that contains that string is delivered, and all later traffic on its connection
	// is discarded.
	stall atomic.Pointer[string]
	// While partitioned is true, every connection is closed as soon as it carries a request.
	partitioned atomic.Bool
	// batches counts the reads from the dialing nodes that contain batchMarker. Each is the first half of a round trip.
	batches atomic.Int64
}

// batchMarker is a part of every key that keyInShard returns.
const batchMarker = "key"

// newProxiedCluster starts n nodes, each behind a proxy.
func newProxiedCluster(t testing.TB, n int, change ...func(*server.Config)) (*testCluster, []lossyProxy) {
	proxies := make([]lossyProxy, n)
	return newTestClusterWithPorts(t, n, false, func(node, port int) int {
		return proxies[node].listen(t, port)
	}, change...), proxies
}

// triggered reports whether b contains the string stored in trigger. If it does, the trigger is cleared.
func triggered(trigger *atomic.Pointer[string], b []byte) bool {
	text := trigger.Load()
	return text != nil && bytes.Contains(b, []byte(*text)) && trigger.CompareAndSwap(text, nil)
}

// listen starts forwarding connections to a local port, and returns the proxy's port.
func (p *lossyProxy) listen(t testing.TB, port int) int {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { l.Close() })
	go func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			go p.forward(client, port)
		}
	}()
	return l.Addr().(*net.TCPAddr).Port
}

func (p *lossyProxy) forward(client net.Conn, port int) {
	defer client.Close()
	server, err := net.Dial("tcp", "127.0.0.1:"+strconv.Itoa(port))
	if err != nil {
		return
	}
	defer server.Close()
	var stalled atomic.Bool
	go func() {
		defer server.Close()
		for buf := make([]byte, 64<<10); ; {
			n, err := client.Read(buf)
			if err != nil || p.partitioned.Load() {
				return
			}
			if bytes.Contains(buf[:n], []byte(batchMarker)) {
				p.batches.Add(1)
			}
			if !stalled.Load() {
				stalled.Store(triggered(&p.stall, buf[:n]))
				_, _ = server.Write(buf[:n]) // the response loop below detects any failure
			}
		}
	}()
	for buf := make([]byte, 64<<10); ; {
		n, err := server.Read(buf)
		if err != nil || triggered(&p.dropResponse, buf[:n]) {
			return
		}
		if cut := p.cutResponse.Load(); triggered(&p.cutResponse, buf[:n]) {
			_, rest, _ := bytes.Cut(buf[:n], []byte(*cut))
			_, _ = client.Write(rest)
			return
		}
		if !stalled.Load() {
			_, _ = client.Write(buf[:n])
		}
	}
}

// A command whose response is lost is resent only if its spec guarantees that it cannot write. Any other command gets
// an UNKNOWN error. The test covers two replication factors, because the gateway retains requests for resending only
// when replication is on.
func TestOnlyReadsAreResent(t *testing.T) {
	t.Parallel()
	for _, replicationFactor := range []int{1, 2} {
		tc, proxies := newProxiedCluster(t, 2)
		proxy := &proxies[1]
		tc.changeTopology(func(topo *topology.Topology) { topo.ReplicationFactor = replicationFactor })
		tc.applyTopology(0)
		key, primary, gateway := keyInShard(1, 1), tc.dial(1), tc.dial(0)
		const script = "redis.call('INCR', KEYS[1]) return 'lost response'"
		sha := strings.TrimPrefix(primary.do("SCRIPT", "LOAD", script), "$")

		// withLostResponse runs a command, drops the primary's first response, and returns the reply that the client
		// receives. It retries if no response was dropped, which happens when the primary's shard is too busy to run
		// the whole script.
		withLostResponse := func(args ...string) (got string) {
			marker := "lost response"
			tc.await("a lost response", func() bool {
				primary.do("SET", key, "0")
				if gateway.do("GET", key) != "$0" {
					return false
				}
				proxy.dropResponse.Store(&marker)
				got = gateway.do(args...)
				return proxy.dropResponse.Swap(nil) == nil
			})
			return got
		}
		for _, args := range [][]string{{"EVAL", script, "1", key}, {"EVALSHA", sha, "1", key}} {
			if got := withLostResponse(args...); !strings.HasPrefix(got, "-UNKNOWN") {
				t.Errorf("replication factor %d: %s replied %q, want UNKNOWN", replicationFactor, args[0], got)
			}
			if got := primary.do("GET", key); got != "$1" {
				t.Errorf("replication factor %d: the counter is %q after one %s", replicationFactor, got, args[0])
			}
		}
		if got := withLostResponse("EVAL_RO", "return 'lost response'", "1", key); strings.HasPrefix(got, "-UNKNOWN") {
			t.Errorf("replication factor %d: EVAL_RO replied %q", replicationFactor, got)
		}
	}
}

// A read whose reply is lost is not resent if the reply to a later write of its key has arrived.
func TestOvertakenReadIsNotResent(t *testing.T) {
	t.Parallel()
	tc, proxies := newProxiedCluster(t, 2)
	tc.changeTopology(func(topo *topology.Topology) { topo.ReplicationFactor = 2 })
	tc.applyTopology(0)
	c, endOfReply := tc.dial(0), "before\r\n"
	for _, readers := range []int{0, 2} { // Earlier reads make the key hot, so that the next one is a combined read.
		key := keyInShard(1, readers)
		tc.await("a write that is answered after a lost read", func() bool {
			tc.dial(1).do("SET", key, "before")
			if c.do("EXISTS", keyInShard(1, 9)) != ":0" {
				return false
			}
			c.doAll(times(readers, "GET", key))
			proxies[1].cutResponse.Store(&endOfReply)
			replies := c.doAll(pipeline{{"GET", key}, {"SET", key, "after"}})
			if replies[0] == "$after" {
				t.Errorf("a repeated read observed a later write: %q", replies)
			}
			return replies[1] == "+OK"
		})
	}
}
