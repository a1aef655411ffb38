package sim

import "github.com/troupedb/troupe/actors/topology"

// reachability is what a process knows about its connections to other nodes, indexed by member number.
type reachability struct {
	suspected []bool  // The node is suspected to be down.
	lostSince []int64 // when the connection was lost, or 0 if the node is down
}

// UnreachableMillis implements coordinator.Peers.
func (l peerLinks) UnreachableMillis(to topology.MemberNumber) int64 {
	if l.p.peers[to] != nil || l.p.lostSince[to] == 0 {
		return 0
	}
	return l.p.w.now - l.p.lostSince[to]
}

// cutDuration returns the duration of the cut that CutAt triggers. After faults have stopped it is always short,
// because nothing would heal a lasting cut.
func (w *World) cutDuration() int64 {
	if w.opts.LastingCut && !w.faultsStopped {
		return lastingCutTime
	}
	return shortCutTime
}
