package peer

import (
	"encoding/binary"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data"
)

// largeFrame reads a large frame into an extent, so that shards can take over its large words.
type largeFrame struct {
	eventloop.LargeRead
	extent *data.Extent // of the frame that is being handled
}

// lift starts to read a large frame, if rest, the unfinished frame that the input ends with, is one.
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

// take gives f the large frame, if it has arrived completely.
func (l *largeFrame) deliver(c *eventloop.Conn, f func(*frame) error) error {
	if !l.Complete(c) {
		return nil
	}
	e, all := l.Take()
	l.extent = e
	defer l.release()
	whole, _, err := parseFrame(all, MaxFrame)
	if err != nil {
		return err
	}
	return f(&whole)
}

func (l *largeFrame) release() {
	l.extent.Withdraw()
	l.extent = nil
}

// offer lets a shard take over a word that makes up most of the frame. Smaller words are copied, because a value keeps
// its whole extent alive while only its own length counts toward maxmemory.
func (l *largeFrame) offer(args [][]byte) {
	if l.extent == nil {
		return
	}
	for _, w := range args {
		if len(w) >= len(l.extent.Bytes())/4*3 {
			l.extent.Offer(w[:len(w):len(w)])
		}
	}
}
