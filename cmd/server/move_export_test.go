package server

import "github.com/troupedb/troupe/actors/topology"

// Decide makes d stand for the catalog.
func (g *Gateway) SetMoveCommitter(d moveCommitter) { g.movers.committer = d }

// Suspect says whether a peer is taken not to answer.
func (g *Gateway) Suspect(n topology.MemberNumber, suspected bool) { g.peers.Suspect(n, suspected) }

// Sever breaks the streams to a peer, which are dialled again.
func (g *Gateway) BreakConns(n topology.MemberNumber) {
	g.peers.Suspect(n, true)
	g.peers.Suspect(n, false)
}

// Moving returns how many shards this node has an end of a move of.
func (g *Gateway) ActiveMovers() int {
	g.movers.mu.Lock()
	defer g.movers.mu.Unlock()
	return len(g.movers.active)
}
