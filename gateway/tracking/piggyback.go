package tracking

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// Piggybacker attaches a peer node's pending tracking records to the replies sent to that node. It implements
// peer.Piggybacker.
type Piggybacker struct{ Tracker *Tracker }

func (pb Piggybacker) peer(number topology.MemberNumber) *peerState {
	pb.Tracker.mu.RLock()
	defer pb.Tracker.mu.RUnlock()
	return pb.Tracker.peers[number]
}

// Begin implements peer.Piggybacker.
func (pb Piggybacker) Begin(to topology.MemberNumber) bool {
	if pb.Tracker.Keys.Load() == 0 && !pb.Tracker.Broadcast.Load() {
		return false
	}
	pb.Tracker.serving[to].Add(1)
	return true
}

// Next implements peer.Piggybacker.
func (pb Piggybacker) Next(to topology.MemberNumber) (topic peer.Topic, records []byte) {
	if p := pb.peer(to); p != nil {
		p.mu.Lock()
		defer p.mu.Unlock()
		if len(p.pending) > 0 && !p.needsResponse {
			records, p.pending = p.pending, nil
		}
	}
	return topicTracking, records
}

// End implements peer.Piggybacker. Records that were not piggybacked are sent in a separate message.
func (pb Piggybacker) End(to topology.MemberNumber) {
	pb.Tracker.serving[to].Add(-1)
	if p := pb.peer(to); p != nil {
		p.mu.Lock()
		hasPending := len(p.pending) > 0
		p.mu.Unlock()
		if hasPending {
			p.startSending(pb.Tracker)
		}
	}
}

// OutboundLost implements peer.Piggybacker.
func (pb Piggybacker) OutboundLost(to topology.MemberNumber) {
	if p := pb.peer(to); p != nil {
		p.mu.Lock()
		p.lost = true
		p.mu.Unlock()
		p.startSending(pb.Tracker)
	}
}

// InboundLost implements peer.Piggybacker.
func (pb Piggybacker) InboundLost(topology.MemberNumber) { pb.Tracker.invalidateAllLocal(false) }
