package session_test

import (
	"io"
	"net"
	"runtime"
	"testing"
	"time"

	"github.com/troupedb/troupe/cmd/server"
	"github.com/troupedb/troupe/cmd/server/servertest"
)

// These constants limit the memory of an idle connection and its session, in bytes. The portable driver needs more,
// because it has two goroutines per connection.
const (
	maxIdle         = 20 << 10
	maxIdlePortable = 32 << 10
)

func TestIdleConnectionsTakeLittleMemory(t *testing.T) {
	for name, limit := range map[string]int64{"loops": maxIdle, "portable": maxIdlePortable} {
		t.Run(name, func(t *testing.T) {
			cfg := servertest.Config(t)
			cfg.Portable, cfg.Shards = name == "portable", 16
			node, err := server.Start(cfg)
			if err != nil {
				t.Fatal(err)
			}
			defer node.Stop()
			const conns = 400
			openClients(t, node, 20) // warm up, to exclude one-time allocations
			before := inUse()
			openClients(t, node, conns)
			perConn := (int64(inUse()) - int64(before)) / conns // includes the client side of each connection
			t.Logf("%d bytes per connection", perConn)
			if perConn > limit {
				t.Errorf("an idle connection takes %d bytes", perConn)
			}
		})
	}
}

// openClients opens n connections and runs two commands on each.
func openClients(t *testing.T, node *server.Node, n int) {
	t.Helper()
	reply := make([]byte, 100)
	for range n {
		c, err := net.Dial("tcp", node.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { c.Close() })
		c.SetDeadline(time.Now().Add(20 * time.Second))
		io.WriteString(c, "SET k v\r\n*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
		if _, err := io.ReadAtLeast(c, reply, len("+OK\r\n$1\r\nv\r\n")); err != nil {
			t.Fatal(err)
		}
	}
}

func inUse() uint64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapAlloc + m.StackInuse
}
