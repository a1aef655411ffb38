package eventloop

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/troupedb/troupe/bench/slowtest"
)

// eachEpollDriver runs a test against every driver whose loops serve several connections.
func eachEpollDriver(t *testing.T, f func(t *testing.T, h *harness)) {
	eachDriver(t, func(t *testing.T, h *harness) {
		if _, portable := h.driver.(*Portable); !portable {
			f(t, h)
		}
	})
}

// sameLoop dials until n clients share a loop.
func (h *harness) sameLoop(n int) []*client {
	byWorker := map[any][]*client{}
	for {
		c := h.dial()
		w := c.session().c.Worker()
		if byWorker[w] = append(byWorker[w], c); len(byWorker[w]) == n {
			return byWorker[w]
		}
	}
}

// sharedBuffer returns the capacity of the write buffer of the client's loop.
func (c *client) sharedBuffer() int {
	size := make(chan int)
	e := c.session().c.drv.(*epollConn)
	e.PostLoop(func() { size <- cap(e.loop.writeBuf) })
	return <-size
}

// watchSharedBuffer records the size of the shared write buffer. check fails the test if the size has changed.
func (c *client) watchSharedBuffer() (check func()) {
	before := c.sharedBuffer()
	return func() {
		c.h.t.Helper()
		if after := c.sharedBuffer(); after != before {
			c.h.t.Errorf("the shared write buffer has %d bytes, want %d", after, before)
		}
	}
}

// When many clients send input while their loop is busy, the input is passed to Prefetch before Data. Each client gets
// its own replies, whatever else is in the batch.
func TestReadBatch(t *testing.T) {
	slowtest.Skip(t)
	eachEpollDriver(t, func(t *testing.T, h *harness) {
		clients := h.sameLoop(3 * maxReadBatch)
		release := clients[0].blockLoop()
		for i, c := range clients {
			long := strings.Repeat("e\n", i%3*minReadSpace/2) // some inputs fill the read buffer
			c.send("e%d\nb%d\n%se%d again\n", i, i%5*writeBufferSize/4, long, i)
		}
		release()
		for i, c := range clients {
			c.expect(fmt.Sprint(i))
			filler := strings.Repeat("x", i%5*writeBufferSize/4)
			for range i % 3 * minReadSpace / 2 {
				c.expect(filler)
				filler = ""
			}
			c.expect(filler + fmt.Sprint(i, " again"))
		}
		if got := h.maxBatch.Load(); got < 2 || got > maxReadBatch {
			t.Errorf("the largest batch had %d clients, want 2 to %d", got, maxReadBatch)
		}
	})
}

// A session may pause or close another connection whose input has already been read in the same batch.
func TestReadBatchWithBlockedConn(t *testing.T) {
	eachEpollDriver(t, func(t *testing.T, h *harness) {
		c := h.sameLoop(4)
		check := c[0].watchSharedBuffer()
		release := c[0].blockLoop()
		c[0].send("o%s\nc%s\n", c[1].LocalAddr(), c[2].LocalAddr())
		c[1].send("eone\n")
		c[2].send("etwo\n")
		c[3].send("ethree\n")
		release()
		c[3].expect("three")
		c[2].TCPConn.CloseWrite()
		c[2].expectEnd(0)
		c[1].send("emore\n")
		c[3].send("o%s\nefour\n", c[1].LocalAddr())
		c[3].expect("four")
		c[1].expect("one", "more")
		check()
	})
}

// The buffer of a large reply is not retained.
func TestReadBatchReleasesLargeBuffer(t *testing.T) {
	eachEpollDriver(t, func(t *testing.T, h *harness) {
		c := h.sameLoop(2)
		check := c[0].watchSharedBuffer()
		release := c[0].blockLoop()
		for _, c := range c {
			c.send("b%d\ne\n", 2*maxRetainedWriteBuf)
		}
		release()
		for _, c := range c {
			c.expect(strings.Repeat("x", 2*maxRetainedWriteBuf))
		}
		check()
	})
}

// Two polls in one iteration may report the same connection, with more input the second time.
func TestReadBatchReadsConnOnce(t *testing.T) {
	eachEpollDriver(t, func(t *testing.T, h *harness) {
		c := h.dial()
		e := c.session().c.drv.(*epollConn)
		held, free := make(chan struct{}), make(chan struct{})
		e.PostLoop(func() {
			close(held)
			<-free
			duplicate := unix.EpollEvent{Events: unix.EPOLLIN, Fd: e.index, Pad: e.generation}
			e.batchInput = []byte("ehello\n") // the state after the first event was read
			if n := e.loop.serveBatch([]unix.EpollEvent{duplicate, duplicate}); n != 0 {
				t.Errorf("handled %d events for a connection that already has batched input", n)
			}
			e.handleEvents(duplicate.Events)
		})
		<-held
		c.send("eworld\n")
		close(free)
		c.expect("hello", "world")
	})
}
