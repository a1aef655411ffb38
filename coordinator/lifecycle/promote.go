package lifecycle

import (
	"context"
	"log/slog"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/replication"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Promoter turns this node's replicas into open shards after a failover or a switchover. It implements
// shardtable.Replicas.
type Promoter struct {
	replicas *replication.Manager
	log      *slog.Logger
}

// NewPromoter returns a Promoter for the given replicas.
func NewPromoter(r *replication.Manager, l *slog.Logger) *Promoter {
	return &Promoter{replicas: r, log: l}
}

// Promote returns the shards recovered from this node's replica of a failed primary, or nil
// if there is no usable replica. It implements shardtable.Replicas.
func (p *Promoter) Promote(primary topology.IncarnationID) *shardtable.RecoveredState {
	found, err := p.replicas.Promote(primary)
	if err != nil {
		p.log.Error("failover failed: local replica is unusable; shards remain closed", "error", err)
	}
	if found == nil {
		return nil
	}
	return shardtable.NewRecoveredState(found)
}

// AcceptSwitchover returns the given shards from this node's replica of the primary that handed them over. It
// implements shardtable.Replicas.
func (p *Promoter) AcceptSwitchover(primary topology.IncarnationID, shards []int) map[int]replay.Shard {
	found, err := p.replicas.AcceptSwitchover(primary, shards)
	if err != nil {
		p.log.Error("switchover failed: local replica is unusable; shards remain closed", "error", err)
	}
	return found
}

// Retain implements shardtable.Replicas.
func (p *Promoter) Retain(shard int, epoch uint64, ks *keyspace.Keyspace) {
	p.replicas.Retain(shard, epoch, ks)
}

// ReplicationCatalog implements replication.Catalog for a cluster member.
type ReplicationCatalog struct {
	*cluster.Cluster
	// Applied holds the topology that the node's shards have applied, which may lag behind the catalog.
	Applied *topology.Store
}

// Switchover implements replication.Catalog. If the proposal fails, it waits until this node has applied a topology
// that shows whether the switchover took effect.
func (c ReplicationCatalog) Switchover(
	ctx context.Context, to topology.Replica, shards []topology.StoredShard, position uint64, temporary bool,
) error {
	return c.Cluster.Switchover(ctx, to, shards, position, temporary, func(epoch uint64) {
		for ctx.Err() == nil && c.Applied.Load().Epoch < epoch {
			time.Sleep(time.Millisecond)
		}
	})
}
