package recovery

import (
	"context"
	"crypto/sha256"
	"encoding/binary"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/clock"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Storage is the part of a node's storage that a Driver uses.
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
	Env     *saga.Env
	// SyncReplicas makes the node's replicas durable up to a recovery point; see Disk.SyncTo.
	SyncReplicas func(context.Context, *catalog.RecoveryPoint) (bool, error)
	// CommandCount returns the number of commands served. A checkpoint slows down while it rises.
	CommandCount func() uint64
	Logger       *slog.Logger
}

// Driver connects a cluster member's disk to the recovery point protocol. It syncs the log and the replicas for each
// recovery point, and checkpoints newly promoted shards. It implements Disk.
type Driver struct {
	o       DriverOptions
	node    *Node
	flusher Flusher

	ctx    context.Context // cancelled by Stop
	cancel context.CancelFunc
	wg     sync.WaitGroup

	layout        atomic.Uint64 // layout version of the last applied topology
	checkpointing atomic.Int32  // unfinished calls to checkpointPromoted
}

// BootID returns a number that identifies the current boot of the machine, or 0 if the system does not provide one.
func BootID() uint64 {
	name := clock.BootID()
	if name == "" {
		return 0
	}
	sum := sha256.Sum256([]byte(name))
	return binary.LittleEndian.Uint64(sum[:]) | 1
}

// NewDriver returns the Driver of a node that has joined a cluster.
func NewDriver(o DriverOptions) *Driver {
	dr := &Driver{o: o}
	dr.flusher.Flush = dr.flush
	dr.ctx, dr.cancel = context.WithCancel(context.Background())
	dr.node = &Node{Disk: dr, Catalog: o.Cluster}
	if o.Storage.Durable() {
		dr.node.Log, dr.node.Boot = o.Storage.Log(), BootID()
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

// ApplyTopology starts checkpointing the shards that were promoted on this node between before and topo. They need a
// checkpoint because their data came from a replica, so the node's own log holds only later changes.
func (dr *Driver) ApplyTopology(before, topo *topology.Topology) {
	if !dr.o.Storage.Durable() {
		return
	}
	var promoted []*shard.Handle
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.PromotedFrom != 0 &&
			(i >= len(before.Assignments) || before.Assignments[i].Epoch != a.Epoch) {
			promoted = append(promoted, dr.o.Env.Shards[i])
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
		err := dr.o.Storage.CheckpointPromoted(dr.ctx, promoted, dr.o.CommandCount)
		if err == nil {
			dr.checkpointing.Add(-1)
			return
		}
		if dr.ctx.Err() == nil {
			dr.o.Logger.Error("cannot checkpoint promoted shards; will retry", "error", err)
		}
		select {
		case <-dr.ctx.Done():
		case <-time.After(checkpointRetryDelay):
		}
	}
}

// ShardsDurable reports whether the node's own data directory holds every shard for which it is the primary in the
// given layout version.
func (dr *Driver) ShardsDurable(layout uint64) bool {
	topo := dr.o.Env.Topology.Load()
	closed := func(h *shard.Handle) bool { return topo.IsLocal(h.Index) && h.RemotePrimary() != 0 }
	return dr.layout.Load() == layout && dr.checkpointing.Load() == 0 &&
		!slices.ContainsFunc(dr.o.Env.Shards, closed)
}

// RecoveryPointsEnabled implements Disk.
func (dr *Driver) RecoveryPointsEnabled() bool {
	return dr.o.Storage.Durable() && dr.o.Storage.Policy() == persist.EverySecond
}

// Ready implements Disk.
func (dr *Driver) Ready(incarnation topology.IncarnationID, layout uint64) bool {
	return dr.o.Storage.Durable() && dr.o.Env.Incarnation() == incarnation && dr.ShardsDurable(layout)
}

// SyncTo implements Disk.
func (dr *Driver) SyncTo(ctx context.Context, point *catalog.RecoveryPoint) (replicas bool, err error) {
	dr.o.Logger.Debug("syncing log for recovery point", "position", point.PositionOf(dr.o.Env.Incarnation()).Position)
	if err := dr.o.Storage.Sync(); err != nil {
		return false, err
	}
	return dr.o.SyncReplicas(ctx, point)
}

// flush implements Flusher.Flush.
func (dr *Driver) flush() Durability {
	durable, err := Flush(dr.ctx, dr.o.Cluster, dr.o.Env.Topology.Load())
	if err != nil {
		dr.o.Logger.Debug("cannot make changes durable yet", "error", err)
	}
	return durable
}

// Flusher returns the Flusher with which clients wait for their writes to become durable.
func (dr *Driver) Flusher() *Flusher { return &dr.flusher }
