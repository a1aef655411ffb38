package sim

import "github.com/troupedb/troupe/actors/topology"

// reach is what a process knows of the ways to other nodes, by their numbers.
type reachability struct {
	suspected []bool  // the node is taken not to answer
	lostSince []int64 // since when there is no stream, if there is none; 0: the node is down
}

// Unreached implements coordinator.Peers.
func (l peerLinks) UnreachableMillis(to topology.MemberNumber) int64 {
	if l.p.peers[to] != nil || l.p.lostSince[to] == 0 {
		return 0
	}
	return l.p.w.now - l.p.lostSince[to]
}

// cutFor returns for how long the link is cut that CutAt names. Once all is calm nothing would end one that lasts.
func (w *World) cutDuration() int64 {
	if w.o.LastingCut && !w.faultsStopped {
		return lastingCutTime
	}
	return shortCutTime
}
