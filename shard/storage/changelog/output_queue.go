package changelog

import "github.com/troupedb/troupe/shard/data/bulk"

// Held is a queue of output, each part of which waits for the log to be safe up to a position. The zero value is
// empty.
type OutputQueue struct {
	buf      []byte
	parts    []outputPart
	released int // bytes of buf that Take has returned
}

// Limits tell when so much waits for a log that connections are not read.
type Limits struct {
	Output      int    // bytes of output that one connection holds
	TotalOutput int64  // and all connections of a node
	Uncommitted uint64 // bytes of records that are not safe
}

// Crowded tells whether a connection that holds output is not to be read. all is how many bytes those of the node hold. One
// that holds none has no part in it, and is read.
func (m Limits) Exceeded(queue *OutputQueue, total int64, l *Log) bool {
	committed := l.Committed() // first, so that it is not beyond the last
	return queue.Len() >= m.Output || total >= m.TotalOutput || l.Last()-committed >= m.Uncommitted
}

// part is output that waits for one position.
type outputPart struct {
	end   int // in buf
	after uint64
}

// keptHeld is up to how many bytes a queue's memory is worth to be used again.
const maxReusedQueueBytes = 16 << 10

// Reset empties the queue, and tells whether it is worth to be used again.
func (h *OutputQueue) Reset() bool {
	*h = OutputQueue{buf: h.buf[:0], parts: h.parts[:0]}
	return cap(h.buf) <= maxReusedQueueBytes
}

// maxParts bounds the number of parts. After that, output is added to the last part.
const maxParts = 64

// Empty tells whether there are no parts, not even one without bytes, for a reply that is not sent.
func (h *OutputQueue) Empty() bool { return len(h.parts) == 0 }

// Len returns how many bytes wait.
func (h *OutputQueue) Len() int { return len(h.buf) - h.released }

// Add appends output that must not leave before the log is safe up to after, nor before earlier output.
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

// Take removes and returns the output that may leave when the log is safe up to a position. It is valid until
// Add.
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
