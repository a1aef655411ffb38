package eventloop

import (
	"net"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/troupedb/troupe/bench/slowtest"
)

// openFiles returns the number of open file descriptors.
func openFiles() int {
	list, err := os.ReadDir("/proc/self/fd")
	if err != nil {
		return 0
	}
	return len(list)
}

// At the open file limit, new clients wait until descriptors become available. The listener must neither spin nor stop
// accepting permanently.
func TestOutOfFiles(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			t.Fatal(err)
		}
		h.addr = l.Addr().String()
		var clients []*client
		for range 30 {
			clients = append(clients, h.dial())
		}
		restore := limitFiles(t, 8)
		if err := h.driver.Serve(l, h.Open); err != nil {
			t.Fatal(err)
		}
		clients[0].session() // the first clients are accepted
		before := h.iterations.Load()
		const watched = 10 * acceptBackoff
		time.Sleep(watched)
		if iterations := h.iterations.Load() - before; iterations > 10*int64(watched/acceptBackoff) {
			t.Errorf("%d iterations while idle", iterations)
		}
		restore()
		for _, c := range clients {
			c.send("ehere\n")
			c.expect("here")
		}
	})
}

// limitFiles lowers the open file limit so that only n more descriptors can be opened.
func limitFiles(t *testing.T, n uint64) (restore func()) {
	t.Helper()
	top, err := unix.Dup(0)
	if err != nil {
		t.Fatal(err)
	}
	unix.Close(top)
	var old unix.Rlimit
	if err := unix.Getrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
		t.Fatal(err)
	}
	if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &unix.Rlimit{Cur: uint64(top) + n, Max: old.Max}); err != nil {
		t.Skip("cannot limit files here:", err)
	}
	restored := false
	restore = func() {
		if !restored {
			restored = true
			if err := unix.Setrlimit(unix.RLIMIT_NOFILE, &old); err != nil {
				t.Error(err)
			}
		}
	}
	t.Cleanup(restore)
	return restore
}

// A stale event for a connection that was closed in the same iteration must be ignored. It must not be attributed to a
// listener, or to the connection that reuses the index.
func TestStaleEventIsIgnored(t *testing.T) {
	h := &harness{t: t, sessions: map[string]*echoSession{}}
	d := drivers["epoll"](t, h).(*Epoll)
	defer d.Close()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		t.Fatal(err)
	}
	h.addr = l.Addr().String()
	if err := d.Serve(l, h.Open); err != nil {
		t.Fatal(err)
	}
	c := h.dial()
	e := c.session()
	conn := e.c.drv.(*epollConn)
	done := make(chan struct{})
	e.c.PostLoop(func() {
		stale := &unix.EpollEvent{Events: unix.EPOLLHUP | unix.EPOLLIN, Fd: conn.index, Pad: conn.generation + 1}
		conn.loop.handleEvent(stale)
		conn.loop.remove(conn)
		conn.loop.handleEvent(stale)
		conn.loop.add(conn)
		close(done)
	})
	<-done
	c.send("estill here\n")
	c.expect("still here")
}

// Unsent replies are still delivered after the client has closed its sending side.
func TestEndOfInputDoesNotCutReplies(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		c.SetReadBuffer(smallWindow)
		e := c.session()
		const small = 16 << 10
		if err := unix.SetsockoptInt(e.c.FD(), unix.SOL_SOCKET, unix.SO_SNDBUF, small); err != nil {
			t.Fatal(err)
		}
		const size = SoftOutputLimit / 2 // small enough that input is still read
		c.send("b%d\n", size)
		h.await("unsent output", func() bool { return e.c.Unsent() > 0 })
		c.CloseWrite()
		for range 3 {
			c.blockLoop()() // run iterations in which EOF is seen
		}
		c.expectEnd(size)
	})
}
