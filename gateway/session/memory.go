package session

import (
	"sync/atomic"

	"github.com/troupedb/troupe/shard/admin"
)

// This file measures overhead, which is memory that does not hold data and therefore causes neither eviction nor OOM
// errors.

// Overhead is the memory that a node uses for purposes other than data, in bytes.
type Overhead struct {
	// Clients covers client buffers, MULTI queues, watches and subscriptions.
	Clients int64
	// Downstream covers the changes that downstream Redis servers have not acknowledged.
	Downstream int64
	// Backlog covers the part of the log that is retained for replicas that may reconnect.
	Backlog int64
	// Transit covers shards and replicas that are arriving, are no longer needed, or are being written to a snapshot.
	Transit int64
	// Scripts covers the script cache and the function libraries.
	Scripts int64
}

// Total returns the sum of all kinds of overhead.
func (o Overhead) Total() int64 { return o.Clients + o.Downstream + o.Backlog + o.Transit + o.Scripts }

// MemoryStats holds the memory and key statistics of a node that do not belong to any single shard.
type MemoryStats struct {
	// Backlog is the value of Overhead.Backlog as of the last tick.
	Backlog atomic.Int64
	// ContainerLimit is the memory limit of the node's container in bytes, or 0 if there is none. It is set at startup.
	ContainerLimit int64
	// NodeHistory and ClusterHistory keep the key counters of INFO from decreasing, for this node and for all nodes.
	NodeHistory, ClusterHistory admin.History

	clients atomic.Int64 // sum of the values recorded by setMemoryUsage
}

// Overhead returns the node's overhead. It may be called from any goroutine.
func (srv *Server) Overhead() Overhead {
	o := Overhead{
		Clients: srv.clientBytes(), Backlog: srv.Memory.Backlog.Load(), Transit: srv.Env.Memory.Transit.Load(),
	}
	if scripts := srv.Env.Scripts; scripts != nil {
		o.Scripts = int64(scripts.Stats().Bytes + scripts.Functions().Bytes())
	}
	if srv.Downstreams != nil {
		o.Downstream = srv.Downstreams.BufferedBytes()
	}
	return o
}

func (srv *Server) clientBytes() int64 {
	return srv.Memory.clients.Load() + srv.Stats.PartialArgBytes.Load()
}

// UsedMemory returns the value of used_memory, which is the node's data plus its overhead.
func (srv *Server) UsedMemory() int64 { return srv.Env.Memory.Used() + srv.Overhead().Total() }

// Sample measures memory usage and rates. It is called a few times per second. now is in Unix milliseconds.
func (srv *Server) Sample(now int64) {
	if srv.Env.Memory.Limited() {
		srv.recountClientMemory()
	}
	srv.Samples.Sample(now, srv.UsedMemory(), srv.ClientCount())
}

const (
	// bufferGranularity is the unit in which client memory is counted, so that a typical iteration does not change the
	// shared total.
	bufferGranularity = 4 << 10
	// sessionRemoved is the value of sharedState.buffered after the session has ended.
	sessionRemoved = -1
)

// setMemoryUsage records that the session now uses n bytes, and reports whether its usage has grown. n is
// sessionRemoved if the session has ended. It excludes a large argument that is still arriving, which
// Stats.PartialArgBytes counts. setMemoryUsage may be called from any goroutine.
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

// recountClientMemory measures all clients again, because output can be sent without the session running an iteration.
func (srv *Server) recountClientMemory() {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	unread, unsent := 0, 0
	for _, s := range srv.clients {
		info := s.Info()
		s.setMemoryUsage(info.limitedBytes(info.Unsent) - int64(info.LargeArgSize))
		unread, unsent = max(unread, info.Unread), max(unsent, info.Unsent)
	}
	srv.Samples.SetBuffers(int64(unread), int64(unsent))
}
