package tracking

import (
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
)

// Riders lets what another node is to be told ride with the replies to it. It implements peer.Riders.
type Piggybacker struct{ Tracker *Tracker }

func (r Piggybacker) peer(number directory.MemberNumber) *peerState {
	r.Tracker.mu.RLock()
	defer r.Tracker.mu.RUnlock()
	return r.Tracker.peers[number]
}

// Board implements peer.Riders.
func (r Piggybacker) Begin(to directory.MemberNumber) bool {
	if r.Tracker.Keys.Load() == 0 && !r.Tracker.Broadcast.Load() {
		return false
	}
	r.Tracker.serving[to].Add(1)
	return true
}

// Take implements peer.Riders.
func (r Piggybacker) Next(to directory.MemberNumber) (topic peer.Topic, records []byte) {
	if n := r.peer(to); n != nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.pending) > 0 && !n.needsResponse {
			records, n.pending = n.pending, nil
		}
	}
	return topicTracking, records
}

// Alight implements peer.Riders: what has not ridden goes by itself.
func (r Piggybacker) End(to directory.MemberNumber) {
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

// Dropped implements peer.Riders.
func (r Piggybacker) OutboundLost(to directory.MemberNumber) {
	if n := r.peer(to); n != nil {
		n.mu.Lock()
		n.lost = true
		n.mu.Unlock()
		n.startSending(r.Tracker)
	}
}

// Missed implements peer.Riders.
func (r Piggybacker) InboundLost(directory.MemberNumber) { r.Tracker.invalidateAllLocal(false) }
