package eventloop

import (
	"bytes"
	"io"
	"net"
	"runtime"
	"testing"
)

// fixedSession answers each request of a fixed size with the same reply, without allocating.
type fixedSession struct {
	c           *Conn
	requestSize int
	reply       []byte
}

func (s *fixedSession) Data(in []byte) (consumed int) {
	for ; len(in)-consumed >= s.requestSize && len(s.c.W.Buf) < SoftOutputLimit; consumed += s.requestSize {
		s.c.W.Raw(s.reply)
	}
	return consumed
}

func (s *fixedSession) Closed() {}

// TestLargeValuesDoNotAllocate verifies that pipelines of large requests or replies pass through a loop in recycled
// memory.
func TestLargeValuesDoNotAllocate(t *testing.T) {
	const clients, pipeline, warmup, rounds = 4, 16, 20, 60
	for name, size := range map[string]struct{ request, reply int }{
		"requests": {16<<10 + 40, 5}, "frames": {300 << 10, 5}, "replies": {30, 16<<10 + 10},
	} {
		t.Run(name, func(t *testing.T) {
			d, err := NewEpoll(Options{Loops: 1}, &harness{t: t}, keepAlive)
			if err != nil {
				t.Fatal(err)
			}
			defer d.Close()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			addr, reply := l.Addr().String(), bytes.Repeat([]byte{'r'}, size.reply)
			open := func(c *Conn, _ any) Session { return &fixedSession{c, size.request, reply} }
			if err := d.Serve(l, open); err != nil {
				t.Fatal(err)
			}
			var conns [clients]net.Conn
			for i := range conns {
				if conns[i], err = net.Dial("tcp", addr); err != nil {
					t.Fatal(err)
				}
				defer conns[i].Close()
			}
			requests, replies := make([]byte, pipeline*size.request), make([]byte, pipeline*size.reply)
			var before, after runtime.MemStats
			for round := range warmup + rounds {
				if round == warmup {
					runtime.ReadMemStats(&before)
				}
				exchange(t, conns[:], requests, replies)
			}
			runtime.ReadMemStats(&after)
			transferred := uint64(rounds * clients * (len(requests) + len(replies)))
			if allocated := after.TotalAlloc - before.TotalAlloc; allocated > transferred/8 {
				t.Errorf("transferring %d bytes allocated %d", transferred, allocated)
			}
		})
	}
}

// exchange sends the requests on every connection, and then reads the replies from each.
func exchange(t *testing.T, conns []net.Conn, requests, replies []byte) {
	t.Helper()
	for _, c := range conns {
		if _, err := c.Write(requests); err != nil {
			t.Fatal(err)
		}
	}
	for _, c := range conns {
		if _, err := io.ReadFull(c, replies); err != nil {
			t.Fatal(err)
		}
	}
}
