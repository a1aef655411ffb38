package recovery

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Storage lets a Driver sync and checkpoint the node's data.
type Storage interface {
	// Durable reports whether the node has an on-disk log.
	Durable() bool
	// Log returns the node's change log.
	Log() *changelog.Log
	// Policy returns the current fsync policy.
	Policy() persist.Policy
	// Sync makes everything in the log durable.
	Sync() error
	// CheckpointPromoted writes a checkpoint of the given shards. It slows down while commandCount rises.
	CheckpointPromoted(ctx context.Context, shards []*shard.Handle, commandCount func() uint64) error
}

// DriverOptions holds the dependencies of a Driver.
type DriverOptions struct {
	Storage Storage
	Cluster Cluster
	Shards  *shardtable.Table
	// SyncReplicas makes the node's replicas durable up to a recovery point; see Disk.SyncTo.
	SyncReplicas func(context.Context, *catalog.RecoveryPoint) (bool, error)
	// CommandCount returns the number of commands served. A checkpoint slows down while it rises.
	CommandCount func() uint64
	Logger       *slog.Logger
}

// Driver connects a cluster member's disk to the recovery point protocol. It syncs the log and the replicas for each
// recovery point, and checkpoints newly promoted shards. It implements Disk.
type Driver struct {
	opts    DriverOptions
	node    *Node
	flusher Flusher

	ctx    context.Context // cancelled by Stop
	cancel context.CancelFunc
	wg     sync.WaitGroup

	layout        atomic.Uint64 // layout version of the last applied topology
	checkpointing atomic.Int32  // unfinished calls to checkpointPromoted
}

// NewDriver returns the Driver of a node that has joined a cluster.
func NewDriver(o DriverOptions) *Driver {
	dr := &Driver{opts: o}
	dr.flusher.Flush = dr.flush
	dr.ctx, dr.cancel = context.WithCancel(context.Background())
	dr.node = &Node{Disk: dr, Catalog: o.Cluster}
	if o.Storage.Durable() {
		dr.node.Log = o.Storage.Log()
	}
	return dr
}

// Node returns the member's side of the recovery point protocol.
func (dr *Driver) Node() *Node { return dr.node }

// Stop cancels the driver's checkpoints and waits for them. It must be called before the shards are stopped.
func (dr *Driver) Stop() {
	dr.cancel()
	dr.wg.Wait()
}

// ApplyTopology starts checkpointing the shards that were promoted on this node since the topology prev. They need a
// checkpoint because their data came from a replica, so the node's own log holds only later changes.
func (dr *Driver) ApplyTopology(prev, topo *topology.Topology) {
	if !dr.opts.Storage.Durable() {
		return
	}
	var promoted []*shard.Handle
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.PromotedFrom != 0 && prev.AssignmentOf(i).Epoch != a.Epoch {
			promoted = append(promoted, dr.opts.Shards.Get(i))
		}
	}
	if len(promoted) > 0 {
		dr.checkpointing.Add(1)
		dr.wg.Go(func() { dr.checkpointPromoted(promoted) })
	}
	dr.layout.Store(topo.LayoutVersion())
}

// checkpointRetryDelay is the delay before a failed checkpoint of promoted shards is retried.
const checkpointRetryDelay = 10 * time.Second

// checkpointPromoted waits for the promoted shards to open and then checkpoints them. It retries until it succeeds or
// the node stops.
func (dr *Driver) checkpointPromoted(promoted []*shard.Handle) {
	var opened sync.WaitGroup
	opened.Add(len(promoted))
	for _, h := range promoted {
		h.Ping(opened.Done)
	}
	for opened.Wait(); dr.ctx.Err() == nil; {
		err := dr.opts.Storage.CheckpointPromoted(dr.ctx, promoted, dr.opts.CommandCount)
		if err == nil {
			dr.checkpointing.Add(-1)
			return
		}
		if dr.ctx.Err() == nil {
			dr.opts.Logger.Error("cannot checkpoint promoted shards; will retry", "error", err)
		}
		select {
		case <-dr.ctx.Done():
		case <-time.After(checkpointRetryDelay):
		}
	}
}

// CheckpointPending reports whether a promoted shard still lacks its first checkpoint.
func (dr *Driver) CheckpointPending() bool { return dr.checkpointing.Load() > 0 }

// ShardsDurable reports whether all of this node's primary shards in the given layout version are stored in its own
// data directory.
func (dr *Driver) ShardsDurable(layout uint64) bool {
	topo := dr.opts.Shards.Topology.Load()
	closed := func(h *shard.Handle) bool { return topo.IsLocal(h.Index) && h.RemotePrimary() != 0 }
	return dr.layout.Load() == layout && !dr.CheckpointPending() &&
		!slices.ContainsFunc(dr.opts.Shards.All(), closed)
}

// RecoveryPointsEnabled implements Disk.
func (dr *Driver) RecoveryPointsEnabled() bool {
	return dr.opts.Storage.Durable() && dr.opts.Storage.Policy() == persist.EverySecond
}

// Ready implements Disk.
func (dr *Driver) Ready(incarnation topology.IncarnationID, layout uint64) bool {
	return dr.opts.Storage.Durable() && dr.incarnation() == incarnation && dr.ShardsDurable(layout)
}

// SyncTo implements Disk.
func (dr *Driver) SyncTo(ctx context.Context, point *catalog.RecoveryPoint) (replicasDurable bool, err error) {
	dr.opts.Logger.Debug("syncing log for recovery point", "position",
		point.PositionOf(dr.incarnation()).Position)
	if err := dr.opts.Storage.Sync(); err != nil {
		return false, err
	}
	return dr.opts.SyncReplicas(ctx, point)
}

// flush implements Flusher.Flush.
func (dr *Driver) flush() Durability {
	durable, err := Flush(dr.ctx, dr.opts.Cluster, dr.opts.Shards.Topology.Load())
	if err != nil {
		dr.opts.Logger.Debug("cannot make changes durable yet", "error", err)
	}
	return durable
}

// Flusher returns the Flusher that clients use to wait for their writes to become durable.
func (dr *Driver) Flusher() *Flusher { return &dr.flusher }

func (dr *Driver) incarnation() topology.IncarnationID {
	return dr.opts.Shards.Topology.Load().LocalIncarnation()
}
