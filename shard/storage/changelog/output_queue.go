package changelog

import "github.com/troupedb/troupe/shard/data/bulk"

// OutputQueue is a queue of output in which each part waits for the log to be committed up to some position. The zero
// value is an empty queue.
type OutputQueue struct {
	buf      []byte
	parts    []outputPart
	released int // bytes of buf that Release has already returned
}

// Limits sets how much may wait for the log before the node stops reading from connections.
type Limits struct {
	Output      int    // bytes of output queued for one connection
	TotalOutput int64  // bytes of output queued for all connections of the node
	Uncommitted uint64 // bytes of records that are not committed yet
}

// Exceeded reports whether the node should stop reading from a connection that has output in queue. total is the number
// of bytes queued for all connections of the node. The node keeps reading from connections without queued output,
// because they do not add to the backlog.
func (m Limits) Exceeded(queue *OutputQueue, total int64, l *Log) bool {
	committed := l.Committed() // loaded first, so that it cannot exceed l.Last()
	return queue.Len() >= m.Output || total >= m.TotalOutput || l.Last()-committed >= m.Uncommitted
}

// outputPart is a range of output that waits for one position.
type outputPart struct {
	end   int // offset in buf
	after uint64
}

// maxReusedQueueBytes is the largest buffer capacity with which a queue is worth reusing.
const maxReusedQueueBytes = 16 << 10

// Reset empties the queue and reports whether it is small enough to be worth reusing.
func (h *OutputQueue) Reset() bool {
	*h = OutputQueue{buf: h.buf[:0], parts: h.parts[:0]}
	return cap(h.buf) <= maxReusedQueueBytes
}

// maxParts limits the number of parts. Further output is merged into the last part.
const maxParts = 64

// Empty reports whether the queue has no parts. A part without bytes, which stands for a suppressed reply, still
// counts.
func (h *OutputQueue) Empty() bool { return len(h.parts) == 0 }

// Len returns the number of queued bytes.
func (h *OutputQueue) Len() int { return len(h.buf) - h.released }

// Add appends output that must not be sent until the log is committed up to position and all earlier output has been
// sent.
func (h *OutputQueue) Add(out []byte, after uint64) {
	if h.released > len(h.buf)/2 {
		h.buf = h.buf[:copy(h.buf, h.buf[h.released:])]
		for i := range h.parts {
			h.parts[i].end -= h.released
		}
		h.released = 0
	}
	h.buf = bulk.Append(h.buf, out)
	if n := len(h.parts); n > 0 && (n >= maxParts || after <= h.parts[n-1].after) {
		h.parts[n-1].end, h.parts[n-1].after = len(h.buf), max(after, h.parts[n-1].after)
		return
	}
	h.parts = append(h.parts, outputPart{len(h.buf), after})
}

// Release removes and returns the output that may be sent at the given commit position. The result is valid until the
// next Add.
func (h *OutputQueue) Release(committed uint64) []byte {
	n := 0
	for n < len(h.parts) && h.parts[n].after <= committed {
		n++
	}
	if n == 0 {
		return nil
	}
	from := h.released
	h.released = h.parts[n-1].end
	h.parts = h.parts[:copy(h.parts, h.parts[n:])]
	return h.buf[from:h.released]
}
