package eventloop

import "golang.org/x/sys/unix"

const (
	// maxTogether is how many connections are read before the first of them is served.
	maxReadBatch = 16
	// leastRead is how much room in the loop's buffer each of them has, at least.
	minReadSpace = ReadBufferSize / 2
	// leastWrite is how much room in the shared write buffer each of them has, at least.
	minWriteSpace = writeBufferSize / 2
)

// arrivals are connections that the loop reads before it serves the first of them, so that the
// handler can prefetch what all of their commands need. Their inputs stand one behind the other
// in the loop's read buffer, and nothing else is read into it until all are served. Their replies
// stand in the shared write buffer in the same way and are sent after the last is served: a
// client process with many connections is woken by the first reply and finds the others there.
// (Three nodes, 50 slot-aware clients, pipeline 1, alternating runs with and without: 0.95 x CPU
// a SET, 0.97 x a GET.)
type readBatch struct {
	conns  []*epollConn
	inputs []Input
}

// arrived reads and serves the first connections among the events, if they have nothing but
// input to be read, and returns how many it has served.
func (l *loop) serveBatch(events []unix.EpollEvent) int {
	if len(events) < 2 {
		return 0
	}
	a := &l.batch
	for rest := l.readBuf; len(rest) >= minReadSpace && len(a.conns) < min(len(events), maxReadBatch); {
		ev := &events[len(a.conns)]
		c := l.conn(ev)
		if c == nil || !c.canBatchRead(ev.Events) {
			break
		}
		n, errno := c.read(rest)
		if errno != 0 || n == 0 {
			break // event meets it again and handles it
		}
		c.readable = n == len(rest) || c.hangup
		c.batchInput, rest = rest[:n:n], rest[n:]
		a.conns = append(a.conns, c)
		if len(c.in) == 0 {
			a.inputs = append(a.inputs, Input{c.session, c.batchInput})
		}
	}
	if len(a.inputs) > 1 {
		l.driver.handler.Prefetch(l.worker, a.inputs)
	}
	served := len(a.conns)
	l.serveConns(a.conns)
	clear(a.conns)
	clear(a.inputs)
	a.conns, a.inputs = a.conns[:0], a.inputs[:0]
	return served
}

// serve serves connections whose input was read, and then sends their replies.
func (l *loop) serveConns(conns []*epollConn) {
	if cap(l.writeBuf) < minWriteSpace { // it had grown too large to be kept
		l.writeBuf = make([]byte, 0, writeBufferSize)
	}
	full, unsent := l.writeBuf, 0
	for i, c := range conns {
		if !c.closed && c.processInput() {
			c.reserveOutput()
		}
		if cap(l.writeBuf) < minWriteSpace || i == len(conns)-1 {
			for _, c := range conns[unsent : i+1] {
				if !c.closed {
					c.flushAndRequeue()
				}
			}
			if unsent = i + 1; cap(full) > cap(l.writeBuf) {
				l.writeBuf = full[:0]
			}
			full = l.writeBuf
		}
	}
}

// stack leaves the room behind a connection's output in the shared write buffer to the next one.
func (c *epollConn) reserveOutput() {
	switch n := len(c.W.Buf); {
	case c.ownsBuf || cap(c.W.Buf) > maxRetainedWriteBuf:
	case n == 0:
		c.returnBuffer()
	default:
		c.W.Buf, c.loop.writeBuf = c.W.Buf[:n:n], c.W.Buf[n:n]
	}
}

// readsAhead tells whether the events ask for nothing but to read from the socket. Two polls of
// one turn may report the same connection: it is read once.
func (c *epollConn) canBatchRead(events uint32) bool {
	return events&unix.EPOLLIN != 0 && events&^(unix.EPOLLIN|unix.EPOLLOUT) == 0 &&
		len(c.batchInput) == 0 && !c.ownsBuf && !c.hangup && !c.unprocessed && !c.shortRead && c.target == nil && !c.inputBlocked(0)
}
