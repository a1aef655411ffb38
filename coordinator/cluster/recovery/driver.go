package recovery

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/persist"
)

// Storage lets a Driver sync the node's data.
type Storage interface {
	// Durable reports whether the node has an on-disk log.
	Durable() bool
	// Log returns the node's change log.
	Log() *changelog.Log
	// Policy returns the current fsync policy.
	Policy() persist.Policy
	// Sync makes everything in the journal durable.
	Sync() error
}

// DriverOptions holds the dependencies of a Driver.
type DriverOptions struct {
	Storage Storage
	Cluster Cluster
	Shards  *shardtable.Table
	// AwaitReplicas waits until the node's replicas have received their logs up to a recovery point.
	AwaitReplicas func(context.Context, *catalog.RecoveryPoint) error
	Logger        *slog.Logger
}

// Driver connects a cluster member's disk to the recovery point protocol. It syncs the journal for each recovery
// point and after each promotion. It implements Disk.
type Driver struct {
	opts    DriverOptions
	node    *Responder
	flusher Flusher

	ctx    context.Context // cancelled by Stop
	cancel context.CancelFunc
	wg     sync.WaitGroup

	layout     atomic.Uint64 // layout version of the last applied topology
	promotions atomic.Int32  // unfinished calls to syncPromoted
}

// NewDriver returns the Driver of a node that has joined a cluster.
func NewDriver(o DriverOptions) *Driver {
	dr := &Driver{opts: o}
	dr.flusher.Flush = dr.flush
	dr.ctx, dr.cancel = context.WithCancel(context.Background())
	dr.node = &Responder{Disk: dr, Catalog: o.Cluster}
	if o.Storage.Durable() {
		dr.node.Log = o.Storage.Log()
	}
	o.Cluster.Register(dr.node.Handle)
	return dr
}

// Responder returns the member's side of the recovery point protocol.
func (dr *Driver) Responder() *Responder { return dr.node }

// Stop cancels the driver's syncs and waits for them. It must be called before the shards are stopped.
func (dr *Driver) Stop() {
	dr.cancel()
	dr.wg.Wait()
}

// ApplyTopology starts syncing the records that open the shards which were promoted on this node since the topology
// prev. Until then, a restart finds those shards only among the node's copies.
func (dr *Driver) ApplyTopology(prev, topo *topology.Topology) {
	if !dr.opts.Storage.Durable() {
		return
	}
	var promoted []*shard.Handle
	for i, a := range topo.Assignments {
		if a.Primary == topo.Self && a.Origin.IsPromotion() && prev.AssignmentOf(i).Epoch != a.Epoch {
			promoted = append(promoted, dr.opts.Shards.Get(i))
		}
	}
	if len(promoted) > 0 {
		dr.promotions.Add(1)
		dr.wg.Go(func() { dr.syncPromoted(promoted) })
	}
	dr.layout.Store(topo.LayoutVersion())
}

// syncRetryDelay is the delay before a failed sync of promoted shards is retried.
const syncRetryDelay = time.Second

// syncPromoted waits for the promoted shards to open and then syncs the journal. It retries until it succeeds or the
// node stops.
func (dr *Driver) syncPromoted(promoted []*shard.Handle) {
	var opened sync.WaitGroup
	opened.Add(len(promoted))
	for _, h := range promoted {
		h.Ping(opened.Done)
	}
	for opened.Wait(); dr.opts.Storage.Sync() != nil; { // The store reports the error.
		select {
		case <-dr.ctx.Done():
			return
		case <-time.After(syncRetryDelay):
		}
	}
	dr.promotions.Add(-1)
}

// PromotionPending reports whether the opening of a promoted shard has yet to become durable.
func (dr *Driver) PromotionPending() bool { return dr.promotions.Load() > 0 }

// shardsOpen reports whether all of this node's primary shards in the given layout version are open.
func (dr *Driver) shardsOpen(layout uint64) bool {
	topo := dr.opts.Shards.Topology.Load()
	closed := func(h *shard.Handle) bool { return topo.IsLocal(h.Index) && h.RemotePrimary() != 0 }
	return dr.layout.Load() == layout && !dr.PromotionPending() && !slices.ContainsFunc(dr.opts.Shards.All(), closed)
}

// RecoveryPointsEnabled implements Disk.
func (dr *Driver) RecoveryPointsEnabled() bool {
	return dr.opts.Storage.Durable() && dr.opts.Storage.Policy() == persist.EverySecond
}

// Ready implements Disk.
func (dr *Driver) Ready(incarnation topology.IncarnationID, layout uint64) bool {
	return dr.opts.Storage.Durable() && dr.incarnation() == incarnation && dr.shardsOpen(layout)
}

// SyncTo implements Disk.
func (dr *Driver) SyncTo(ctx context.Context, point *catalog.RecoveryPoint) (epoch uint64, err error) {
	epoch = dr.opts.Shards.Topology.Load().Epoch
	dr.opts.Logger.Debug("syncing log for recovery point", "position",
		point.PositionOf(dr.incarnation()).Position)
	if err := dr.opts.AwaitReplicas(ctx, point); err != nil {
		return 0, err
	}
	return epoch, dr.opts.Storage.Sync()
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
