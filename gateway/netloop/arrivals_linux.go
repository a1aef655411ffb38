package netloop

import "golang.org/x/sys/unix"

const (
	// maxTogether is how many connections are read before the first of them is served.
	maxTogether = 16
	// leastRead is how much room in the loop's buffer each of them has, at least.
	leastRead = ReadBuffer / 2
	// leastWrite is how much room in the shared write buffer each of them has, at least.
	leastWrite = writeBuffer / 2
)

// arrivals are connections that the loop reads before it serves the first of them, so that the
// handler can prefetch what all of their commands need. Their inputs stand one behind the other
// in the loop's read buffer, and nothing else is read into it until all are served. Their replies
// stand in the shared write buffer in the same way and are sent after the last is served: a
// client process with many connections is woken by the first reply and finds the others there.
// (Three nodes, 50 slot-aware clients, pipeline 1, alternating runs with and without: 0.95 x CPU
// a SET, 0.97 x a GET.)
type arrivals struct {
	conns []*epollConn
	shown []Arrival
}

// arrived reads and serves the first connections among the events, if they have nothing but
// input to be read, and returns how many it has served.
func (l *loop) arrived(events []unix.EpollEvent) int {
	if len(events) < 2 {
		return 0
	}
	a := &l.arrivals
	for rest := l.read; len(rest) >= leastRead && len(a.conns) < min(len(events), maxTogether); {
		ev := &events[len(a.conns)]
		c := l.conn(ev)
		if c == nil || !c.readsAhead(ev.Events) {
			break
		}
		n, errno := c.read(rest)
		if errno != 0 || n == 0 {
			break // event meets it again and handles it
		}
		c.readable = n == len(rest) || c.hangup
		c.fresh, rest = rest[:n:n], rest[n:]
		a.conns = append(a.conns, c)
		if len(c.in) == 0 {
			a.shown = append(a.shown, Arrival{c.session, c.fresh})
		}
	}
	if len(a.shown) > 1 {
		l.driver.handler.Arrived(l.worker, a.shown)
	}
	together := len(a.conns)
	l.serve(a.conns)
	clear(a.conns)
	clear(a.shown)
	a.conns, a.shown = a.conns[:0], a.shown[:0]
	return together
}

// serve serves connections whose input was read, and then sends their replies.
func (l *loop) serve(conns []*epollConn) {
	if cap(l.scratch) < leastWrite { // it had grown too large to be kept
		l.scratch = make([]byte, 0, writeBuffer)
	}
	whole, unsent := l.scratch, 0
	for i, c := range conns {
		if !c.closed && c.feed() {
			c.stack()
		}
		if cap(l.scratch) < leastWrite || i == len(conns)-1 {
			for _, c := range conns[unsent : i+1] {
				if !c.closed {
					c.settle()
				}
			}
			if unsent = i + 1; cap(whole) > cap(l.scratch) {
				l.scratch = whole[:0]
			}
			whole = l.scratch
		}
	}
}

// stack leaves the room behind a connection's output in the shared write buffer to the next one.
func (c *epollConn) stack() {
	switch n := len(c.W.Buf); {
	case c.own || cap(c.W.Buf) > keepScratch:
	case n == 0:
		c.returnBuffer()
	default:
		c.W.Buf, c.loop.scratch = c.W.Buf[:n:n], c.W.Buf[n:n]
	}
}

// readsAhead tells whether the events ask for nothing but to read from the socket. Two polls of
// one turn may report the same connection: it is read once.
func (c *epollConn) readsAhead(events uint32) bool {
	return events&unix.EPOLLIN != 0 && events&^(unix.EPOLLIN|unix.EPOLLOUT) == 0 &&
		len(c.fresh) == 0 && !c.own && !c.hangup && !c.unseen && !c.brief && c.target == nil && !c.stopped(0)
}
