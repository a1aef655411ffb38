package session_test

import (
	"bytes"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/topology"
)

// lossyProxy forwards the peer connections of one node, and can drop a response on its way back.
type lossyProxy struct {
	// If lose is set, the next response that contains that string is dropped and its connection is closed.
	lose atomic.Pointer[string]
	// If stall is set, the next request that contains that string is delivered, but nothing further on its connection
	// is.
	stall atomic.Pointer[string]
	// While partitioned is true, every connection is closed as soon as it carries a request.
	partitioned atomic.Bool
}

// newProxiedCluster starts n nodes, each behind a proxy.
func newProxiedCluster(t testing.TB, n int) (*testCluster, []lossyProxy) {
	proxies := make([]lossyProxy, n)
	return newTestClusterBehind(t, n, false, func(node, port int) int { return proxies[node].listen(t, port) }), proxies
}

// triggered reports whether b contains the trigger's string, and clears the trigger if so.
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
			if !stalled.Load() {
				stalled.Store(triggered(&p.stall, buf[:n]))
				_, _ = server.Write(buf[:n]) // The other direction detects a failure.
			}
		}
	}()
	for buf := make([]byte, 64<<10); ; {
		n, err := server.Read(buf)
		if err != nil || triggered(&p.lose, buf[:n]) {
			return
		}
		if !stalled.Load() {
			_, _ = client.Write(buf[:n])
		}
	}
}

// A command whose response is lost is resent only if its spec proves that it cannot write. Any other command gets an
// UNKNOWN error, whether or not the gateway has retained the request, which it does only when replication is on.
func TestOnlyReadsAreResent(t *testing.T) {
	t.Parallel()
	for _, replicationFactor := range []int{1, 2} {
		tc, proxies := newProxiedCluster(t, 2)
		proxy := &proxies[1]
		tc.change(func(topo *topology.Topology) { topo.ReplicationFactor = replicationFactor })
		tc.applyTopology(0)
		key, primary, gateway := keyAt(1, 1), tc.dial(1), tc.dial(0)
		const script = "redis.call('INCR', KEYS[1]) return 'lost response'"
		sha := strings.TrimPrefix(primary.do("SCRIPT", "LOAD", script), "$")

		// withLostResponse returns the reply to a command whose first response from the primary was dropped. It tries
		// again if the command was not delegated, which happens when the primary's shard is busy.
		withLostResponse := func(args ...string) (got string) {
			marker := "lost response"
			tc.await("a lost response", func() bool {
				primary.do("SET", key, "0")
				if gateway.do("GET", key) != "$0" {
					return false
				}
				proxy.lose.Store(&marker)
				got = gateway.do(args...)
				return proxy.lose.Swap(nil) == nil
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
