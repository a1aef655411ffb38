package server

import (
	"crypto/tls"
	"net"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// PeerTLS configures mutual TLS for connections between nodes.
type PeerTLS struct {
	Client func(host string) *tls.Config
	Server *tls.Config
}

// initPeers creates the peer network and registers the node's topics. Connections are dialed once the topology lists
// other members.
func (g *Gateway) initPeers(cfg *Config, piggybacker peer.Piggybacker) {
	o := peer.Options{
		Env: g.Node.Env, Sagas: g.sagas, LoopOf: session.LoopOf, Logger: cfg.Logger,
		CheckCommand: func(flags command.Flag) reply.Error { return g.Server.CheckForwarded(flags) },
		User:         func(name string) *acl.User { return g.Server.Limits.Load().Users.Find(name) },
		HasScript:    g.Server.HasScriptFor, Piggybacker: piggybacker,
		EncodeScriptCalls: func(dst []byte, calls []saga.ScriptCall) (peer.Topic, []byte) {
			return g.Server.EncodeScriptCalls(dst, calls)
		},
		OnPanic: g.Server.Stats.RecordPanic, Fenced: g.Server.Fenced,
		AcceptReplication: func(from *topology.Member, c net.Conn) {
			if p := g.storage.replication; p != nil {
				p.Accept(from, c)
			} else {
				c.Close()
			}
		},
	}
	if cfg.Cluster != nil {
		o.Secret = cfg.Cluster.Secret
	}
	if t := cfg.PeerTLS; t != nil {
		o.ClientTLS, o.ServerTLS = t.Client, t.Server
	}
	g.peers = peer.New(o)
	g.Server.AttachPeerNet(g.peers)
	g.movers = newMoveManager(g)
	g.peers.Listen(topicSave, g.rdb.handleRequest)
	g.peers.Listen(topicMemory, g.memoryListener())
	g.sagas.SetPeers(g.peers)
}

// ApplyTopology applies a newer topology to all parts of the node. Calls must not overlap.
func (g *Gateway) ApplyTopology(d *topology.Topology) {
	before := g.Node.Env.Topology.Load()
	if p, prev, cur := g.storage.replication, before.LocalMember(), d.LocalMember(); p != nil && d.Epoch > before.Epoch && prev != nil && (cur == nil || cur.IncarnationID != prev.IncarnationID) {
		p.CloseLinks()
	}
	if g.Node.ApplyTopology(d) {
		g.storage.durability.applyTopology(before, d)
		g.hub.ApplyTopology(d)
		g.Server.Tracker.ApplyTopology(d)
		g.peers.Update(d)
		g.movers.applyTopology(d)
		g.Server.TopologyChanged(before, d)
		g.sagas.Resend()
		if p := g.storage.replication; p != nil {
			p.ApplyTopology(d)
		}
	}
}

// Connected reports whether the given member is this node or has an open peer connection.
func (g *Gateway) Connected(number topology.MemberNumber) bool {
	return number == g.Node.Env.Topology.Load().Self || g.peers.Reachable(number)
}

// CommandCounter returns a function that reports how many client commands the node has run, including forwarded ones.
// Background work slows down while the count is rising.
func (g *Gateway) CommandCounter() func() uint64 {
	return func() uint64 {
		if g.peers == nil {
			return g.Server.Stats.Commands.Load()
		}
		return g.Server.Stats.Commands.Load() + g.peers.Served()
	}
}
