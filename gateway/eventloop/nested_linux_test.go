package eventloop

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

// threadReporter replies to each line with the name of the goroutine that read it: "outer" for the outer loop, or "own"
// for the nested loop's own goroutine.
type threadReporter struct {
	c     *Conn
	outer *atomic.Int64 // thread ID of the outer loop
}

func (r threadReporter) Closed() {}

func (r threadReporter) Data(in []byte) int {
	n := strings.LastIndexByte(string(in), '\n') + 1
	for range strings.Count(string(in), "\n") {
		r.c.W.Raw([]byte(map[bool]string{true: "outer\n", false: "own\n"}[int64(unix.Gettid()) == r.outer.Load()]))
	}
	return n
}

// A nested loop makes progress whatever its outer loop is doing, and runs on the outer loop whenever possible.
func TestNested(t *testing.T) {
	outer, err := NewEpoll(Options{Loops: 1}, &harness{}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	var thread atomic.Int64
	var slow atomic.Bool
	outer.loops[0].post(func() { runtime.LockOSThread(); thread.Store(int64(unix.Gettid())) })
	nested, err := NewEpoll(Options{Loops: 1, Outer: outer, NonBlocking: func() bool { return !slow.Load() }},
		&harness{}, keepAlive)
	if err != nil {
		t.Fatal(err)
	}
	defer nested.Close()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	if err := nested.Serve(l, func(c *Conn, _ any) Session { return threadReporter{c, &thread} }); err != nil {
		t.Fatal(err)
	}
	c, err := net.Dial("tcp", l.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(waitTimeout))
	in := bufio.NewReader(c)
	sendUntil := func(text, want string) {
		t.Helper()
		for got := ""; got != want+"\n"; text = "" {
			_, _ = c.Write([]byte(text + "\n"))
			if got, err = in.ReadString('\n'); err != nil {
				t.Fatalf("waiting for %s: %v", want, err)
			}
		}
	}
	sendUntil("", "outer")
	held := make(chan struct{})
	outer.loops[0].post(func() { <-held })
	sendUntil("", "own")
	close(held)
	sendUntil("", "outer")
	slow.Store(true)
	sendUntil("", "own")
	slow.Store(false)
	sendUntil(strings.Repeat("x", 16*ReadBufferSize), "outer")
	for got := ""; got != "own\n"; { // An idle loop is not nested.
		time.Sleep(5 * outerStallTimeout)
		_, _ = c.Write([]byte("\n"))
		if got, err = in.ReadString('\n'); err != nil {
			t.Fatalf("waiting for the loop to become idle: %v", err)
		}
	}
	sendUntil("", "outer")
	outer.Close()
	sendUntil("", "own")
}
