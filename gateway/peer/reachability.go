package peer

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

const (
	// reachabilityInterval is how often a connection checks whether its peer is still reachable.
	reachabilityInterval = time.Second
	// detectionDelay is roughly how long a peer has been unreachable by the time a connection detects it.
	detectionDelay = 3500 * time.Millisecond
)

// reachability tracks which peers this node can reach, indexed by node number.
type reachability struct {
	suspected        [topology.MaxMembers + 1]atomic.Bool
	unreachableSince [topology.MaxMembers + 1]atomic.Pointer[time.Time] // nil while the peer is reachable
}

// Suspected reports whether a peer is suspected to be down.
func (r *reachability) Suspected(number topology.MemberNumber) bool {
	return r.suspected[number].Load()
}

// UnreachableMillis returns how many milliseconds a peer has been unreachable, or 0 if it is reachable. It is only
// meaningful for peers that are not down.
func (r *reachability) UnreachableMillis(number topology.MemberNumber) int64 {
	if since := r.unreachableSince[number].Load(); since != nil {
		return time.Since(*since).Milliseconds()
	}
	return 0
}

// markUnreachable records that a peer has been unreachable for the given duration, unless it is already marked. The
// mark is cleared when a connection opens.
func (r *reachability) markUnreachable(number topology.MemberNumber, ago time.Duration) {
	r.unreachableSince[number].CompareAndSwap(nil, new(time.Now().Add(-ago)))
}

// watchReachability checks all outbound connections every reachabilityInterval, until the Network stops. Neither gossip
// nor the catalog detects a partition between just two nodes, so requests would otherwise hang until the partition
// heals.
func (n *Network) watchReachability() {
	ticker := n.Clock.NewSharedTicker(reachabilityInterval)
	defer ticker.Stop()
	for {
		select {
		case <-n.ctx.Done():
			return
		case <-ticker.C:
		}
		for i := range n.conns {
			if list := n.conns[i].Load(); list != nil {
				for _, c := range *list {
					c.postReachabilityCheck()
				}
			}
		}
	}
}

// postReachabilityCheck checks the connection on its loop, and aborts all connections to the peer if the peer is
// unreachable. It does nothing while an earlier check is waiting for the loop.
func (c *outboundConn) postReachabilityCheck() {
	if c.checkPosted.Swap(true) {
		return
	}
	c.conn.Post(func() {
		c.checkPosted.Store(false)
		if eventloop.Unreachable(c.conn) {
			c.net.markUnreachable(c.to, detectionDelay)
			c.net.abortConns(c.to)
		}
	})
}
