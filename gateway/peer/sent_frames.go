package peer

import (
	"slices"

	"github.com/troupedb/troupe/shard/data/bulk"
)

// sentFrames retains each batch of sent frames until all its requests are answered, so that read-only requests can be
// retried if the connection breaks. It is only used if the cluster has replicas.
type sentFrames struct {
	batches []sentBatch // oldest first
	bytes   int
	next    uint64   // requestTable.next when frames were last sent
	sweepAt int      // the number of batches at which the completed ones are next removed
	spare   [][]byte // at most maxSpareBatches
}

// sentBatch holds the frames that were sent in one flush.
type sentBatch struct {
	frames   []byte
	from, to uint64 // the IDs of its requests are in [from, to)
}

// maxSentBytes is how many bytes of sent frames a connection retains. Older requests cannot be retried.
const maxSentBytes = 1 << 20

// maxSpareBatches is how many buffers of completed batches are kept for reuse. One read from the peer often completes
// several batches.
const maxSpareBatches = 8

// retain takes ownership of frames that were just sent, recycles completed batches, and returns a buffer for the next
// frames.
func (s *sentFrames) retain(frames []byte, pending *requestTable) []byte {
	if len(s.batches) >= s.sweepAt || s.bytes > maxSentBytes || pending.len() == 0 {
		s.sweep(pending)
	}
	from := s.next
	s.next = pending.next
	if pending.len() == 0 || len(frames) == 0 || len(frames) > maxSentBytes {
		return frames[:0]
	}
	s.batches = append(s.batches, sentBatch{frames, from, s.next})
	s.bytes += len(frames)
	last := len(s.spare) - 1
	if last < 0 {
		return nil
	}
	b := s.spare[last]
	s.spare = slices.Delete(s.spare, last, last+1)
	return b
}

// sweep recycles the completed batches. If the others exceed maxSentBytes, it also recycles the oldest of them, and
// makes enough room that the next flush need not sweep again.
func (s *sentFrames) sweep(pending *requestTable) {
	s.recycleIf(func(b sentBatch) bool { return !pending.awaitsAny(b.from, b.to) })
	if s.bytes > maxSentBytes {
		s.recycleIf(func(sentBatch) bool { return s.bytes > maxSentBytes/8*7 })
	}
	s.sweepAt = len(s.batches) + len(s.batches)/4
}

func (s *sentFrames) recycleIf(expired func(sentBatch) bool) {
	s.batches = slices.DeleteFunc(s.batches, func(b sentBatch) bool {
		if !expired(b) {
			return false
		}
		s.bytes -= len(b.frames)
		if cap(b.frames) <= maxSentBytes/4 && len(s.spare) < maxSpareBatches {
			s.spare = append(s.spare, b.frames[:0])
		} else {
			bulk.Put(b.frames)
		}
		return true
	})
}

// requests returns the retained requests and calls whose ID is at least from, keyed by ID.
func (s *sentFrames) requests(from uint64) map[uint64][]byte {
	found := map[uint64][]byte{}
	for _, b := range s.batches {
		for in := b.frames; ; {
			frame, n, err := parseFrame(in, MaxFrame)
			if err != nil || n == 0 {
				break
			}
			in = in[n:]
			if frame.kind != kindRequest && frame.kind != kindCall || frame.id < from {
				continue
			}
			if _, request, ok := readUvarint(frame.content, true); ok {
				found[frame.id] = request
			}
		}
	}
	return found
}
