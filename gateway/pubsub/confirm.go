package pubsub

import (
	"time"

	"github.com/troupedb/troupe/gateway/session"
)

// confirmation represents a client that is waiting for all peer nodes to acknowledge its subscription change.
type confirmation struct {
	version uint64
	done    func()
	timer   *time.Timer
}

// confirm sends the changed subscriptions to all peer nodes, and holds back the session's output until they have
// acknowledged them. Once the client has read its reply, the change therefore applies to every later message, whichever
// node it is published on. confirm reports whether the session has to wait.
func (h *Hub) confirm(s *session.Session) (waits bool) {
	h.syncPeers()
	if s.Conn.Closing() || h.peersInSync() {
		return false
	}
	s.Conn.Cork()
	h.awaitPeers(s.Conn.Uncork)
	return true
}

// peersInSync reports whether all responsive peers know this node's current subscriptions.
func (h *Hub) peersInSync() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.minAckedVersion() == h.version
}

// minAckedVersion returns the highest subscription version that all peers have acknowledged. It ignores peers that have
// missed confirmTimeout or are suspected to have failed.
func (h *Hub) minAckedVersion() uint64 {
	floor := h.version
	for _, p := range h.peers {
		if !p.outbound.late && !h.net.Suspected(p.number) {
			floor = min(floor, p.outbound.acked)
		}
	}
	return floor
}

// awaitPeers calls done once, on any goroutine, when all peers know the current subscriptions or confirmTimeout has
// elapsed.
func (h *Hub) awaitPeers(done func()) {
	h.mu.Lock()
	c := &confirmation{version: h.version, done: done}
	c.timer = time.AfterFunc(confirmTimeout, func() { h.expireWait(c.version) })
	h.confirmations = append(h.confirmations, c) // stays sorted by version
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
}

// expireWait ends the wait for version. It marks every peer that has not acknowledged that version as late.
func (h *Hub) expireWait(version uint64) {
	h.mu.Lock()
	for _, p := range h.peers {
		if p.outbound.acked < version {
			p.outbound.late = true
		}
	}
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
}

// takeConfirmed removes and returns the confirmations that are complete. The caller runs them after unlocking the hub.
func (h *Hub) takeConfirmed() (due []*confirmation) {
	if len(h.confirmations) == 0 {
		return nil
	}
	floor, n := h.minAckedVersion(), 0
	for n < len(h.confirmations) && h.confirmations[n].version <= floor {
		n++
	}
	due = h.confirmations[:n:n]
	h.confirmations = h.confirmations[n:]
	if len(h.confirmations) == 0 {
		h.confirmations = nil
	}
	return due
}

func runConfirmations(due []*confirmation) {
	for _, c := range due {
		c.timer.Stop()
		c.done()
	}
}
