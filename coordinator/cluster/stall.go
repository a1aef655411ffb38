package cluster

import (
	"github.com/troupedb/troupe/coordinator/catalog"
	"github.com/troupedb/troupe/coordinator/consensus"
)

// maxStallText bounds Stall.What in messages.
const maxStallText = 128

// Stall describes an event loop or shard that makes no progress. The zero value means that there is none.
type Stall struct {
	Description string // A sentence for people, without its full stop.
	// TimedOut reports that the stall has lasted so long that the node should fail over.
	TimedOut bool
}

// givesUpLease reports whether this node has stopped renewing its lease because it is stalled. The only voter never
// does, because a node restarts after a failover, and the cluster cannot go on without that voter.
func (c *Cluster) givesUpLease() bool {
	hooks := c.hooks.Load()
	if hooks == nil || !hooks.Stall().TimedOut {
		return false
	}
	st := c.raft().Status()
	return len(st.Conf.Voters) != 1 || !st.Conf.IsVoter(st.ID)
}

// resignIfStalled transfers the leadership of a stalled node to the voter with the longest log, so that a healthy node
// carries out the failover and raises the alerts. It tries once per proposePatience.
func (l *leader) resignIfStalled(st *consensus.Status) {
	now := l.c.now()
	if now < l.nextResignation || !l.c.givesUpLease() {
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
