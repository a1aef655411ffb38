package cluster

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// PendingNode is a handle to a node that has not finished joining. If the node was a member before, an operator can use
// it to see which nodes are missing and to recover the cluster without them.
type PendingNode struct{ c *Cluster }

// Topology returns the last topology that the previous incarnation saw, or nil if there is none. If the catalog log is
// lost, the topology is reconstructed from the shards on disk.
func (p PendingNode) Topology() *topology.Topology {
	if p.c.data.isLoading() || !p.c.data.isOrphan() {
		return p.c.Topology()
	}
	self := p.c.net.selfMember().Member
	self.Number = 1
	topo := &topology.Topology{
		Slots: p.c.self.id.Ranges.Slots, ClusterID: p.c.self.id.Cluster, ClusterName: p.c.opts.Cluster,
		Self: self.Number, Members: []topology.Member{self},
		Assignments: make([]topology.Assignment, p.c.self.id.Ranges.Shards()),
	}
	usable, _ := p.c.data.shardsInRanges(topo.Slots) // Recover reports the error.
	for _, stored := range usable {
		topo.Assignments[stored.Shard] = topology.Assignment{Primary: self.Number, Epoch: stored.Epoch}
	}
	return topo
}

// Missing returns the nodes and data that Recover would abandon.
func (p PendingNode) Missing(ctx context.Context) Missing {
	m := p.c.Missing(ctx)
	if p.c.data.isOrphan() {
		m.Nodes, m.Shards, m.Keys = []string{"all other nodes"}, p.Topology().ShardCount(0), Unknown
		m.WithoutCatalog = []string{p.c.opts.Name}
	}
	return m
}

// Waits returns the joins that are waiting for other nodes. If this node cannot ask the leader, it returns at most its
// own. flags is the argument for join.Explain.
func (p PendingNode) Waits(ctx context.Context) (waits []catalog.JoinWait, flags string) {
	r, complete := p.c.Report(ctx)
	if own := p.c.joiner.currentWait.Load(); !complete && own != nil {
		r.Waits = []catalog.JoinWait{*own}
	}
	return r.Waits, p.c.joiner.flagsToReachLeader()
}

// Resume is like Cluster.Resume.
func (p PendingNode) Resume(ctx context.Context, name string) error { return p.c.Resume(ctx, name) }

// Recover forces the cluster to continue without the nodes that are not up. Any data that exists only on those nodes is
// lost.
func (p PendingNode) Recover(ctx context.Context) error { return p.c.Recover(ctx) }

// Settings returns the cluster's settings as name-value pairs.
func (p PendingNode) Settings() (pairs []string) {
	p.c.store.read(func(s *catalog.State) { pairs = settingPairs(s) })
	return pairs
}
