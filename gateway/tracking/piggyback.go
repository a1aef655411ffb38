package tracking

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// Piggybacker attaches the pending records for a peer to the replies that are sent to it. It implements
// peer.Piggybacker.
type Piggybacker struct{ Tracker *Tracker }

func (r Piggybacker) peer(number topology.MemberNumber) *peerState {
	r.Tracker.mu.RLock()
	defer r.Tracker.mu.RUnlock()
	return r.Tracker.peers[number]
}

// Begin implements peer.Piggybacker.
func (r Piggybacker) Begin(to topology.MemberNumber) bool {
	if r.Tracker.Keys.Load() == 0 && !r.Tracker.Broadcast.Load() {
		return false
	}
	r.Tracker.serving[to].Add(1)
	return true
}

// Next implements peer.Piggybacker.
func (r Piggybacker) Next(to topology.MemberNumber) (topic peer.Topic, records []byte) {
	if n := r.peer(to); n != nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.pending) > 0 && !n.needsResponse {
			records, n.pending = n.pending, nil
		}
	}
	return topicTracking, records
}

// End implements peer.Piggybacker. Records that were not piggybacked are sent in a separate message.
func (r Piggybacker) End(to topology.MemberNumber) {
	r.Tracker.serving[to].Add(-1)
	if n := r.peer(to); n != nil {
		n.mu.Lock()
		left := len(n.pending) > 0
		n.mu.Unlock()
		if left {
			n.startSending(r.Tracker)
		}
	}
}

// OutboundLost implements peer.Piggybacker.
func (r Piggybacker) OutboundLost(to topology.MemberNumber) {
	if n := r.peer(to); n != nil {
		n.mu.Lock()
		n.lost = true
		n.mu.Unlock()
		n.startSending(r.Tracker)
	}
}

// InboundLost implements peer.Piggybacker.
func (r Piggybacker) InboundLost(topology.MemberNumber) { r.Tracker.invalidateAllLocal(false) }
