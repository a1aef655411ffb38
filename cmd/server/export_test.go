package server

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Log returns the node's log, or nil if it has none.
func (n *Node) Log() *changelog.Log { return n.storage.Log() }

// PromoteReplica stops the node's replica of another incarnation and returns its state.
func (n *Node) PromoteReplica(primary topology.IncarnationID) (*replay.State, error) {
	return n.member().replication.TestingTakeReplica(primary)
}

// Hub returns the node's pub/sub hub.
func (n *Node) Hub() *pubsub.Hub { return n.hub }

// Suspect sets whether a peer is suspected to be down.
func (n *Node) Suspect(to topology.MemberNumber, suspected bool) { n.peers.Suspect(to, suspected) }

// BreakConns aborts the connections to a peer, which are then redialed.
func (n *Node) BreakConns(to topology.MemberNumber) {
	n.peers.Suspect(to, true)
	n.peers.Suspect(to, false)
}

// ActiveMovers returns the number of shard moves that have this node as their source or target.
func (n *Node) ActiveMovers() int { return n.movers.Active() }

// Driver returns the driver of the node's event loops.
func (n *Node) Driver() eventloop.Driver { return n.driver }

// ShardOf returns the shard that holds key in the node's topology.
func (n *Node) ShardOf(key string) int {
	return n.Coordinator.Shards.Topology.Load().Shard(slot.Of([]byte(key)))
}

// SealAndSave saves the node's own shards, as it does when it stops and no other node can take them.
func (n *Node) SealAndSave(ctx context.Context) error { return n.saver.SealAndSave(ctx) }
