package tracking

import (
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
)

// Riders lets what another node is to be told ride with the replies to it. It implements peer.Riders.
type Riders struct{ Tracker *Tracker }

func (r Riders) node(number directory.MemberNumber) *node {
	r.Tracker.mu.RLock()
	defer r.Tracker.mu.RUnlock()
	return r.Tracker.nodes[number]
}

// Board implements peer.Riders.
func (r Riders) Board(to directory.MemberNumber) bool {
	if r.Tracker.Keys.Load() == 0 && !r.Tracker.Broadcast.Load() {
		return false
	}
	r.Tracker.boarded[to].Add(1)
	return true
}

// Take implements peer.Riders.
func (r Riders) Take(to directory.MemberNumber) (topic peer.Topic, records []byte) {
	if n := r.node(to); n != nil {
		n.mu.Lock()
		defer n.mu.Unlock()
		if len(n.untold) > 0 && !n.needsResponse {
			records, n.untold = n.untold, nil
		}
	}
	return topicCopies, records
}

// Alight implements peer.Riders: what has not ridden goes by itself.
func (r Riders) Alight(to directory.MemberNumber) {
	r.Tracker.boarded[to].Add(-1)
	if n := r.node(to); n != nil {
		n.mu.Lock()
		left := len(n.untold) > 0
		n.mu.Unlock()
		if left {
			n.start(r.Tracker)
		}
	}
}

// Dropped implements peer.Riders.
func (r Riders) Dropped(to directory.MemberNumber) {
	if n := r.node(to); n != nil {
		n.mu.Lock()
		n.lost = true
		n.mu.Unlock()
		n.start(r.Tracker)
	}
}

// Missed implements peer.Riders.
func (r Riders) Missed(directory.MemberNumber) { r.Tracker.forgetHere(false) }
