package peer

import (
	"encoding/binary"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data"
)

// largeFrame reads a large frame into a data.Extent, so that a shard can adopt a large argument without copying it.
type largeFrame struct {
	eventloop.LargeRead
	extent *data.Extent // holds the frame that is being handled
}

// start begins a large read if the incomplete frame in rest is large enough. It returns the number of bytes consumed.
func (l *largeFrame) start(c *eventloop.Conn, rest []byte, limit int) (consumed int) {
	if len(rest) < lengthBytes {
		return 0
	}
	size := int(binary.LittleEndian.Uint32(rest))
	if size > limit || size < data.MinExtentSize {
		return 0
	}
	l.Begin(c, rest, lengthBytes+size, nil)
	return len(rest)
}

// deliver calls f with the large frame if it has arrived completely.
func (l *largeFrame) deliver(c *eventloop.Conn, f func(*frame) error) error {
	if !l.TryFinish(c) {
		return nil
	}
	e, buf := l.Take()
	l.extent = e
	defer l.release()
	parsed, _, err := parseFrame(buf, MaxFrame)
	if err != nil {
		return err
	}
	return f(&parsed)
}

func (l *largeFrame) release() {
	l.extent.Withdraw()
	l.extent = nil
}

// offer lets a shard adopt an argument that makes up most of the frame. Smaller arguments are copied, because a value
// keeps its whole extent alive while only its own length counts toward maxmemory.
func (l *largeFrame) offer(args [][]byte) {
	if l.extent == nil {
		return
	}
	for _, arg := range args {
		if len(arg) >= len(l.extent.Bytes())/4*3 {
			l.extent.Offer(arg[:len(arg):len(arg)])
		}
	}
}
