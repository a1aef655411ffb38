package gateway

import (
	"crypto/tls"
	"net"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

// StreamTLS is how the streams between nodes are encrypted.
type PeerTLS struct {
	Client func(host string) *tls.Config
	Server *tls.Config
}

// openStreams makes the streams to other nodes, which are dialled once there are any.
func (g *Gateway) initPeers(cfg *Config, riders peer.Riders) {
	o := peer.Options{
		Env: g.Node.Env, Sagas: g.sagas, LoopOf: session.LoopOf, Logger: cfg.Logger,
		Gate:  func(flags command.Flag) reply.Error { return g.Server.Scarce(flags) },
		User:  func(name string) *acl.User { return g.Server.Limits.Load().Users.Find(name) },
		Ready: g.Server.KnowsCall, Riders: riders,
		Called: func(dst []byte, calls []saga.ScriptCall) (peer.Topic, []byte) {
			return g.Server.EncodeScriptCalls(dst, calls)
		},
		Recovered: g.Server.Recovered, Fenced: g.Server.Fenced,
		Log: func(from *directory.Member, c net.Conn) {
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
		o.Client, o.Server = t.Client, t.Server
	}
	g.peers = peer.New(o)
	g.Server.AttachPeerNet(g.peers)
	g.movers = newMovers(g)
	g.peers.Listen(topicSave, g.keeper.hear)
	g.peers.Listen(topicRoom, g.memoryListener())
	g.sagas.SetPeers(g.peers)
}

// Follow makes the node follow a newer directory. Calls must not overlap.
func (g *Gateway) Follow(d *directory.Topology) {
	before := g.Node.Env.Topology.Load()
	if p, was, is := g.storage.replication, before.LocalMember(), d.LocalMember(); p != nil && d.Epoch > before.Epoch && was != nil && (is == nil || is.IncarnationID != was.IncarnationID) {
		p.CloseLinks()
	}
	if g.Node.ApplyTopology(d) {
		g.storage.power.follow(before, d)
		g.hub.Follow(d)
		g.Server.Copies.Follow(d)
		g.peers.Update(d)
		g.movers.follow(d)
		g.Server.Relocated(before, d)
		g.sagas.Resend()
		if p := g.storage.replication; p != nil {
			p.Follow(d)
		}
	}
}

// Joined tells whether there is a stream to a member, or it is this node.
func (g *Gateway) Joined(number directory.MemberNumber) bool {
	return number == g.Node.Env.Topology.Load().Self || g.peers.Reachable(number)
}

// Load returns a function that tells how many commands the node has run, for clients of any node. Work in the background
// makes pauses while that grows.
func (g *Gateway) CommandCounter() func() uint64 {
	return func() uint64 {
		if g.peers == nil {
			return g.Server.Stats.Commands.Load()
		}
		return g.Server.Stats.Commands.Load() + g.peers.Served()
	}
}
