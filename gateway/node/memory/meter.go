package memory

import (
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/coordinator/shardtable"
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
	// Backup covers the changes that are not in the backup archive yet.
	Backup int64
	// Transit covers shards and replicas that are arriving, are no longer needed, or are being written to a snapshot.
	Transit int64
	// Scripts covers the script cache and the function libraries.
	Scripts int64
}

// Total returns the sum of all kinds of overhead.
func (o Overhead) Total() int64 {
	return o.Clients + o.Downstream + o.Backlog + o.Backup + o.Transit + o.Scripts
}

// Clients measures the memory of a node's clients.
type Clients interface {
	// ClientBytes returns the memory that all clients use, as of their last measurement.
	ClientBytes() int64
	// RecountClientMemory measures all clients again.
	RecountClientMemory()
}

// MeterOptions holds the components that a Meter measures.
type MeterOptions struct {
	Shards          *shardtable.Table
	Scripts         *script.Engine
	Clients         Clients
	DownstreamBytes func() int64 // returns the value of Overhead.Downstream
	ContainerLimit  int64        // the value that the function ContainerLimit returns
}

// Meter adds up the memory that the components of a node use. It is safe for concurrent use.
type Meter struct {
	opts    MeterOptions
	backlog atomic.Int64
}

// NewMeter returns a Meter.
func NewMeter(o MeterOptions) *Meter { return &Meter{opts: o} }

// ContainerLimit returns the memory limit of the node's container in bytes, or 0 if there is none.
func (m *Meter) ContainerLimit() int64 { return m.opts.ContainerLimit }

// SetBacklog sets the value of Overhead.Backlog.
func (m *Meter) SetBacklog(bytes int64) { m.backlog.Store(bytes) }

// Overhead returns the node's overhead.
func (m *Meter) Overhead() Overhead {
	return Overhead{
		Clients: m.opts.Clients.ClientBytes(), Downstream: m.opts.DownstreamBytes(), Backlog: m.backlog.Load(),
		Backup: m.opts.Shards.Memory.Backlogs.Used(), Transit: m.opts.Shards.Memory.Transit.Load(),
		Scripts: int64(m.opts.Scripts.Stats().Bytes + m.opts.Scripts.Functions().Bytes()),
	}
}

// Used returns the value of used_memory, which is the node's data plus its overhead.
func (m *Meter) Used() int64 { return m.opts.Shards.Memory.Used() + m.Overhead().Total() }

// Measure is like Used, but first measures the clients again if the node has a memory limit.
func (m *Meter) Measure() int64 {
	if m.opts.Shards.Memory.Limited() {
		m.opts.Clients.RecountClientMemory()
	}
	return m.Used()
}
