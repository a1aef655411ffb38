package peer

import (
	"encoding/binary"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/wire"
)

// largeFrame reads a large frame into a data.Extent, so that a shard can adopt a large argument without copying it.
type largeFrame struct {
	eventloop.LargeRead
	extent   *data.Extent // holds the frame that is being handled
	response hugeResponse
}

// start begins a large read if the incomplete frame in rest is large enough. It returns the number of bytes consumed.
func (l *largeFrame) start(c *eventloop.Conn, n *Network, rest []byte, limit int) (consumed int) {
	if len(rest) < lengthBytes+maxHeader+wire.MaxSagaResponseHeader {
		return 0
	}
	size := int(binary.LittleEndian.Uint32(rest))
	if size > limit || size < data.MinExtentSize {
		return 0
	}
	if l.response.admit(n, rest[lengthBytes:], size) {
		l.Begin(c, rest, lengthBytes+size, nil)
	}
	return len(rest)
}

// resume continues a frame that start has begun, if there is one, and calls f once it has arrived completely. It
// returns the number of bytes of in that it has consumed.
func (l *largeFrame) resume(c *eventloop.Conn, in []byte, f func(*frame) error) (consumed int, err error) {
	switch {
	case l.Active():
		return 0, l.deliver(c, f)
	case l.response.refusal != nil:
		return l.response.skip(in, f)
	}
	return 0, nil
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
	l.response.end()
}

// close frees the frame of a connection that has closed.
func (l *largeFrame) close() {
	l.Release()
	l.response.end()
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

// hugeResponse limits the memory of the replies that a node is receiving. Their senders limit them too, but a sender
// may have more room than this node, and all participants of a saga's round send their replies at the same time.
type hugeResponse struct {
	total    *atomic.Int64 // Network.responseBytes, or nil if no saga response is being received
	size     int64
	unwanted int    // the bytes of a refused frame that have yet to arrive
	refusal  *frame // replaces that frame
}

// errReplyDropped replaces the reply to a forwarded command. Its code is not OOM, because clients take that to mean
// that nothing was done, and would repeat a write.
const errReplyDropped = "-UNKNOWN The command was executed, but this node has no memory for its reply " +
	"(proto-max-reply-len)\r\n"

// admit reports whether to receive a frame with a body of size bytes that begins with prefix. If not, skip handles it.
func (h *hugeResponse) admit(n *Network, prefix []byte, size int) bool {
	kind := frameKind(prefix[0])
	id, used := binary.Uvarint(prefix[1:])
	if size <= bulk.MaxPooled || used <= 0 {
		return true
	}
	// A reply that only passes through this node needs one copy fewer than ReplyRoom allows for.
	room := int64(n.Shards.ReplyRoom()) / 2 * 3
	var content []byte
	switch {
	case kind == kindReply && int64(size) > room:
		content = []byte(errReplyDropped)
	case kind == kindSagaResponse:
		h.total, h.size = &n.responseBytes, int64(size)
		if h.total.Add(h.size) > room {
			content = wire.RefuseSagaResponse(prefix[1+used:])
		}
	}
	if content == nil {
		return true
	}
	h.end()
	h.unwanted, h.refusal = size-len(prefix), &frame{kind, id, content}
	return false
}

// skip consumes the bytes at the start of in that belong to a refused frame. After the last of them, it passes the
// frame's replacement to handle.
func (h *hugeResponse) skip(in []byte, handle func(*frame) error) (consumed int, err error) {
	consumed = min(h.unwanted, len(in))
	h.unwanted -= consumed
	if h.unwanted == 0 {
		err = handle(h.refusal)
		h.refusal = nil
	}
	return consumed, err
}

func (h *hugeResponse) end() {
	if h.total != nil {
		h.total.Add(-h.size)
		h.total = nil
	}
}
