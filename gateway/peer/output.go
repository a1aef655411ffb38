package peer

import (
	"encoding/binary"
	"slices"

	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/wire"
)

// requestOverhead is the space that reserve allows for a request, in addition to its arguments and their lengths.
const requestOverhead = 128

// reserve makes room for a request with the given arguments, so that the output buffer grows in pooled memory.
func (c *outboundConn) reserve(args [][]byte) {
	size := requestOverhead
	for _, arg := range args {
		size += binary.MaxVarintLen32 + len(arg)
	}
	c.out = bulk.Grow(c.out, size)
}

// resetOutput prepares the output buffer for reuse after all frames have been sent.
func (c *outboundConn) resetOutput() {
	if c.closed { // retryableRequests has added the buffer to the history, so it must not be recycled twice
		c.out, c.sent = nil, 0
		return
	}
	c.sent = 0
	if !c.midFrame && c.net.Shards.Topology.Load().ReplicationFactor > 1 {
		c.out = c.history.retain(c.out, &c.pending)
	}
	if c.out, c.midFrame = c.out[:0], false; cap(c.out) > maxRetainedOutput {
		bulk.Put(c.out)
		c.out = nil
	}
}

// retryableRequests returns the unanswered requests that are safe to retry, keyed by ID. A request is safe if it is
// read-only and the same client has no later write to the same slot in flight. Such a write may have been executed, and
// the retried read must not observe it. If a request depends on another in any other way, it is ordered (see
// wire.Request.Ordered), and its sender must take that into account.
func (c *outboundConn) retryableRequests(unanswered []pendingRequest) map[uint64][]byte {
	if !c.midFrame && len(c.out) > 0 {
		c.history.batches = append(c.history.batches, sentBatch{frames: c.out})
	}
	if len(unanswered) == 0 || len(c.history.batches) == 0 {
		return nil
	}
	type clientSlot struct {
		client ReplyHandler
		slot   uint16
	}
	requests, written, mayHaveWritten :=
		c.history.requests(unanswered[0].id), map[clientSlot]bool{}, map[ReplyHandler]bool{}
	for _, q := range slices.Backward(unanswered) {
		handler := q.handler
		if wrapper, ok := handler.(crossLoopHandler); ok {
			handler = wrapper.handler
		}
		var r wire.Request
		request, table := requests[q.id], c.net.Table
		if wire.ParseCall(request, table, &r) == nil {
			if !r.CannotWrite() {
				delete(requests, q.id)
			}
			continue
		}
		switch parsed := wire.ParseRequest(request, table, &r) == nil; {
		case !parsed:
			mayHaveWritten[handler] = true
		case !r.Cmd.CannotWrite():
			written[clientSlot{handler, r.Slot}] = true
		case !mayHaveWritten[handler] && !written[clientSlot{handler, r.Slot}]:
			continue
		}
		delete(requests, q.id)
	}
	return requests
}

// endUngatedFrame completes a frame and schedules it for sending, ahead of any frames that are held.
func (c *outboundConn) endUngatedFrame(start int) {
	c.out = finishOrSplit(c.out, start)
	c.markDirty()
}

// endFrame completes a frame that is not a client command and schedules it for sending. The frame is held until
// everything logged so far is committed.
func (c *outboundConn) endFrame(start int) {
	c.endUngatedFrame(start)
	log := c.conn.Log()
	if log == nil {
		return
	}
	if last := log.Last(); !c.gated.Empty() || last > log.Committed() {
		c.gated.Add(c.out[start:], last)
		log.Expedite(last)
		c.out = c.out[:start]
	}
}

// releaseGated moves the held frames whose changes are now committed to the output buffer.
func (c *outboundConn) releaseGated() {
	if c.gated.Empty() {
		return
	}
	log := c.conn.Log()
	if c.net.shared {
		log.Flush()
	} else {
		log.FlushUnlessRemoteReader() // the loop flushes the log at the end of the iteration
	}
	committed := log.Committed()
	c.out = bulk.Append(c.out, c.gated.Release(committed))
	if !c.gated.Empty() && !c.watchingLog {
		c.watchingLog = true
		log.NotifyOnCommit(committed, func() {
			c.conn.PostLoop(func() {
				c.watchingLog = false
				c.markDirty()
			})
		})
	}
}
