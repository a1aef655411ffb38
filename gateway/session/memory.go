package session

import "runtime/metrics"

const (
	// restGrain is by how much the memory beside the records must have changed to count, in bytes: it is never the same
	// after two collections, and keys are not to be evicted for that.
	restGrain = 1 << 20
	// bufferGrain is the unit in which a client's buffers count, so that the usual turn changes nothing.
	bufferGrain = 4 << 10
	// bufferSpread is how many times its content a buffer may take on the heap: while it grows, the old one is there too.
	bufferSpread = 3
	// forgotten stands in public.buffered once the session has ended.
	forgotten = -1
)

// countBuffers tells the node's memory what a session has in its buffers now, in bytes, or that it is forgotten. It may be
// called from any goroutine.
func countBuffers(s *Session, n int64) {
	if n != forgotten {
		n &^= bufferGrain - 1
	}
	for {
		before := s.public.buffered.Load()
		if before == n || before == forgotten {
			return
		}
		if s.public.buffered.CompareAndSwap(before, n) {
			raise(&s.Server.Samples.mostBuffered, s.Server.Env.Memory.AddBuffers(max(n, 0)-before))
			return
		}
	}
}

// countAllBuffers looks at all clients: output that was sent meanwhile has not ended a turn.
func countAllBuffers(srv *Server) {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	unread, unsent := 0, 0
	for _, s := range srv.clients {
		info := s.Info()
		countBuffers(s, info.buffered())
		unread, unsent = max(unread, info.Unread), max(unsent, info.Unsent)
	}
	srv.Samples.unread.Store(int64(unread))
	srv.Samples.unsent.Store(int64(unsent))
}

// weighRest finds out what the node has in use beside the records of its shards and the buffers of its clients: Go's heap
// without garbage, and what has arrived of large words. now is in Unix milliseconds.
func weighRest(srv *Server, now int64) {
	read := [...]metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/gc/heap/live:bytes"}}
	metrics.Read(read[:])
	m, h := srv.Env.Memory, &srv.Samples.heap
	if cycles := read[0].Value.Uint64(); cycles != h.cycles {
		live := int64(read[1].Value.Uint64())
		for _, shard := range srv.Env.Shards {
			live -= shard.Engine.OnHeap.Load()
		}
		if !m.Limited() { // then nothing depends on it
			h.cycles = 0
		}
		h.take(live-bufferSpread*srv.Samples.mostBuffered.Swap(m.AddBuffers(0)), live, now)
		h.cycles = cycles
	}
	m.SetRest(h.bytes + srv.Stats.Arriving.Load())
}

// A rise of the heap counts once so many collections have seen it, over so many milliseconds: buffers of a burst stay in
// their pools for two.
const (
	riseCollections = 3
	riseMillis      = 2000
)

// heapSize is what Go's heap holds for good beside records and clients' buffers. It falls at once and rises late: what a
// burst has needed for a moment is no reason to evict keys, or to refuse writes.
type heapSize struct {
	bytes  int64
	cycles uint64 // of the Go collector, when it was looked at last; 0: what is found next counts at once
	// The last rises collections have found more than bytes, and at least risen; the first of them did at since.
	rises        int
	risen, since int64
}

// take takes what a collection has found: between least and most bytes, as nobody knows how much was buffers just then.
func (h *heapSize) take(least, most, now int64) {
	switch {
	case most < h.bytes-restGrain:
		h.bytes, h.rises = max(most, 0), 0
	case least <= h.bytes+restGrain:
		h.rises = 0
	case h.cycles == 0:
		h.bytes, h.rises = least, 0
	case h.rises == 0:
		h.rises, h.risen, h.since = 1, least, now
	default:
		h.rises, h.risen = h.rises+1, min(h.risen, least)
		if h.rises >= riseCollections && now-h.since >= riseMillis {
			h.bytes, h.rises = h.risen, 0
		}
	}
}
