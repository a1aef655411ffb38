package server

import "github.com/troupedb/troupe/actors/topology"

// SetMoveCommitter makes d stand in for the catalog when moves end.
func (g *Gateway) SetMoveCommitter(d moveCommitter) { g.movers.committer = d }

// Suspect sets whether a peer is suspected to be down.
func (g *Gateway) Suspect(n topology.MemberNumber, suspected bool) { g.peers.Suspect(n, suspected) }

// BreakConns aborts the connections to a peer, which are then redialed.
func (g *Gateway) BreakConns(n topology.MemberNumber) {
	g.peers.Suspect(n, true)
	g.peers.Suspect(n, false)
}

// ActiveMovers returns the number of moves of which this node is the source or the target.
func (g *Gateway) ActiveMovers() int {
	g.movers.mu.Lock()
	defer g.movers.mu.Unlock()
	return len(g.movers.active)
}
