package session_test

import (
	"bytes"
	"io"
	"net"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/troupedb/troupe/actors/directory"
)

// lossyProxy forwards the peer connections of one node, and can lose a response on its way back.
type lossyProxy struct {
	lose atomic.Pointer[string] // The next response that contains this text is lost, and its connection is closed.
}

// listen starts to forward connections to a port of this machine, and returns the port of the proxy.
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
	go func() {
		_, _ = io.Copy(server, client)
		server.Close()
	}()
	for buf := make([]byte, 64<<10); ; {
		n, err := server.Read(buf)
		text := p.lose.Load()
		if err != nil || text != nil && bytes.Contains(buf[:n], []byte(*text)) && p.lose.CompareAndSwap(text, nil) {
			return
		}
		if _, err := client.Write(buf[:n]); err != nil {
			return
		}
	}
}

// A command whose response is lost is sent again only if its spec proves that it cannot write. Any other command
// is answered UNKNOWN, whether or not the gateway has kept the request, which it does only with replication.
func TestOnlyReadsAreResent(t *testing.T) {
	t.Parallel()
	for _, replicationFactor := range []int{1, 2} {
		var proxy lossyProxy
		tr := newTroupeBehind(t, 2, false, func(node, port int) int {
			if node == 1 {
				return proxy.listen(t, port)
			}
			return port
		})
		tr.change(func(d *directory.Directory) { d.Copies = replicationFactor })
		tr.follow(0)
		key, primary, gateway := keyAt(1, 1), tr.dial(1), tr.dial(0)
		const script = "redis.call('INCR', KEYS[1]) return 'lost response'"
		sha := strings.TrimPrefix(primary.do("SCRIPT", "LOAD", script), "$")

		// withLostResponse returns the reply to a command whose first response from the primary was lost. It tries
		// again if the command did not travel whole, which happens when the primary's shard is busy.
		withLostResponse := func(args ...string) (got string) {
			marker := "lost response"
			tr.await("a lost response", func() bool {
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
				t.Errorf("replication factor %d: %s is answered %q, want UNKNOWN", replicationFactor, args[0], got)
			}
			if got := primary.do("GET", key); got != "$1" {
				t.Errorf("replication factor %d: the counter is %q after one %s", replicationFactor, got, args[0])
			}
		}
		if got := withLostResponse("EVAL_RO", "return 'lost response'", "1", key); strings.HasPrefix(got, "-UNKNOWN") {
			t.Errorf("replication factor %d: EVAL_RO is answered %q", replicationFactor, got)
		}
	}
}
