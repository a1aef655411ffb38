package lifecycle

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
)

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
		// Cluster.Switchover checks ctx itself.
		_ = c.Applied.Await(ctx, func(topo *topology.Topology) bool { return topo.Epoch >= epoch })
	})
}
