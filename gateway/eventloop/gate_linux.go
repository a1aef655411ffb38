package eventloop

import "github.com/troupedb/troupe/shard/storage/changelog"

// held are the connections of a loop that have output which waits for the node's log.
type heldConns struct {
	connList
	watching  bool   // the log will wake the loop when more is safe
	committed uint64 // than this
	wake      func() // does so
}

// withhold keeps back what must not leave yet.
func (c *epollConn) gateOutput() {
	c.borrowBuffer()
	if c.applyGate(); c.held != nil && !c.registered {
		c.registered = true
		c.loop.held.add(c)
	}
}

// letGo is at the end of a turn: the log's readers get what it has changed, and what may leave
// by now is sent. It tells whether nobody is left who waits.
func (l *loop) releaseHeld() bool {
	log := l.driver.gate.Log
	if log == nil {
		return true
	}
	log.Flush()
	l.held.release(log)
	return len(l.held.conns) == 0
}

// release sends what may leave by now.
func (h *heldConns) release(log *changelog.Log) {
	if committed := log.Committed(); len(h.conns) > 0 && (!h.watching || committed != h.committed) {
		h.drain(func(c *epollConn) {
			if c.registered = false; c.closed {
				return
			}
			if c.flushAndRequeue(); c.closed { // its session may have left something for the next turn
				c.loop.post(func() {})
			}
		})
		if len(h.conns) > 0 && !h.watching {
			h.watching, h.committed = true, committed
			log.NotifyOnCommit(committed, h.wake)
		}
	}
}

// GiveUp implements Driver.
func (d *Epoll) CloseHeldConns() {
	for _, l := range d.loops {
		l.post(func() {
			l.held.drain(func(c *epollConn) {
				if c.registered = false; !c.closed && c.held != nil {
					c.close()
				}
			})
		})
	}
}
