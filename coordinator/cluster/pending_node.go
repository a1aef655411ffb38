package cluster

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// PendingNode is a handle to a node that has not finished joining. If the node was a member before, an operator can use
// it to see which nodes are missing and to recover the cluster without them.
type PendingNode struct{ c *Cluster }

// Topology returns the catalog as the previous incarnation last knew it, or nil if it knew none. If the catalog log is
// lost, the result is reconstructed from the disk.
func (w PendingNode) Topology() *topology.Topology {
	if !w.c.data.isOrphan() {
		return w.c.Topology()
	}
	me := w.c.net.selfMember().Member
	me.Number = 1
	d := &topology.Topology{
		Slots: topology.EvenSlots(w.c.self.id.Shards), ClusterID: w.c.self.id.Cluster, ClusterName: w.c.opts.Cluster,
		Self: me.Number, Members: []topology.Member{me}, Assignments: make([]topology.Assignment, w.c.self.id.Shards),
	}
	for _, k := range w.c.data.storedShards() {
		if k.Shard < len(d.Assignments) {
			d.Assignments[k.Shard] = topology.Assignment{Primary: me.Number, Epoch: k.Epoch}
		}
	}
	return d
}

// Missing returns what Recover would abandon.
func (w PendingNode) Missing() Missing {
	if w.c.data.isOrphan() {
		return Missing{Nodes: []string{"all other nodes"}, Shards: w.c.self.id.Shards - len(w.c.data.storedShards()),
			Keys: Unknown}
	}
	return w.c.Missing()
}

// Recover forces the cluster to continue without the nodes that are not up. Any data that exists only on those nodes is
// lost.
func (w PendingNode) Recover(ctx context.Context) error { return w.c.Recover(ctx) }

// Settings returns the cluster's settings as name-value pairs.
func (w PendingNode) Settings() (pairs []string) {
	w.c.store.read(func(s *catalog.State) {
		s.EachSetting(func(name, value string) { pairs = append(pairs, name, value) })
	})
	return pairs
}
