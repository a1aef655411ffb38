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
	spare   [][]byte // at most maxSpareBatches
}

// sentBatch holds the frames that were sent in one flush.
type sentBatch struct {
	frames []byte
	next   uint64 // requestRing.next when the batch was sent
}

// maxSentBytes is how many bytes of sent frames a connection retains. Older requests cannot be retried.
const maxSentBytes = 1 << 20

// maxSpareBatches is how many buffers of completed batches are kept for reuse. One read from the peer often completes
// several batches.
const maxSpareBatches = 8

// retain takes ownership of frames that were just sent, recycles completed batches, and returns a buffer for the next
// frames.
func (s *sentFrames) retain(frames []byte, pending *requestRing) []byte {
	expired := 0
	for ; expired < len(s.batches) && (s.batches[expired].next <= pending.first || s.bytes > maxSentBytes); expired++ {
		b := s.batches[expired].frames
		s.bytes -= len(b)
		if cap(b) <= maxSentBytes/4 && len(s.spare) < maxSpareBatches {
			s.spare = append(s.spare, b[:0])
		} else {
			bulk.Put(b)
		}
	}
	s.batches = slices.Delete(s.batches, 0, expired)
	if pending.len() == 0 || len(frames) == 0 || len(frames) > maxSentBytes {
		return frames[:0]
	}
	s.batches = append(s.batches, sentBatch{frames, pending.next})
	s.bytes += len(frames)
	last := len(s.spare) - 1
	if last < 0 {
		return nil
	}
	b := s.spare[last]
	s.spare = slices.Delete(s.spare, last, last+1)
	return b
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
