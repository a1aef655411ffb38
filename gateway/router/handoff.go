package router

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
)

// Handoffs tracks the blocked calls to which a shard has handed a ready key, and which this node is running again. The
// client that made the key ready receives its reply only after those calls end. As in Redis, it therefore observes all
// the consequences of its command. Handoffs is safe for concurrent use.
type Handoffs struct {
	started atomic.Uint64

	mu      sync.Mutex
	active  []uint64 // sequence numbers of the unfinished handoffs
	waiting []handoffWaiter
}

// handoffWaiter is a reply that is waiting for handoffs to finish.
type handoffWaiter struct {
	upTo     uint64 // the last handoff to wait for
	followUp bool   // afterwards, also wait for the handoffs that those have triggered
	f        func()
}

// Begin registers a handoff and returns its sequence number.
func (h *Handoffs) Begin() uint64 {
	h.mu.Lock()
	defer h.mu.Unlock()
	n := h.started.Add(1)
	h.active = append(h.active, n)
	return n
}

// End records that the client of a handoff has been served or has blocked again.
func (h *Handoffs) End(n uint64) {
	h.mu.Lock()
	h.active = slices.DeleteFunc(h.active, func(other uint64) bool { return other == n })
	due := h.takeReady()
	h.mu.Unlock()
	for _, f := range due {
		f()
	}
}

// idle reports whether all handoffs have ended.
func (h *Handoffs) idle() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return len(h.active) == 0
}

// after calls f after two rounds of handoffs have ended: first those that have already started, and then those that
// started during the first round. It does not wait for later ones, because there may never be a time without handoffs.
func (h *Handoffs) after(f func()) {
	h.mu.Lock()
	h.waiting = append(h.waiting, handoffWaiter{upTo: h.started.Load(), followUp: true, f: f})
	due := h.takeReady()
	h.mu.Unlock()
	for _, f := range due {
		f()
	}
}

// takeReady removes the waiters whose handoffs have ended and returns their callbacks.
func (h *Handoffs) takeReady() (due []func()) {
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

// deferReplyForHandoffs holds back a reply until the blocked clients that its command woke have been served. The
// command must have run inline, and its reply begins at the given offset in the output.
func (rt *Router) deferReplyForHandoffs(info *command.Info, start int) {
	rt.UnlockShard()
	rt.node.Sagas.RunHandoffs()
	if rt.node.Handoffs.idle() {
		return
	}
	out := rt.replies.Out()
	reply := slices.Clone(out.Buf[start:])
	out.Buf = out.Buf[:start]
	rt.completeAfterHandoffs(rt.begin(info, rt.topology()), reply)
	rt.replies.PauseUntilDrained()
}

// completeAfterHandoffs completes a command that has run once the current handoffs have ended. Until then, no later
// command starts. The reply waits for the commit, as the output of every posted function does.
func (rt *Router) completeAfterHandoffs(ticket uint64, reply []byte) {
	rt.markRunning(rt.replies.Find(ticket))
	rt.wave.addUnordered(access{effects: saga.Unbounded})
	rt.node.Handoffs.after(func() { rt.poster.PostIfOpen(func() { rt.complete(ticket, reply) }) })
}
