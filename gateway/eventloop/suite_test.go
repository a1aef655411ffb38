package eventloop

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/troupedb/troupe/bench/slowtest"
)

func TestPipelines(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		for _, depth := range []int{1, 16, 1000, 50000} {
			c := h.dial()
			go func() {
				var b bytes.Buffer
				for i := range depth {
					fmt.Fprintf(&b, "e%d\n", i)
				}
				c.Write(b.Bytes())
			}()
			for i := range depth {
				c.expect(fmt.Sprint(i))
			}
		}
	})
}

// A client that has seen the end of a connection expects its subscriptions and its entry in CLIENT LIST to be gone.
func TestSessionEndsBeforeItsSocketCloses(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		e := c.session()
		h.ending.Lock()
		defer h.ending.Unlock()
		c.send("q\n")
		c.expect("bye")
		h.await("the session to begin closing", e.ended.Load)
		c.SetReadDeadline(time.Now().Add(20 * time.Millisecond))
		if _, err := c.in.ReadByte(); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("a read returned %v while the session was still closing", err)
		}
	})
}

func TestOneBytePerRead(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		for _, b := range []byte("ehello\nb3\ne\ns\neworld\n") {
			c.send("%c", b)
		}
		c.expect("hello", "xxx", "s", "world")
	})
}

// When a pipeline's replies exceed SoftOutputLimit, the rest of the pipeline is already buffered and no further socket
// event arrives. The session must still resume once the output has been sent.
func TestSessionResumesAfterOutputIsSent(t *testing.T) {
	slowtest.Skip(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		const n, size = 5000, 5000
		c.send("%s", strings.Repeat(fmt.Sprintf("b%d\n", size), n)+"q\n")
		c.expectEnd(n*size + len("bye\n"))
		if limit := SoftOutputLimit + 2*size; h.maxOutput() > limit {
			t.Errorf("buffered %d bytes of output, want at most %d", h.maxOutput(), limit)
		}
	})
}

// If a client never reads, its commands stop running once the socket buffers are full and the output reaches
// SoftOutputLimit.
func TestUnreadRepliesStopTheSession(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		c.SetReadBuffer(smallWindow)
		const n, size = 200, 1 << 20
		c.send("%s", strings.Repeat(fmt.Sprintf("b%d\n", size), n)+"q\n")
		e := c.session()
		h.await("output to back up", func() bool { return e.c.Unsent() > 0 })
		// Wait for something that must not happen; a longer wait would only make the test stricter.
		time.Sleep(50 * time.Millisecond)
		if done := h.commandCount(); done > n/4 {
			t.Errorf("%d of %d replies were produced for a client that does not read", done, n)
		}
		c.expectEnd(n*size + len("bye\n"))
		if limit := SoftOutputLimit + size; h.maxOutput() > limit {
			t.Errorf("buffered %d bytes of output, want at most %d", h.maxOutput(), limit)
		}
	})
}

// If every command of a long pipeline pauses the connection, the driver reads only a little ahead and leaves the rest
// in the socket.
func TestPausingCommandsDoNotReadAhead(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		const n = 10000
		sent := make(chan struct{})
		go func() {
			defer close(sent)
			io.WriteString(c, strings.Repeat("s"+strings.Repeat(" ", 200)+"\n", n))
		}()
		peak := 0
		e := c.session()
		for i := range n {
			c.expect("s")
			if i%100 == 0 {
				unread := make(chan int, 1)
				e.c.Post(func() { unread <- e.c.Unread() })
				peak = max(peak, <-unread)
			}
		}
		<-sent
		if peak > 3*ReadBufferSize {
			t.Errorf("%d bytes were read ahead", peak)
		}
	})
}

func TestPausedClientThatHangsUp(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		c.send("P\n")
		e := c.session()
		h.await("the session to pause", func() bool { return h.commandCount() == 1 })
		c.send("%s", strings.Repeat("emore\n", 1000)) // unread input must not hide the hangup
		c.CloseWrite()
		h.await("the session to close", e.ended.Load)
	})
}

// A hangup that arrives together with the pausing command still closes the connection.
func TestHangupWithPausingCommand(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		e := c.session()
		release := c.blockLoop()
		c.send("P\nemore\n")
		c.Close()
		release()
		h.await("the session to close", e.ended.Load)
	})
}

func TestPausedClientStaysOpenWithoutCloseOnHangup(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		c.send("p\nelast\n")
		e := c.session()
		h.await("the session to pause", func() bool { return h.commandCount() == 1 })
		c.CloseWrite()
		for range 3 {
			c.blockLoop()() // run iterations in which the hangup could be noticed
		}
		e.c.Post(func() {
			e.c.W.Raw([]byte("first\n"))
			e.c.Resume()
		})
		c.expect("first", "last")
		c.expectEnd(0)
	})
}

func TestHalfClose(t *testing.T) {
	const size = 12 << 20 // more than the socket buffers hold
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		c.SetReadBuffer(smallWindow)
		c.send("b%d\n", size)
		c.CloseWrite()
		c.expectEnd(size)

		c = h.dial()
		release := c.blockLoop()
		c.send("eone\n")
		c.CloseWrite()
		release()
		c.expect("one")
		c.expectEnd(0)
	})
}

// With FinishInput, the session receives all input of a client that has gone, whether the driver had already read it or
// not, and however much output it provokes.
func TestInputOfResetConnection(t *testing.T) {
	const rounds = 3
	eachDriver(t, func(t *testing.T, h *harness) {
		for _, linger := range []int{0, -1} { // Without a reset from the client, the first reply provokes one.
			before, c := h.commandCount(), h.dial()
			c.send("f\np\neread\n")
			c.expect("f")
			e := c.session()
			c.send("%s", strings.Repeat(fmt.Sprintf("s\nb%d\n", 2*SoftOutputLimit), rounds)+"eincomplete")
			c.SetLinger(linger)
			c.Close()
			e.c.Post(e.c.Resume)
			h.await("the session to close", e.ended.Load)
			if got, want := h.commandCount()-before, 3+2*rounds; got != want {
				t.Errorf("with linger %d, %d commands were executed, want %d", linger, got, want)
			}
		}
	})
}

// A reset closes a paused connection at once, unless it must finish its input and the session does not object.
func TestResetClosesPausedConnection(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		for _, input := range []string{"ef\np\nemore\n", "f\nP\nemore\n"} {
			before, c := h.commandCount(), h.dial()
			c.send("%s", input)
			c.expect("f")
			e := c.session()
			c.SetLinger(0)
			c.Close()
			h.await("the session to close", e.ended.Load)
			if got := h.commandCount() - before; got != 2 {
				t.Errorf("%q: %d commands were executed, want 2", input, got)
			}
		}
	})
}

func TestKilledClients(t *testing.T) {
	slowtest.Skip(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		for i := range 50 {
			c := h.dial()
			c.send("%s", []string{"e1\n", "b4000000\n", "p\n", "P\n", "s\n", "ehalf"}[i%6])
			if i%2 == 0 {
				c.SetLinger(0) // close with a reset
			}
			if i%3 == 0 {
				c.session()
			}
			c.Close()
		}
		h.await("all sessions to close, resuming the paused ones", func() bool {
			h.mu.Lock()
			defer h.mu.Unlock()
			for _, e := range h.sessions {
				e.c.Post(e.c.Resume)
			}
			return len(h.sessions) == 0
		})
		c := h.dial()
		c.send("estill here\n")
		c.expect("still here")
	})
}

func TestConnectionChurn(t *testing.T) {
	slowtest.Skip(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		const rounds, burst = 4, 250
		for range rounds {
			var wg sync.WaitGroup
			for i := range burst {
				wg.Go(func() {
					c := h.dial()
					defer c.Close()
					c.send("e%d\nq\n", i)
					if _, err := io.ReadAll(c.in); err != nil {
						t.Error(err)
					}
				})
			}
			wg.Wait()
		}
		h.await("all sessions to close", func() bool { return h.closedCount() == rounds*burst })
	})
}

func TestRefusedConnection(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		h.mu.Lock()
		h.refuse = true
		h.mu.Unlock()
		c := h.dial()
		c.expect("no")
		c.expectEnd(0)
	})
}

func TestPostsFromManyGoroutines(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		const conns, posters, posts = 4, 8, 2000
		var sessions []*echoSession
		for range conns {
			sessions = append(sessions, h.dial().session())
		}
		var ran atomic.Int64
		var wg sync.WaitGroup
		for range posters {
			wg.Go(func() {
				var next [conns]int // each entry is accessed by only one loop
				for i := range posts * conns {
					connIndex := i % conns
					e := sessions[connIndex]
					e.c.Post(func() {
						defer e.enter()()
						if next[connIndex] != i/conns {
							t.Errorf("function %d from one goroutine ran at position %d", i/conns, next[connIndex])
						}
						next[connIndex]++
						ran.Add(1)
					})
				}
			})
		}
		wg.Wait()
		h.await("all functions to run", func() bool { return ran.Load() == conns*posters*posts })
	})
}

// closedSession returns the session of a closed connection.
func closedSession(h *harness) *echoSession {
	c := h.dial()
	e := c.session()
	c.send("k\n")
	c.expectEnd(0)
	h.await("the session to close", e.ended.Load)
	return e
}

func TestPostToAClosedConnection(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		e := closedSession(h)
		for range 1000 {
			e.c.Post(func() { t.Error("a posted function ran after the connection closed") })
		}
		h.dial().blockLoop()()
	})
}

// Functions posted to the loop of a closed connection still run, in order. The client's sagas depend on that.
func TestPostToTheLoopOfAClosedConnection(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		e := closedSession(h)
		var ran atomic.Int64
		for round := range int64(20) {
			for i := range int64(10) {
				e.c.PostLoop(func() {
					if got, want := ran.Add(1), 10*round+i+1; got != want {
						t.Errorf("function %d ran at position %d", want, got)
					}
				})
			}
			h.await("all functions to run", func() bool { return ran.Load() == 10*(round+1) })
		}
	})
}

func TestPostedOutputIsSent(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		e := c.session()
		for i := range 100 {
			e.c.Post(func() { e.c.W.Raw([]byte("posted\n")) })
			e.c.PostLoop(func() {
				e.c.BorrowBuffer()
				e.c.W.Raw([]byte("in the loop\n"))
				e.c.Flush()
			})
			c.send("e%d\n", i)
			got := map[string]bool{}
			for range 3 {
				line, err := c.in.ReadString('\n')
				if err != nil {
					t.Fatal(err)
				}
				got[strings.TrimSpace(line)] = true
			}
			if !got["posted"] || !got["in the loop"] || !got[fmt.Sprint(i)] {
				t.Fatalf("got %v", got)
			}
		}
	})
}

// Output posted before a client sends a command is delivered before that command's reply.
func TestPostedOutputComesBeforeLaterCommands(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		e := c.session()
		for range 200 {
			release := c.blockLoop()
			e.c.Post(func() { e.c.W.Raw([]byte("posted\n")) })
			c.send("eanswer\n")
			release()
			c.expect("posted", "answer")
		}
	})
}

func TestUnsentIsReported(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		c.SetReadBuffer(smallWindow)
		const size = 30 << 20
		c.send("b%d\n", size)
		e := c.session()
		h.await("output to back up", func() bool { return e.c.Unsent() > size/2 })
		io.CopyN(io.Discard, c.in, size)
		h.await("all output to be sent", func() bool { return e.c.Unsent() == 0 })
	})
}

func TestCloseWhileClientsSendAndOutputIsPending(t *testing.T) {
	slowtest.BeforeMerge(t)
	eachDriver(t, func(t *testing.T, h *harness) {
		var wg sync.WaitGroup
		for i := range 20 {
			c := h.dial()
			c.session()
			if i%4 == 0 {
				c.send("b8000000\n") // never read
				continue
			}
			wg.Go(func() {
				for {
					if _, err := io.WriteString(c, "e1\ns\nb100\n"); err != nil {
						return
					}
				}
			})
			wg.Go(func() { io.Copy(io.Discard, c) })
		}
		h.await("some commands to run", func() bool { return h.commandCount() > 200 })
		h.driver.Close()
		wg.Wait()
		if l, err := net.Listen("tcp", h.addr); err != nil {
			t.Errorf("the port is still in use: %v", err)
		} else {
			l.Close()
		}
	})
}

func TestCloseFlushesPostedOutput(t *testing.T) {
	eachDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		e := c.session()
		release := c.blockLoop()
		e.c.Post(func() { e.c.W.Raw([]byte("last words\n")) })
		closed := make(chan struct{})
		go func() {
			h.driver.Close()
			close(closed)
		}()
		release()
		c.expect("last words")
		c.expectEnd(0)
		<-closed
		e.c.Post(func() { t.Error("a posted function ran after the driver closed") })
	})
}
