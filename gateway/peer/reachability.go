package peer

import (
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/eventloop"
)

const (
	// lookEvery is how often a stream looks whether the way to its peer is lost.
	reachabilityInterval = time.Second
	// lostFor is about how long a way has been lost when a stream finds that out.
	detectionDelay = 3500 * time.Millisecond
)

// reach is what is known of the ways to peers, by their numbers.
type reachability struct {
	suspected        [topology.MaxMembers + 1]atomic.Bool
	unreachableSince [topology.MaxMembers + 1]atomic.Pointer[time.Time] // since when there is no way; nil: there is one
}

// Suspected tells whether a peer is suspected to be down.
func (r *reachability) Suspected(number topology.MemberNumber) bool {
	return r.suspected[number].Load()
}

// Unreached returns for how many milliseconds there has been no way to a peer that is not down, 0 if there is one.
func (r *reachability) UnreachableMillis(number topology.MemberNumber) int64 {
	if since := r.unreachableSince[number].Load(); since != nil {
		return time.Since(*since).Milliseconds()
	}
	return 0
}

// lose notes that the way to a peer was lost so long ago, unless that is known. It holds until a stream is opened.
func (r *reachability) markUnreachable(number topology.MemberNumber, ago time.Duration) {
	r.unreachableSince[number].CompareAndSwap(nil, new(time.Now().Add(-ago)))
}

// watch ends all streams to a peer once one of them has lost its way, on whose loop it runs. Neither gossip nor the catalog tell of that as long as other
// nodes reach the peer, and requests would wait until the way is back.
func (c *outboundConn) watchReachability() {
	time.AfterFunc(reachabilityInterval, func() {
		c.conn.Post(func() {
			if eventloop.Unreachable(c.conn) {
				c.net.markUnreachable(c.to, detectionDelay)
				c.net.abortConns(c.to)
				return
			}
			c.watchReachability()
		})
	})
}
