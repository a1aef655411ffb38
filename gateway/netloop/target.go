package netloop

import "sync/atomic"

// briefRead is how much is read first from a client whose last input went into a ReadTarget. The
// next input is likely to go into one too, and what was read before has to be copied there.
const briefRead = 4 << 10

// ReadTarget is memory that input is read into directly, without the loop's read buffer.
type ReadTarget struct {
	Room []byte
	Have int // bytes of Room that are filled
	// Total, if not nil, counts the bytes in all targets that share it. Their owner subtracts
	// those that it has taken.
	Total *atomic.Int64
	shown *atomic.Int64 // Have, for Conn.Arrived
}

// Put copies input that was read elsewhere into the target, as far as it fits, and returns how much.
func (l *ReadTarget) Put(b []byte) int {
	n := copy(l.Room[l.Have:], b)
	l.arrived(n)
	return n
}

func (l *ReadTarget) arrived(n int) (full bool) {
	if l.Have += n; l.shown != nil {
		l.shown.Store(int64(l.Have))
	}
	if l.Total != nil {
		l.Total.Add(int64(n))
	}
	return l.Have == len(l.Room)
}

// inlet is what a connection has of read targets.
type inlet struct {
	target  *ReadTarget
	brief   bool // see briefRead
	arrived atomic.Int64
}

// Arrived returns how many bytes the last read target has got. It may be called from any goroutine.
func (in *inlet) Arrived() int64 { return in.arrived.Load() }

// ReadInto makes the connection read its next input into l. Data is called again when l is full,
// even without other input. The session must have consumed all of its input.
func (c *Conn) ReadInto(l *ReadTarget) {
	c.target, c.brief, l.shown = l, true, &c.arrived
	c.arrived.Store(int64(l.Have))
}

// fillTarget copies input into the connection's read target, if there is one, and returns the rest.
// full tells that there is none any more, so that the session must be called.
func (c *Conn) fillTarget(fresh []byte) (rest []byte, full bool) {
	l := c.target
	if l == nil {
		return fresh, true
	}
	n := l.Put(fresh)
	if l.Have < len(l.Room) {
		return nil, false
	}
	c.target = nil
	return fresh[n:], true
}
