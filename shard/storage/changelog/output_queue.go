package changelog

import "github.com/troupedb/troupe/shard/data/bulk"

// OutputQueue holds output until the log position that it depends on is committed. The output is divided into parts,
// each with its own position. The zero value is an empty queue.
type OutputQueue struct {
	buf      []byte
	parts    []outputPart
	released int // bytes of buf that Release has already returned
}

// Limits bounds how much data may wait for the log to commit before the node stops reading from connections.
type Limits struct {
	Output      int    // bytes of output queued for one connection
	TotalOutput int64  // bytes of output queued for all connections of the node
	Uncommitted uint64 // bytes of records that are not committed yet
}

// Exceeded reports whether the node should stop reading from a connection, given its output queue. total is the number
// of bytes queued for all of the node's connections. Only connections with queued output should be checked, because the
// others do not add to the backlog.
func (lim Limits) Exceeded(queue *OutputQueue, total int64, l *Log) bool {
	committed := l.Committed() // loaded first, so that it cannot exceed l.Last()
	return queue.Len() >= lim.Output || total >= lim.TotalOutput || l.Last()-committed >= lim.Uncommitted
}

// outputPart is a range of output that waits for one position.
type outputPart struct {
	end      int // offset in buf
	position uint64
}

// maxReusedQueueBytes is the largest buffer capacity that is kept for reuse.
const maxReusedQueueBytes = 16 << 10

// Reset empties the queue and reports whether it is small enough to be worth reusing.
func (q *OutputQueue) Reset() bool {
	*q = OutputQueue{buf: q.buf[:0], parts: q.parts[:0]}
	return cap(q.buf) <= maxReusedQueueBytes
}

// maxParts limits the number of parts. Further output is merged into the last part.
const maxParts = 64

// Empty reports whether the queue has no parts. A suppressed reply adds a part with no bytes, so a queue can be
// non-empty even if Len is 0.
func (q *OutputQueue) Empty() bool { return len(q.parts) == 0 }

// Len returns the number of queued bytes.
func (q *OutputQueue) Len() int { return len(q.buf) - q.released }

// Add appends output that must not be sent until the log is committed up to position and all earlier output has been
// sent.
func (q *OutputQueue) Add(out []byte, position uint64) {
	if q.released > len(q.buf)/2 {
		q.buf = q.buf[:copy(q.buf, q.buf[q.released:])]
		for i := range q.parts {
			q.parts[i].end -= q.released
		}
		q.released = 0
	}
	q.buf = bulk.Append(q.buf, out)
	if n := len(q.parts); n > 0 && (n >= maxParts || position <= q.parts[n-1].position) {
		q.parts[n-1].end, q.parts[n-1].position = len(q.buf), max(position, q.parts[n-1].position)
		return
	}
	q.parts = append(q.parts, outputPart{len(q.buf), position})
}

// Release removes and returns the output that may be sent at the given commit position. The result is valid until the
// next Add.
func (q *OutputQueue) Release(committed uint64) []byte {
	n := 0
	for n < len(q.parts) && q.parts[n].position <= committed {
		n++
	}
	if n == 0 {
		return nil
	}
	from := q.released
	q.released = q.parts[n-1].end
	q.parts = q.parts[:copy(q.parts, q.parts[n:])]
	out := q.buf[from:q.released]
	if q.Empty() && cap(q.buf) > bulk.MaxPooled {
		q.buf, q.released = nil, 0
	}
	return out
}
