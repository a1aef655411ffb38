package cluster

import (
	"context"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/membership"
	"github.com/troupedb/troupe/actors/transport"
)

// Gossip declares a node failed if it misses probes of 200 ms for about a second, which a busy machine can do. Acting
// on that closes the connections to the node, including those of Raft and the heartbeats, so an overloaded cluster
// would lose its quorum. Such a node therefore counts as alive for as long as it answers pings on the control
// connection.

const (
	// maxSilence is how long after its last message a node that has failed in gossip must have answered a ping. It is
	// hardly longer than gossip takes, so a node that is really gone is suspected about as soon.
	maxSilence = 1200 * time.Millisecond
	// recheckInterval is the time between a response of such a node and the next ping.
	recheckInterval = 200 * time.Millisecond
)

// onGossip records the members that gossip has reported.
func (n *nodeNetwork) onGossip(members []membership.Member) {
	for _, m := range n.nodes.update(members) {
		n.tasks.start(func() {
			for n.nodes.recordCheck(m.ID, n.stillResponds(&m)) {
				_ = awaitChange(n.tasks.ctx, nil, recheckInterval) // The next ping fails if this node is stopping.
			}
			n.store.wake()
		})
	}
	n.store.wake()
}

// stillResponds pings an incarnation that has failed in gossip.
func (n *nodeNetwork) stillResponds(m *membership.Member) bool {
	addr := controlAddr(m)
	ctx, cancel := context.WithDeadline(n.tasks.ctx, n.transport.LastHeard(addr).Add(maxSilence))
	defer cancel()
	if ctx.Err() != nil {
		return false
	}
	response, err := n.transport.Request(ctx, addr, kindPing, nil)
	return err == nil && string(response) == strconv.FormatUint(m.Incarnation, 10)
}

// handlePing responds with this node's incarnation, because another process may have taken over an address.
func (n *nodeNetwork) handlePing(context.Context, transport.From, []byte) ([]byte, error) {
	return strconv.AppendUint(nil, n.self.incarnation, 10), nil
}
