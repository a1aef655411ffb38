package eventloop

import "sync/atomic"

// shortReadSize limits the next read from a client whose last input went into a ReadTarget. The next input will
// probably go into a ReadTarget too, and anything read before the target is set has to be copied.
const shortReadSize = 4 << 10

// ReadTarget is a buffer that receives input directly from the socket, bypassing the loop's read buffer.
type ReadTarget struct {
	Buf    []byte
	Filled int // number of bytes of Buf that have been filled
	// Total, if not nil, counts the bytes received by all targets that share it. A target's owner subtracts its bytes
	// when it is done with them.
	Total     *atomic.Int64
	published *atomic.Int64 // mirrors Filled for Conn.TargetFilled
}

// Put copies as much of b as fits into the target, and returns the number of bytes copied.
func (t *ReadTarget) Put(b []byte) int {
	n := copy(t.Buf[t.Filled:], b)
	t.advance(n)
	return n
}

func (t *ReadTarget) advance(n int) (full bool) {
	t.Filled += n
	if t.published != nil {
		t.published.Store(int64(t.Filled))
	}
	if t.Total != nil {
		t.Total.Add(int64(n))
	}
	return t.Filled == len(t.Buf)
}

// connInput holds a connection's ReadTarget state.
type connInput struct {
	target       *ReadTarget
	shortRead    bool // see shortReadSize
	targetFilled atomic.Int64
}

// TargetFilled returns the number of bytes that the most recent ReadTarget has received. It may be called from any
// goroutine.
func (in *connInput) TargetFilled() int64 { return in.targetFilled.Load() }

// ReadInto directs the connection's next input into target. Session.Data is called again when target is full, even if
// there is no further input. The session must have consumed all of its input.
func (c *Conn) ReadInto(target *ReadTarget) {
	c.target, c.shortRead, target.published = target, true, &c.targetFilled
	c.targetFilled.Store(int64(target.Filled))
}

// fillTarget copies fresh into the connection's ReadTarget, if it has one, and returns the remainder. ready is false if
// the target needs more input before the session can be called.
func (c *Conn) fillTarget(fresh []byte) (rest []byte, ready bool) {
	target := c.target
	if target == nil {
		return fresh, true
	}
	n := target.Put(fresh)
	if target.Filled < len(target.Buf) {
		return nil, false
	}
	c.target = nil
	return fresh[n:], true
}
