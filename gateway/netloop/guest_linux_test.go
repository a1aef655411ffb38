package netloop

import (
	"bufio"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// visited answers each line with whose goroutine has read it.
type visited struct {
	c    *Conn
	host *atomic.Int64 // the thread of the host's loop
}

func (v visited) Closed() {}

func (v visited) Data(in []byte) int {
	n := strings.LastIndexByte(string(in), '\n') + 1
	for range strings.Count(string(in), "\n") {
		v.c.W.Raw([]byte(map[bool]string{true: "host\n", false: "own\n"}[int64(unix.Gettid()) == v.host.Load()]))
	}
	return n
}

// A guest is served whatever its host does, and by the host whenever that can.
func TestGuest(t *testing.T) {
	host, err := NewEpoll(Options{Loops: 1}, &house{}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	var thread atomic.Int64
	var slow atomic.Bool
	host.loops[0].post(func() { runtime.LockOSThread(); thread.Store(int64(unix.Gettid())) })
	guest, err := NewEpoll(Options{Loops: 1, Host: host, Quick: func() bool { return !slow.Load() }}, &house{}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	defer guest.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := guest.Serve(l, func(c *Conn, _ any) Session { return visited{c, &thread} }); err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(patience))
	in := bufio.NewReader(c)
	until := func(text, want string) {
		t.Helper()
		for got := ""; got != want+"\n"; text = "" {
			_, _ = c.Write([]byte(text + "\n"))
			if got, err = in.ReadString('\n'); err != nil {
				t.Fatalf("waiting for %s: %v", want, err)
			}
		}
	}
	until("", "host")
	held := make(chan struct{})
	host.loops[0].post(func() { <-held })
	until("", "own")
	close(held)
	until("", "host")
	slow.Store(true)
	until("", "own")
	slow.Store(false)
	until(strings.Repeat("x", 16*ReadBuffer), "host")
	time.Sleep(5 * heldUp) // so that the guest's goroutine is parked
	host.Close()
	until("", "own")
}
