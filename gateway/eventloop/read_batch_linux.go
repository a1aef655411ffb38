package eventloop

import "golang.org/x/sys/unix"

const (
	// maxReadBatch is the maximum number of connections that are read before the first of them is served.
	maxReadBatch = 16
	// minReadSpace is the minimum free space in the loop's read buffer for each connection of a batch.
	minReadSpace = ReadBufferSize / 2
	// minWriteSpace is the minimum free space in the shared write buffer for each connection of a batch.
	minWriteSpace = writeBufferSize / 2
)

// readBatch is a set of connections that the loop reads before serving any of them, so that the handler can prefetch
// memory for all their commands at once.
//
// Their inputs are stored back to back in the loop's read buffer, which must not be reused until the whole batch has
// been served. Their replies are packed into the shared write buffer in the same way, and sent after the last
// connection is served. A client process with many connections therefore wakes once and finds all its replies. In an
// A/B test (three nodes, 50 slot-aware clients, no pipelining), batching cut CPU time by 5% per SET and 3% per GET.
type readBatch struct {
	conns  []*epollConn
	inputs []Input
}

// serveBatch reads and serves a batch of connections. The batch ends at the first event that requires more than a read.
// It returns the number of events handled.
func (l *loop) serveBatch(events []unix.EpollEvent) int {
	if len(events) < 2 {
		return 0
	}
	batch := &l.batch
	for rest := l.readBuf; len(rest) >= minReadSpace && len(batch.conns) < min(len(events), maxReadBatch); {
		ev := &events[len(batch.conns)]
		c := l.conn(ev)
		if c == nil || !c.canBatchRead(ev.Events) {
			break
		}
		n, errno := c.read(rest)
		if errno != 0 || n == 0 {
			break // handleEvent repeats the read and handles the result
		}
		c.readable = n == len(rest) || c.hangup
		c.batchInput, rest = rest[:n:n], rest[n:]
		batch.conns = append(batch.conns, c)
		batch.inputs = append(batch.inputs, Input{c.session, c.batchInput})
	}
	if len(batch.inputs) > 1 {
		l.driver.handler.Prefetch(l.worker, batch.inputs)
	}
	served := len(batch.conns)
	l.serveConns(batch.conns)
	clear(batch.conns)
	clear(batch.inputs)
	batch.conns, batch.inputs = batch.conns[:0], batch.inputs[:0]
	return served
}

// serveConns serves connections whose input has been read, and then sends their replies.
func (l *loop) serveConns(conns []*epollConn) {
	if cap(l.writeBuf) < minWriteSpace { // the previous buffer grew too large to be retained
		l.writeBuf = make([]byte, 0, writeBufferSize)
	}
	sharedBuf, unsent := l.writeBuf, 0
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
			if unsent = i + 1; cap(sharedBuf) > cap(l.writeBuf) {
				l.writeBuf = sharedBuf[:0]
			}
			sharedBuf = l.writeBuf
		}
	}
}

// reserveOutput leaves the connection's output in the shared write buffer and makes the space after it available to the
// next connection. A connection with long output keeps the whole buffer instead, which makes serveConns send that
// output at once. Otherwise the next connection would outgrow the remaining space and allocate, in every batch.
func (c *epollConn) reserveOutput() {
	switch n := len(c.W.Buf); {
	case c.ownsBuf || n >= minWriteSpace || cap(c.W.Buf) > maxRetainedWriteBuf:
	case n == 0:
		c.returnBuffer()
	default:
		c.W.Buf, c.loop.writeBuf = c.W.Buf[:n:n], c.W.Buf[n:n]
	}
}

// canBatchRead reports whether the events require nothing but a read into the loop's buffer. Two polls in one iteration
// may report the same connection, which must be read only once.
func (c *epollConn) canBatchRead(events uint32) bool {
	return events&unix.EPOLLIN != 0 && events&^(unix.EPOLLIN|unix.EPOLLOUT) == 0 &&
		len(c.batchInput) == 0 && !c.ownsBuf && !c.hangup && !c.unprocessed && !c.shortRead && c.target == nil &&
		c.in.len() == 0 && !c.inputBlocked(0)
}
