package memory

import (
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/session"
)

// Overhead is the memory that a node uses for purposes other than data, in bytes. It causes neither eviction nor
// OOM errors.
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

// Meter adds up the memory that the components of a node use. It is safe for concurrent use.
type Meter struct {
	srv            *session.Server
	downstream     *downstream.Exporter
	containerLimit int64
	backlog        atomic.Int64
}

// NewMeter returns a Meter. containerLimit is the value that ContainerLimit returns.
func NewMeter(srv *session.Server, exporter *downstream.Exporter, containerLimit int64) *Meter {
	return &Meter{srv: srv, downstream: exporter, containerLimit: containerLimit}
}

// ContainerLimit returns the memory limit of the node's container in bytes, or 0 if there is none.
func (m *Meter) ContainerLimit() int64 { return m.containerLimit }

// SetBacklog sets the value of Overhead.Backlog.
func (m *Meter) SetBacklog(bytes int64) { m.backlog.Store(bytes) }

// Overhead returns the node's overhead.
func (m *Meter) Overhead() Overhead {
	return Overhead{
		Clients: m.srv.ClientBytes(), Downstream: m.downstream.BufferedBytes(), Backlog: m.backlog.Load(),
		Transit: m.srv.Shards.Memory.Transit.Load(),
		Scripts: int64(m.srv.Scripts.Stats().Bytes + m.srv.Scripts.Functions().Bytes()),
	}
}

// Used returns the value of used_memory, which is the node's data plus its overhead.
func (m *Meter) Used() int64 { return m.srv.Shards.Memory.Used() + m.Overhead().Total() }

// Sample records the node's memory usage and rates. It is called a few times per second, and calls must not overlap.
// now is in Unix milliseconds.
func (m *Meter) Sample(now int64) {
	if m.srv.Shards.Memory.Limited() {
		m.srv.RecountClientMemory()
	}
	m.srv.Samples.Sample(now, m.Used(), m.srv.Clients.Count())
}
