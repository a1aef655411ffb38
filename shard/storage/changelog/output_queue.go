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
func (lim Limits) Exceeded(queue *OutputQueue, total int64, l *Log) bool {
	committed := l.Committed() // loaded first, so that it cannot exceed l.Last()
	return queue.Len() >= lim.Output || total >= lim.TotalOutput || l.Last()-committed >= lim.Uncommitted
}

// outputPart is a range of output that waits for one position.
type outputPart struct {
	end      int // offset in buf
	position uint64
}

// maxReusedQueueBytes is the largest buffer capacity with which a queue is worth reusing.
const maxReusedQueueBytes = 16 << 10

// Reset empties the queue and reports whether it is small enough to be worth reusing.
func (q *OutputQueue) Reset() bool {
	*q = OutputQueue{buf: q.buf[:0], parts: q.parts[:0]}
	return cap(q.buf) <= maxReusedQueueBytes
}

// maxParts limits the number of parts. Further output is merged into the last part.
const maxParts = 64

// Empty reports whether the queue has no parts. A part without bytes, which stands for a suppressed reply, still
// counts.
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
	return q.buf[from:q.released]
}
