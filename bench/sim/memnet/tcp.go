package memnet

import (
	"syscall"
	"time"
)

// The retransmission timeout doubles from minRetransmitTimeout up to maxRetransmitTimeout, and a connection fails after
// maxRetransmissions. The values are Linux's defaults.
const (
	minRetransmitTimeout = 200 * time.Millisecond
	maxRetransmitTimeout = 2 * time.Minute
	maxRetransmissions   = 15
)

// pausePollInterval is how often a segment that was written during a pause checks whether the pause has ended.
const pausePollInterval = 10 * time.Millisecond

// keepAlive configures the probes of an idle connection.
type keepAlive struct {
	interval time.Duration
	probes   int // the connection fails after this many unanswered probes
}

var (
	defaultKeepAlive = keepAlive{15 * time.Second, 9} // what package net configures
	fastKeepAlive    = keepAlive{time.Second, 4}      // what eventloop.EnableProbes configures
)

// segment is the data of one write.
type segment struct {
	data    []byte // nil for the end of the stream
	arrival time.Time
	paused  bool // it was written during a pause
}

// sender is the sending side of a connection. Its segments arrive in order.
type sender struct {
	queue           []segment
	queuedBytes     int
	deliverTimer    *time.Timer // set while a call to deliver is scheduled
	retransmitTimer *time.Timer // set while something that was sent has not been acknowledged
	retransmissions int
	keepAliveTimer  *time.Timer
}

func (c *conn) send(data []byte) {
	transit := c.net.transitTime(c.host(), c.peer.host()) + transferTime(c.host(), c.peer.host(), len(data))
	c.queue = append(c.queue, segment{data, time.Now().Add(transit), c.process.paused})
	c.queuedBytes += len(data)
	if len(c.queue) == 1 {
		c.deliverAfter(transit)
	}
}

func (c *conn) deliverAfter(d time.Duration) {
	if c.deliverTimer == nil {
		c.deliverTimer = c.net.after(d, func() {
			c.deliverTimer = nil
			c.deliver()
		})
	}
}

// deliver passes the segments that have arrived to the peer. If the link drops one, the rest wait for a retransmission.
func (c *conn) deliver() {
	for len(c.queue) > 0 {
		s := c.queue[0]
		if wait := time.Until(s.arrival); wait > 0 {
			c.deliverAfter(wait)
			return
		}
		if s.paused && c.process.paused {
			c.deliverAfter(pausePollInterval)
			return
		}
		if !c.roundTripPasses() {
			c.awaitAcknowledgement()
		}
		if c.host().off || c.isBlocked() || !c.net.passes(c.host(), c.peer.host()) {
			return
		}
		c.queue, c.queuedBytes = c.queue[1:], c.queuedBytes-len(s.data)
		c.peer.receive(s.data)
	}
}

func (c *conn) receive(data []byte) {
	switch {
	case data == nil:
		c.eof = c.err == nil
	case c.closed || c.err != nil:
		c.fail(errReset)
		c.sendReset()
	default:
		c.received.Write(data)
	}
	c.wake()
}

func (c *conn) roundTripPasses() bool {
	return c.net.passes(c.host(), c.peer.host()) && c.net.passes(c.peer.host(), c.host()) && !c.isBlocked()
}

// isBlocked reports whether Net.BlockPort applies to the connection.
func (c *conn) isBlocked() bool {
	return c.net.link(c.host(), c.peer.host()).blocked == c.peer.local.Port() ||
		c.net.link(c.peer.host(), c.host()).blocked == c.local.Port()
}

// awaitAcknowledgement schedules a retransmission, unless one is already scheduled.
func (c *conn) awaitAcknowledgement() {
	if c.retransmitTimer == nil {
		timeout := min(minRetransmitTimeout<<c.retransmissions, maxRetransmitTimeout)
		c.retransmitTimer = c.net.after(timeout, c.retransmit)
	}
}

func (c *conn) retransmit() {
	c.retransmitTimer = nil
	switch {
	case c.err != nil:
		return
	case c.roundTripPasses():
		c.retransmissions = 0
		c.resetIfForgotten()
	case c.retransmissions == maxRetransmissions:
		c.fail(syscall.ETIMEDOUT)
	default:
		c.retransmissions++
		c.awaitAcknowledgement()
	}
	c.deliver()
}

// startKeepAlive probes the peer periodically, except while retransmissions do so.
func (c *conn) startKeepAlive(k keepAlive) {
	unanswered := 0
	c.keepAliveTimer = c.net.after(k.interval, func() {
		switch {
		case c.closed || c.err != nil:
			return
		case c.retransmitTimer != nil:
		case c.roundTripPasses():
			unanswered = 0
			c.resetIfForgotten()
		case unanswered == k.probes:
			c.fail(syscall.ETIMEDOUT)
		default:
			unanswered++
		}
		c.keepAliveTimer.Reset(k.interval)
	})
}

// resetIfForgotten makes the peer answer a probe with a reset if its host no longer knows the connection.
func (c *conn) resetIfForgotten() {
	if c.peer.err != nil {
		c.peer.sendReset()
	}
}

func (c *conn) sendReset() {
	if !c.host().off && !c.isBlocked() {
		c.net.sendPacket(c.host(), c.peer.host(), func() { c.peer.fail(errReset) })
	}
}

// fail makes the host forget the connection and discard its undelivered data. Data that has been received stays
// readable.
func (c *conn) fail(err error) {
	if c.err == nil {
		c.err, c.queue, c.queuedBytes = err, nil, 0
		c.wake()
	}
}
