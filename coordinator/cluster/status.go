package cluster

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
)

// Topology returns this node's view of the catalog, including the current leader and voters.
func (c *Cluster) Topology() *topology.Topology { return c.store.topology() }

// Name returns the node's name.
func (c *Cluster) Name() string { return c.opts.Name }

// Isolated returns BootstrapOptions.Isolated.
func (c *Cluster) Isolated() bool { return c.opts.Isolated }

// Ports returns the ports for gossip and control messages, which are 0 on an isolated node.
func (c *Cluster) Ports() (gossip, actor int) { return c.net.ports() }

// ShardCount returns the number of shards for which this node is the primary.
func (c *Cluster) ShardCount() int { return c.store.shardCount() }

// Functions returns the function libraries in this node's catalog state.
func (c *Cluster) Functions() (f *catalog.Functions) {
	c.store.read(func(s *catalog.State) { f = s.Functions() })
	return f
}

// Script returns the body of a script that is stored in the catalog.
func (c *Cluster) Script(sha string) (body string, ok bool) {
	c.store.read(func(s *catalog.State) { body, ok = s.Script(sha) })
	return body, ok
}

// CatalogLog returns the index of the last catalog entry that this node has applied, and the total size of the applied
// entries still in its Raft log, in bytes.
func (c *Cluster) CatalogLog() (index, bytes uint64) {
	status := c.raft.status()
	return status.Applied, status.LogBytes
}

// Report returns the leader's report on all members. If the leader does not respond or has no plan within
// reportTimeout, complete is false and the report contains only what this node knows.
func (c *Cluster) Report(ctx context.Context) (r Report, complete bool) { return c.reports.fetch(ctx) }

// Missing returns the nodes and data that Recover would abandon.
func (c *Cluster) Missing(ctx context.Context) Missing { return c.recoverer.assess(ctx) }

// RejectionStats counts the traffic that the gossip and control ports have rejected.
type RejectionStats struct {
	GossipInput  uint64 // invalid gossip packets and connections
	GossipNodes  uint64 // join attempts by nodes that do not belong to this cluster
	Control      uint64 // refused control connections, frames and messages
	ControlLost  uint64 // control messages that this node dropped
	ControlPanic uint64 // panics in control message handlers
}

// RejectionStats returns the counts of rejected traffic since Start.
func (c *Cluster) RejectionStats() RejectionStats {
	gossip := c.net.gossip.Stats()
	return RejectionStats{
		GossipInput: gossip.BadInput, GossipNodes: gossip.Refused,
		Control: c.net.transport.Refused(), ControlLost: c.net.transport.Dropped(),
		ControlPanic: c.net.transport.Panics(),
	}
}
