package eventloop

import "github.com/troupedb/troupe/shard/storage/changelog"

// heldConns tracks the connections of a loop whose output is waiting for a commit.
type heldConns struct {
	connList
	watching  bool   // the log will call wake when its commit position advances
	committed uint64 // the commit position when the watch was registered
	wake      func() // wakes the loop
}

// gateOutput holds back output that depends on uncommitted changes.
func (c *epollConn) gateOutput() {
	c.borrowBuffer()
	c.applyGate()
	if c.held != nil && !c.registered {
		c.registered = true
		c.loop.held.add(c)
	}
}

// releaseHeld runs at the end of an iteration. It passes the iteration's changes to the log's readers and sends the
// output that is now committed. It reports whether all held output has been released.
func (l *loop) releaseHeld() bool {
	log := l.driver.gate.Log
	if log == nil {
		return true
	}
	log.FlushDue()
	l.held.release(log)
	return len(l.held.conns) == 0
}

// release sends the held output that is now committed, and watches the log if any remains.
func (h *heldConns) release(log *changelog.Log) {
	if committed := log.Committed(); len(h.conns) > 0 && (!h.watching || committed != h.committed) {
		h.drain(func(c *epollConn) {
			c.registered = false
			if c.closed {
				return
			}
			// Force another iteration, because the closed session may have left work behind.
			c.flushAndRequeue()
			if c.closed {
				c.loop.Wake()
			}
		})
		if len(h.conns) > 0 && !h.watching {
			h.watching, h.committed = true, committed
			log.NotifyOnCommit(committed, h.wake)
		}
	}
}

// CloseHeldConns implements Runner.
func (l *loop) CloseHeldConns() {
	l.post(func() {
		l.held.drain(func(c *epollConn) {
			c.registered = false
			if !c.closed && c.held != nil {
				c.close()
			}
		})
	})
}
