package session

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/admin"
)

// This file measures overhead: memory that is not data, and therefore causes neither eviction nor OOM errors. The
// section "Memory accounting" of ARCHITECTURE.md describes the model and names the limit of each kind.

// Overhead is the memory that a node uses for other things than data, in bytes.
type Overhead struct {
	// Clients is the buffers, MULTI queues, watches and subscriptions of clients.
	Clients int64
	// Downstream is the changes that downstream Redis servers have not acknowledged.
	Downstream int64
	// Backlog is the part of the log that is kept for replicas that may reconnect.
	Backlog int64
	// Transit is shards and replicas that are arriving, are no longer needed, or are being written to a snapshot.
	Transit int64
	// Scripts is the script cache and the function libraries.
	Scripts int64
}

// Total returns the sum of all kinds.
func (o Overhead) Total() int64 { return o.Clients + o.Downstream + o.Backlog + o.Transit + o.Scripts }

// MemoryStats are a node's figures of memory and keys that no single shard knows.
type MemoryStats struct {
	// Backlog is Overhead.Backlog, as of the last tick.
	Backlog atomic.Int64
	// ContainerLimit is the memory limit of the node's container in bytes, or 0 if there is none. It is set at the start.
	ContainerLimit int64
	// NodeHistory and ClusterHistory keep the key counters of INFO from decreasing, for this node and for all nodes.
	NodeHistory, ClusterHistory admin.History

	clients atomic.Int64 // the sum of what countClient has counted
}

// Overhead returns the node's overhead. It may be called from any goroutine.
func (srv *Server) Overhead() Overhead {
	o := Overhead{Clients: srv.clientBytes(), Backlog: srv.Memory.Backlog.Load(), Transit: srv.Env.Memory.Transit.Load()}
	if scripts := srv.Env.Scripts; scripts != nil {
		o.Scripts = int64(scripts.Stats().Bytes + scripts.Functions().Bytes())
	}
	if srv.Downstreams != nil {
		o.Downstream = srv.Downstreams.BufferedBytes()
	}
	return o
}

func (srv *Server) clientBytes() int64 { return srv.Memory.clients.Load() + srv.Stats.Arriving.Load() }

// UsedMemory returns used_memory: the node's data and its overhead.
func (srv *Server) UsedMemory() int64 { return srv.Env.Memory.Used() + srv.Overhead().Total() }

const (
	// bufferGrain is the unit in which a client's buffers count, so that the usual turn changes nothing.
	bufferGranularity = 4 << 10
	// forgotten stands in public.buffered once the session has ended.
	sessionRemoved = -1
)

// countClient records that a session now uses n bytes, or that it is forgotten, and reports whether that is more than
// before. n excludes a large argument that is still arriving, which Stats.Arriving counts. It may be called from any
// goroutine.
func (s *Session) setMemoryUsage(n int64) (grown bool) {
	if n != sessionRemoved {
		n = max(n, 0) &^ (bufferGranularity - 1)
	}
	for {
		before := s.shared.buffered.Load()
		if before == n || before == sessionRemoved {
			return false
		}
		if s.shared.buffered.CompareAndSwap(before, n) {
			s.Server.Memory.clients.Add(max(n, 0) - before)
			return n > before
		}
	}
}

// countAllBuffers looks at all clients: output that was sent meanwhile has not ended a turn.
func (srv *Server) recountClientMemory() {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	unread, unsent := 0, 0
	for _, s := range srv.clients {
		info := s.Info()
		s.setMemoryUsage(info.limitedBytes(info.Unsent) - int64(info.LargeArgSize))
		unread, unsent = max(unread, info.Unread), max(unsent, info.Unsent)
	}
	srv.Samples.unread.Store(int64(unread))
	srv.Samples.unsent.Store(int64(unsent))
}
