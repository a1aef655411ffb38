package eventloop

import "sync/atomic"

// briefRead is how much is read first from a client whose last input went into a ReadTarget. The
// next input is likely to go into one too, and what was read before has to be copied there.
const shortReadSize = 4 << 10

// ReadTarget is memory that input is read into directly, without the loop's read buffer.
type ReadTarget struct {
	Buf    []byte
	Filled int // bytes of Room that are filled
	// Total, if not nil, counts the bytes in all targets that share it. Their owner subtracts
	// those that it has taken.
	Total     *atomic.Int64
	published *atomic.Int64 // Have, for Conn.Arrived
}

// Put copies input that was read elsewhere into the target, as far as it fits, and returns how much.
func (t *ReadTarget) Put(b []byte) int {
	n := copy(t.Buf[t.Filled:], b)
	t.advance(n)
	return n
}

func (t *ReadTarget) advance(n int) (full bool) {
	if t.Filled += n; t.published != nil {
		t.published.Store(int64(t.Filled))
	}
	if t.Total != nil {
		t.Total.Add(int64(n))
	}
	return t.Filled == len(t.Buf)
}

// inlet is what a connection has of read targets.
type connInput struct {
	target       *ReadTarget
	shortRead    bool // see briefRead
	targetFilled atomic.Int64
}

// Arrived returns how many bytes the last read target has got. It may be called from any goroutine.
func (in *connInput) TargetFilled() int64 { return in.targetFilled.Load() }

// ReadInto makes the connection read its next input into l. Data is called again when l is full,
// even without other input. The session must have consumed all of its input.
func (c *Conn) ReadInto(l *ReadTarget) {
	c.target, c.shortRead, l.published = l, true, &c.targetFilled
	c.targetFilled.Store(int64(l.Filled))
}

// fillTarget copies input into the connection's read target, if there is one, and returns the rest.
// full tells that there is none any more, so that the session must be called.
func (c *Conn) fillTarget(fresh []byte) (rest []byte, full bool) {
	l := c.target
	if l == nil {
		return fresh, true
	}
	n := l.Put(fresh)
	if l.Filled < len(l.Buf) {
		return nil, false
	}
	c.target = nil
	return fresh[n:], true
}
