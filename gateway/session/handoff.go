package session

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
)

// handovers are the blocked clients of this node that a shard has given a key, so that their commands run again as sagas.
// Who has made the key ready gets its reply after that, and so finds done whatever follows from its command, as in Redis.
type handoffs struct {
	started atomic.Uint64

	mu      sync.Mutex
	active  []uint64 // numbers of those that have not ended
	waiting []handoffWaiter
}

// aftermath is a reply that waits for handovers.
type handoffWaiter struct {
	upTo     uint64 // the last of those that it waits for
	followUp bool   // and then for those which these have led to
	f        func()
}

// begin notes a handover, and returns its number.
func (h *handoffs) begin() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.started.Add(1)
	h.active = append(h.active, n)
	return n
}

// end notes that the client was served, or waits again.
func (h *handoffs) end(n uint64) {
	h.mu.Lock()
	h.active = slices.DeleteFunc(h.active, func(o uint64) bool { return o == n })
	due := h.takeReady()
	h.mu.Unlock()
	for _, f := range due {
		f()
	}
}

// after calls f once all handovers have ended that have begun, and then those that had begun by that time. Later ones are
// not waited for: there may always be some.
func (h *handoffs) after(f func()) {
	h.mu.Lock()
	h.waiting = append(h.waiting, handoffWaiter{upTo: h.started.Load(), followUp: true, f: f})
	due := h.takeReady()
	h.mu.Unlock()
	for _, f := range due {
		f()
	}
}

// due takes out what has waited long enough.
func (h *handoffs) takeReady() (due []func()) {
	ended := func(w *handoffWaiter) bool { return len(h.active) == 0 || slices.Min(h.active) > w.upTo }
	h.waiting = slices.DeleteFunc(h.waiting, func(w handoffWaiter) bool {
		if ended(&w) && !w.followUp {
			due = append(due, w.f)
			return true
		}
		return false
	})
	for i := range h.waiting {
		if w := &h.waiting[i]; ended(w) {
			w.upTo, w.followUp = h.started.Load(), false
		}
	}
	if len(h.active) == 0 && len(h.waiting) > 0 {
		return append(due, h.takeReady()...)
	}
	return due
}

// behind calls f once a shard has done what it was told so far: at once if it is idle.
func afterQueued(h *shard.Handle, f func()) {
	if !h.Mailbox.TryLock() {
		h.Send(shard.Func(func(*engine.Engine) { f() }))
		return
	}
	h.Mailbox.Unlock()
	f()
}

// followed keeps back the reply of a command that has run at once, from start on, until clients that it has woken are served.
func (r *router) deferReplyForHandoffs(info *command.Info, start int) {
	s := r.s
	out := s.Replies.out()
	reply, after := slices.Clone(out.Buf[start:]), out.After
	out.Buf = out.Buf[:start]
	r.unlockShard()
	ticket := s.inflight.begin(info)
	s.Replies.pauseUntilDrained()
	s.Server.admission.handoffs.after(func() {
		s.poster.postIfOpen(func() {
			s.Conn.W.After = max(s.Conn.W.After, after)
			s.inflight.complete(ticket, reply)
		})
	})
}
