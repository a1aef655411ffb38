package peer

import "slices"

// flown are frames that were sent, for as long as replies to requests among them are awaited. If the stream breaks, what only
// reads can be asked again. They are kept only where that is of use: in a cluster with copies.
type flown struct {
	batches []batch // the oldest first
	bytes   int
	spare   [][]byte // at most maxSpareBatches
}

// batch is what was sent at once.
type batch struct {
	frames []byte
	next   uint64 // of asked, when it was sent
}

// maxFlown is how many bytes of sent frames a stream keeps. What is older cannot be asked again.
const maxFlown = 1 << 20

// maxSpareBatches is how many buffers of answered batches are used again: one reply of the peer often ends several.
const maxSpareBatches = 8

// keep takes frames that were sent, and returns a buffer for the next ones.
func (f *flown) keep(frames []byte, a *requestRing) []byte {
	over := 0
	for ; over < len(f.batches) && (f.batches[over].next <= a.first || f.bytes > maxFlown); over++ {
		b := f.batches[over].frames
		if f.bytes -= len(b); cap(b) <= maxFlown/4 && len(f.spare) < maxSpareBatches {
			f.spare = append(f.spare, b[:0])
		}
	}
	f.batches = slices.Delete(f.batches, 0, over)
	if a.len() == 0 || len(frames) == 0 || len(frames) > maxFlown {
		return frames[:0]
	}
	f.batches = append(f.batches, batch{frames, a.next})
	f.bytes += len(frames)
	last := len(f.spare) - 1
	if last < 0 {
		return nil
	}
	b := f.spare[last]
	f.spare = slices.Delete(f.spare, last, last+1)
	return b
}

// requests returns the requests and calls that were sent, from one on, by their identities.
func (f *flown) requests(from uint64) map[uint64][]byte {
	found := map[uint64][]byte{}
	for _, b := range f.batches {
		for in := b.frames; ; {
			frame, n, err := next(in, MaxFrame)
			if err != nil || n == 0 {
				break
			}
			in = in[n:]
			if frame.kind != kindRequest && frame.kind != kindCall || frame.id < from {
				continue
			}
			if _, request, ok := takeUint(frame.content, true); ok {
				found[frame.id] = request
			}
		}
	}
	return found
}
