package cluster

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/catalog"
)

// Waiting is a node that is no member yet. If it was one before, an operator can see whom it waits for, and make it go on
// without them.
type PendingNode struct{ c *Cluster }

// Directory returns the catalog as the node's last process knew it, nil: it knew none. If that is lost, it has what can be
// told from the disk.
func (w PendingNode) Topology() *topology.Topology {
	if !w.c.isOrphan() {
		return w.c.Topology()
	}
	me := w.c.selfMember().Member
	me.Number = 1
	d := &topology.Topology{
		Slots: topology.EvenSlots(w.c.id.Shards), ClusterID: w.c.id.Cluster, ClusterName: w.c.opts.Cluster, Self: me.Number,
		Members: []topology.Member{me}, Assignments: make([]topology.Assignment, w.c.id.Shards),
	}
	for _, k := range w.c.storedShards() {
		if k.Shard < len(d.Assignments) {
			d.Assignments[k.Shard] = topology.Assignment{Primary: me.Number, Epoch: k.Epoch}
		}
	}
	return d
}

// Missing returns what Recover would give up.
func (w PendingNode) Missing() Missing {
	if w.c.isOrphan() {
		return Missing{Nodes: []string{"all others that there were"}, Shards: w.c.id.Shards - len(w.c.storedShards()), Keys: Unknown}
	}
	return w.c.Missing()
}

// Recover makes the cluster go on without the nodes that are not up. Their data is given up.
func (w PendingNode) Recover(ctx context.Context) error { return w.c.Recover(ctx) }

// Settings returns the cluster's settings, pairs of name and value.
func (w PendingNode) Settings() (pairs []string) {
	w.c.store.read(func(s *catalog.State) {
		s.EachSetting(func(name, value string) { pairs = append(pairs, name, value) })
	})
	return pairs
}
