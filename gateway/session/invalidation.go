package session

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/gateway/router"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Tracking holds the options that a client has set with CLIENT TRACKING.
type Tracking struct {
	Redirect              uint64 // ID of the client that receives the invalidations instead, or 0
	Broadcast             bool   // invalidate every key that matches a prefix, even if the client has not read it
	OptIn, OptOut, NoLoop bool
	Prefixes              []string     // sorted
	Broken                *atomic.Bool // the redirect target has disconnected
}

// Tracker sends invalidations to clients that use client-side caching.
type Tracker interface {
	router.Tracker
	// RemoveSession turns off tracking for a session.
	RemoveSession(s *Session)
}

// detach ends the session's subscriptions, tracking and debugging.
func (s *Session) detach() {
	if s.Server.hub != nil {
		s.Server.hub.RemoveSession(s)
	}
	if s.Tracking != nil {
		s.Server.tracker.RemoveSession(s)
	}
	if s.Debugger != nil {
		s.Debugger.Close()
	}
}

// engineClient returns the client attributes that shards need for the session's next command.
func (s *Session) engineClient() engine.Client {
	client, t := engine.Client{ID: s.ID}, s.Tracking
	client.NoTouch, client.HidesExpired, client.Unmetered = s.NoTouch, s.hidesExpired(), s.unmetered
	if t != nil {
		client.Tracks = !t.Broadcast && (!t.OptIn || s.Caching) && (!t.OptOut || !s.Caching)
		client.NoLoop = t.NoLoop
	}
	return client
}

// Invalidation tells a client which of its cached keys are stale.
type Invalidation struct {
	Keys           []string // nil means all keys
	Redirected     bool     // the keys were cached by another client, which redirects to this one
	BrokenRedirect uint64   // if non-zero, reports instead that this redirect target has disconnected
}

// maxPendingInvalidations limits the number of keys queued for one client. Beyond the limit, all of its keys are
// invalidated instead.
const maxPendingInvalidations = 1 << 16

// invalidationQueue holds the invalidations that have not yet been written to a client.
type invalidationQueue struct {
	pending atomic.Bool
	mu      sync.Mutex
	list    []Invalidation
	keys    int
}

// Invalidate queues an invalidation for the client. It is delivered after all replies that are in flight, because those
// may contain values read before the change. It may be called from any goroutine.
func (s *Session) Invalidate(inv Invalidation) {
	q := &s.invalidations
	q.mu.Lock()
	// An invalidation of all keys replaces everything that is queued.
	if q.keys += len(inv.Keys); inv.Keys == nil && inv.BrokenRedirect == 0 || q.keys > maxPendingInvalidations {
		inv.Redirected = inv.Redirected ||
			slices.ContainsFunc(q.list, func(s Invalidation) bool { return s.Redirected })
		q.list, q.keys, inv.Keys, inv.BrokenRedirect = q.list[:0], 0, nil, 0
	}
	q.list = append(q.list, inv)
	first := q.pending.CompareAndSwap(false, true)
	q.mu.Unlock()
	if first {
		s.poster.PostIfOpen(func() {
			s.Conn.BorrowBuffer()
			s.flushInvalidations()
			s.enforceLimits()
		})
	}
}

// flushInvalidations writes the queued invalidations. If they cannot be ordered after a reply that the client is
// waiting for, it does nothing, and endIteration writes them after that reply.
func (s *Session) flushInvalidations() {
	if r := &s.Replies; r.Len() > 0 && (r.Suppressing() || s.router.MayWithdraw()) ||
		r.Len() == 0 && s.Conn.Paused() && !s.isParked() {
		return
	}
	q := &s.invalidations
	q.mu.Lock()
	list := q.list
	q.list, q.keys = nil, 0
	q.pending.Store(false)
	q.mu.Unlock()
	s.Conn.AwaitCommit()
	out := s.Replies.Out()
	start := len(out.Buf)
	for i := range list {
		list[i].write(out, s.Subs > 0)
	}
	s.Replies.CountOutput(len(out.Buf) - start)
	s.Replies.MarkImmediate()
	if s.Replies.Len() == 0 {
		s.Replies.ProtectOutput()
	}
}

// isParked reports whether a paused client is waiting for an event that may take a long time, as opposed to a reply
// that is being computed.
func (s *Session) isParked() bool {
	return s.input.held || s.blocked != nil && !s.blocked.claimed.Load()
}

const invalidateChannel = "__redis__:invalidate"

// write writes the invalidation as a RESP3 push message, or as a pub/sub message for a subscribed RESP2 client that is
// a redirect target. Other RESP2 clients cannot receive invalidations.
func (inv *Invalidation) write(w *reply.Writer, subscribed bool) {
	switch {
	case inv.BrokenRedirect != 0:
		if w.Resp3() {
			w.Push(2)
			w.BulkString("tracking-redir-broken")
			w.Int(int64(inv.BrokenRedirect))
		}
		return
	case w.Resp3():
		w.Push(2)
		w.BulkString("invalidate")
	case inv.Redirected && subscribed:
		w.Array(3)
		w.BulkString("message")
		w.BulkString(invalidateChannel)
	default:
		return
	}
	if inv.Keys == nil {
		w.Null()
		return
	}
	w.Array(len(inv.Keys))
	for _, key := range inv.Keys {
		w.BulkString(key)
	}
}

// Overlap returns a tracked prefix that overlaps the given one, meaning that one of the two starts with the other. ok
// is false if there is none.
func (t *Tracking) Overlap(prefix string) (other string, ok bool) {
	i := slices.IndexFunc(t.Prefixes, func(p string) bool { n := min(len(p), len(prefix)); return p[:n] == prefix[:n] })
	if i < 0 {
		return "", false
	}
	return t.Prefixes[i], true
}
