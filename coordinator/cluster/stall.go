package cluster

import (
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/consensus"
)

// maxStallText limits the length of Stall.Description in control messages.
const maxStallText = 128

// Stall describes an event loop or shard that is making no progress. The zero value means that nothing is stalled.
type Stall struct {
	Description string // a human-readable sentence without a final period
	// TimedOut reports that the stall has lasted so long that the node should fail over.
	TimedOut bool
}

// givesUpLease reports whether this node should let its lease expire because it is stalled. A sole voter always renews
// its lease: a failover would restart the node, and the cluster cannot operate while its only voter is down.
func (g *raftGroup) givesUpLease() bool {
	node := g.self.serving.Load()
	if node == nil || !node.Stall().TimedOut {
		return false
	}
	st := g.status()
	return len(st.Conf.Voters) != 1 || !st.Conf.IsVoter(st.ID)
}

// resignIfStalled transfers leadership from a stalled node to the voter with the longest log, so that a healthy node
// performs the failover and raises the alerts. It tries at most once per proposeTimeout.
func (l *leader) resignIfStalled(st *consensus.Status) {
	now := l.opts.leaseNow()
	if now < l.nextResignation || !l.raft.givesUpLease() {
		return
	}
	var best catalog.Peer
	for _, p := range raftView(st).Peers {
		if p.ID != st.ID && p.Voter && p.Active && p.Match > best.Match {
			best = p
		}
	}
	if best.ID != 0 {
		l.nextResignation = now + proposeTimeout.Milliseconds()
		l.execute(catalog.Transfer{RaftID: best.ID})
	}
}
