package peer

import "slices"

// flown are frames that were sent, for as long as replies to requests among them are awaited. If the stream breaks, what only
// reads can be asked again. They are kept only where that is of use: in a cluster with copies.
type sentFrames struct {
	batches []sentBatch // the oldest first
	bytes   int
	spare   [][]byte // at most maxSpareBatches
}

// batch is what was sent at once.
type sentBatch struct {
	frames []byte
	next   uint64 // of asked, when it was sent
}

// maxFlown is how many bytes of sent frames a stream keeps. What is older cannot be asked again.
const maxSentBytes = 1 << 20

// maxSpareBatches is how many buffers of answered batches are used again: one reply of the peer often ends several.
const maxSpareBatches = 8

// keep takes frames that were sent, and returns a buffer for the next ones.
func (s *sentFrames) retain(frames []byte, a *requestRing) []byte {
	expired := 0
	for ; expired < len(s.batches) && (s.batches[expired].next <= a.first || s.bytes > maxSentBytes); expired++ {
		b := s.batches[expired].frames
		if s.bytes -= len(b); cap(b) <= maxSentBytes/4 && len(s.spare) < maxSpareBatches {
			s.spare = append(s.spare, b[:0])
		}
	}
	s.batches = slices.Delete(s.batches, 0, expired)
	if a.len() == 0 || len(frames) == 0 || len(frames) > maxSentBytes {
		return frames[:0]
	}
	s.batches = append(s.batches, sentBatch{frames, a.next})
	s.bytes += len(frames)
	last := len(s.spare) - 1
	if last < 0 {
		return nil
	}
	b := s.spare[last]
	s.spare = slices.Delete(s.spare, last, last+1)
	return b
}

// requests returns the requests and calls that were sent, from one on, by their identities.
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
