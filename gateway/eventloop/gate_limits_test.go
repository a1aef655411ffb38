package eventloop

import (
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// floodedNode is a node whose log does not commit. Its clients keep sending until the node stops reading from them.
type floodedNode struct {
	log *changelog.Log
	// If writes is set, all input becomes log records, with one byte of output per record. Otherwise input is echoed.
	writes   bool
	consumed atomic.Int64 // bytes of input consumed
}

type flooder struct {
	*floodedNode
	c *Conn
}

func (f flooder) Data(in []byte) int {
	out := in
	if f.writes {
		f.log.Shard(0).LogMoveData(1, 0, in)
		out = in[:1]
	}
	f.c.W.Buf, f.c.W.WaitForPosition = append(f.c.W.Buf, out...), f.log.Last()
	f.consumed.Add(int64(len(in)))
	return len(in)
}

func (flooder) Closed() {}

// TestGateLimits verifies that held output and uncommitted records stay within their limits while the log does not
// commit. Once it commits, the node must resume reading from all clients.
func TestGateLimits(t *testing.T) {
	slowtest.Skip(t)
	for _, c := range []struct {
		name          string
		clients, size int
		writes        bool
		limit         int
	}{
		{"output of one client", 1, 8 * SoftOutputLimit, false, SoftOutputLimit},
		{"output of all clients", 100, SoftOutputLimit, false, maxHeld},
		{"records", 2, maxHeld * 3 / 4, true, maxHeld},
	} {
		t.Run(c.name, func(t *testing.T) {
			for _, portable := range []bool{false, true} {
				f := &floodedNode{log: changelog.New(), writes: c.writes}
				slow := f.log.AddReader(func(*changelog.Reader, []byte, uint64) {})
				f.log.Shard(0).LogMoveFinished(1)
				done := f.flood(t, portable, c.clients, c.size)
				f.await(t, c.limit*9/10)
				for before := int64(0); before != f.consumed.Load(); time.Sleep(100 * time.Millisecond) {
					before = f.consumed.Load()
				}
				if limit := int64(c.limit + 2*c.clients*ReadBufferSize); f.consumed.Load() > limit {
					t.Errorf("portable %v: consumed %d bytes, want at most %d", portable, f.consumed.Load(), limit)
				}
				slow.Close()
				f.await(t, c.clients*c.size)
				done()
			}
		})
	}
}

// await waits until the given number of bytes has been consumed.
func (f *floodedNode) await(t *testing.T, bytes int) {
	t.Helper()
	for end := time.Now().Add(waitTimeout); f.consumed.Load() < int64(bytes); time.Sleep(time.Millisecond) {
		if time.Now().After(end) {
			t.Fatalf("only %d of %d bytes were consumed", f.consumed.Load(), bytes)
		}
	}
}

// flood starts the driver and its clients, and returns a function that stops them.
func (f *floodedNode) flood(t *testing.T, portable bool, clients, perClient int) (stop func()) {
	d, err := New(Options{Loops: 2, Portable: portable, Log: f.log}, &harness{t: t}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := d.Serve(l.(*net.TCPListener), func(c *Conn, _ any) Session { return flooder{f, c} }); err != nil {
		t.Fatal(err)
	}
	var wg sync.WaitGroup
	input := make([]byte, perClient)
	for range clients {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		wg.Go(func() { _, _ = conn.Write(input) }) // await detects missing input
		wg.Go(func() {
			_, _ = io.Copy(io.Discard, conn)
			_ = conn.Close()
		})
	}
	return func() {
		d.Close()
		wg.Wait()
	}
}
