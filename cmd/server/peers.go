package server

import (
	"net"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/migrate/mover"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// newPeerNetwork creates the peer network. Connections are dialed once the topology lists other members.
func (n *Node) newPeerNetwork(
	cfg *Config, controller *admission.Controller, lease *admission.Lease, counters *stats.Counters,
) *peer.Network {
	env := n.Coordinator.Env
	opts := peer.Options{
		Table: env.Table, Shards: env.Shards, Log: env.Log, Clock: env.Clock,
		MaxInlineElements: env.Chunks.MaxInline,
		Dialer:            cfg.Network, Sagas: n.sagas, LoopOf: session.LoopOf, Logger: n.log,
		Evict: controller.EvictAndCheckOOM, Fenced: lease.Fenced, OnPanic: counters.RecordPanic,
		CheckCommand: func(flags command.Flag) reply.Error {
			return controller.CheckWritable(controller.Limits(), flags)
		},
		User: func(name string) *acl.User { return controller.Limits().Users.Find(name) },
		AcceptReplication: func(from *topology.Member, c net.Conn) {
			if m := n.member(); m != nil {
				m.replication.Accept(from, c)
			} else {
				c.Close()
			}
		},
		ShardCommands: cfg.Test.ShardCommands, Secret: cfg.Cluster.Secret,
	}
	if t := n.nodeTLS(cfg); t != nil {
		opts.ClientTLS, opts.ServerTLS = t.ToNode, t.FromNodes()
	}
	peers := peer.New(opts)
	n.sagas.SetPeers(peers)
	return peers
}

// Connected reports whether the given member is this node or has an open peer connection.
func (n *Node) Connected(number topology.MemberNumber) bool {
	return number == n.Coordinator.Shards.Topology.Load().Self || n.peers.Reachable(number)
}

// FullyConnected is like Connected, but requires a connection for every event loop.
func (n *Node) FullyConnected(number topology.MemberNumber) bool {
	return number == n.Coordinator.Shards.Topology.Load().Self || n.peers.FullyConnected(number)
}

// CommandCount returns how many client commands the node has run, including forwarded ones. Background work slows down
// while the count is rising.
func (n *Node) CommandCount() uint64 { return n.Server.Stats.Commands.Load() + n.peers.Served() }

// topicMove is the peer topic for frames between the source and the target of a shard move.
const topicMove peer.Topic = 'M'

// movePeers implements mover.Peers.
type movePeers struct {
	*peer.Network
	beforeFrame func(bytes int) // see TestHooks.BeforeMoveFrame
}

func (p movePeers) SendFrame(to topology.MemberNumber, header, body []byte) {
	if p.beforeFrame != nil {
		p.beforeFrame(len(body))
	}
	p.SendParts(to, topicMove, header, body)
}

// newMovers creates the manager of the node's shard moves and connects it to the peer network. It must be called before
// the first topology is applied. switcher is nil if the node does not replicate.
func (n *Node) newMovers(cfg *Config, committer mover.Committer, switcher mover.Switcher) *mover.Manager {
	m := mover.New(mover.Options{
		Shards: n.Coordinator.Shards.List(), Peers: movePeers{n.peers, cfg.Test.BeforeMoveFrame}, Disk: n.storage,
		Log: n.storage.Log(), Committer: committer, Switcher: switcher, Clock: n.Coordinator.Env.Clock,
		CommandCount: n.CommandCount, OnPanic: n.Server.Stats.RecordPanic, Logger: n.log,
		Topology:         n.Coordinator.Env.Topology,
		PromotionPending: func() bool { return n.member() != nil && n.member().recovery.PromotionPending() },
	})
	n.peers.Listen(topicMove, func(from topology.MemberNumber, frame []byte, _ func([]byte)) error {
		return m.HandleFrame(from, frame)
	})
	n.peers.OnOpen(m.PeerConnected)
	return m
}

// Moves returns the progress of the shards that are moving away from this node, sorted by shard.
func (n *Node) Moves() []mover.Progress { return n.movers.Moves() }
