package pubsub

import (
	"time"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// wait is a client that waits until all peers know what it listens to.
type confirmation struct {
	version uint64
	done    func()
	timer   *time.Timer
}

// confirm holds back what s was answered from start on until all nodes know its subscriptions: who
// publishes anywhere after the client has read the answer reaches it. Messages to s wait behind it.
func (h *Hub) confirm(s *session.Session, sub *subscriber, start int) {
	h.syncPeers()
	if sub == nil || h.peersInSync() {
		return
	}
	held := append([]byte(nil), s.Conn.W.Buf[start:]...)
	s.Conn.W.Buf = s.Conn.W.Buf[:start]
	sub.setHeld(true)
	respond := s.Postpone()
	h.awaitPeers(func() {
		respond(func(*reply.Writer) {
			s.Conn.W.Raw(held)
			s.Server.Stats.NetOut.Add(uint64(len(held)))
			sub.setHeld(false)
			sub.flushQueue()
		})
	})
}

// known tells whether all peers know all listeners.
func (h *Hub) peersInSync() bool {
	h.mu.RLock()
	defer h.mu.RUnlock()
	return h.minAckedVersion() == h.version
}

// floor returns the version of the listeners that all peers know, apart from late and suspected ones.
func (h *Hub) minAckedVersion() uint64 {
	floor := h.version
	for _, p := range h.peers {
		if !p.outbound.late && !h.server.PeerNet.Suspected(p.number) {
			floor = min(floor, p.outbound.acked)
		}
	}
	return floor
}

// await calls done once, on any goroutine, when all peers know the listeners as they are now, or
// confirmPatience is over.
func (h *Hub) awaitPeers(done func()) {
	h.mu.Lock()
	w := &confirmation{version: h.version, done: done}
	w.timer = time.AfterFunc(confirmTimeout, func() { h.expireWait(w.version) })
	h.confirmations = append(h.confirmations, w) // in the order of versions
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
}

// overdue ends the wait for a version: peers that do not know it are late.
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

// confirmed removes and returns the waits that are over. The caller runs them once it has unlocked the hub.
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
	for _, w := range due {
		w.timer.Stop()
		w.done()
	}
}
