package session

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Tracking is what a client has asked for with CLIENT TRACKING.
type Tracking struct {
	Redirect              uint64 // the client that is to be told instead, 0: none
	Broadcast             bool   // it is told of all keys with one of the prefixes, whether it has read them or not
	OptIn, OptOut, NoLoop bool
	Prefixes              []string     // sorted
	Broken                *atomic.Bool // the client Redirect has gone
}

// Copies tells clients which of their copies of keys are out of date (client-side caching).
type Tracker interface {
	// Leave ends the tracking of a session.
	RemoveSession(s *Session)
	// Counts returns how many clients of this node keep copies, and how many prefixes they follow.
	Counts() (clients, prefixes int)
	// Follow makes it follow a newer directory. Calls must not overlap.
	ApplyTopology(d *topology.Topology)
	// Tick is to be called a few times a second.
	Tick()
	// Tracked tells whether any client of this node keeps copies.
	Active() bool
	// Batch makes them hear of the changes of these keys together, in this order, when tell is called or after a short time. tell
	// is nil if that is not possible.
	Batch(keys []string) (flush func())
}

// batchCopies begins a batch of the keys of a call that may write, or returns nil.
func (w *worker) batchInvalidations(call *saga.Call) (flush func()) {
	if c := w.srv.Tracker; c == nil || !c.Active() || call.Cmd.Flags&command.ReadOnly != 0 {
		return nil
	}
	var keys []string
	for _, q := range append([]saga.Queued{{Cmd: call.Cmd, Args: call.Args}}, call.Queue...) {
		for _, k := range w.keysOf(q.Cmd, q.Args) {
			keys = append(keys, string(q.Args[k.Pos]))
		}
	}
	return w.srv.Tracker.Batch(keys)
}

// leave ends what other parts of the node do for a session by its wish.
func (s *Session) detach() {
	if s.Server.Hub != nil {
		s.Server.Hub.RemoveSession(s)
	}
	if s.Tracking != nil {
		s.Server.Tracker.RemoveSession(s)
	}
	if s.Debugger != nil {
		s.Debugger.Close()
	}
}

// clientOf returns what shards are to know of who sends the next command.
func (s *Session) engineClient() engine.Client {
	client, t := engine.Client{ID: s.ID}, s.Tracking
	client.NoTouch = s.NoTouch
	if t != nil {
		client.Tracks = !t.Broadcast && (!t.OptIn || s.Caching) && (!t.OptOut || !s.Caching)
		client.NoLoop = t.NoLoop
	}
	return client
}

// ClientOf returns an open session by its id, nil if there is none on this node.
func (srv *Server) ClientByID(id uint64) *Session {
	srv.mu.Lock()
	defer srv.mu.Unlock()
	return srv.clients[id]
}

// Stale tells a client which copies it must forget.
type Invalidation struct {
	Keys           []string // nil: all
	Redirected     bool     // they are another client's
	BrokenRedirect uint64   // not that, but that this client is not there, which was to be told instead; 0: it is
}

// maxStale is of how many keys a client may still have to be told. If there are more it has to forget all.
const maxPendingInvalidations = 1 << 16

// stale is what a client is to be told.
type invalidationQueue struct {
	pending atomic.Bool
	mu      sync.Mutex
	list    []Invalidation
	keys    int
}

// TellStale tells a client which copies it must forget, behind all replies that are on their way to it: these may have
// been read before the change. It may be called from any goroutine.
func (s *Session) Invalidate(inv Invalidation) {
	t := &s.poster.invalidations
	t.mu.Lock()
	if t.keys += len(inv.Keys); inv.Keys == nil && inv.BrokenRedirect == 0 || t.keys > maxPendingInvalidations {
		inv.Redirected = inv.Redirected || slices.ContainsFunc(t.list, func(s Invalidation) bool { return s.Redirected })
		t.list, t.keys, inv.Keys, inv.BrokenRedirect = t.list[:0], 0, nil, 0
	}
	t.list = append(t.list, inv)
	first := t.pending.CompareAndSwap(false, true)
	t.mu.Unlock()
	if first {
		s.poster.postIfOpen(func() {
			s.Conn.BorrowBuffer()
			s.flushInvalidations()
			s.enforceLimits()
		})
	}
}

// tellStale writes what a client is to be told, unless it waits for a reply. Then that comes first, and endTurn after it.
func (s *Session) flushInvalidations() {
	if r := &s.Replies; r.len() > 0 && (r.muted || r.Mode != ReplyOn) || r.len() == 0 && s.Conn.Paused() && !s.isParked() {
		return
	}
	t := &s.poster.invalidations
	t.mu.Lock()
	list := t.list
	t.list, t.keys = nil, 0
	t.pending.Store(false)
	t.mu.Unlock()
	s.Conn.AwaitCommit()
	out := s.Replies.out()
	from := len(out.Buf)
	for i := range list {
		list[i].write(out, s.Subs > 0)
	}
	s.w.netOut += uint64(len(out.Buf) - from)
	if s.Replies.markImmediate(); s.Replies.len() == 0 {
		s.Replies.ProtectOutput()
	}
}

// idles tells whether a client with a paused connection waits for something that may take long, and not for a reply that
// is being made.
func (s *Session) isParked() bool {
	return s.input.held || s.blocked != nil && !s.blocked.claimed.Load()
}

const invalidateChannel = "__redis__:invalidate"

// write writes a push message, or a message to a subscriber that other clients have named. Others cannot be told.
func (t *Invalidation) write(w *reply.Writer, subscribed bool) {
	switch {
	case t.BrokenRedirect != 0:
		if w.Resp3() {
			w.Push(2)
			w.BulkString("tracking-redir-broken")
			w.Int(int64(t.BrokenRedirect))
		}
		return
	case w.Resp3():
		w.Push(2)
		w.BulkString("invalidate")
	case t.Redirected && subscribed:
		w.Array(3)
		w.BulkString("message")
		w.BulkString(invalidateChannel)
	default:
		return
	}
	if t.Keys == nil {
		w.Null()
		return
	}
	w.Array(len(t.Keys))
	for _, key := range t.Keys {
		w.BulkString(key)
	}
}

// Overlap returns a prefix that begins with another one of list, or the other way round; ok is false if there is none.
func (t *Tracking) Overlap(prefix string) (other string, ok bool) {
	i := slices.IndexFunc(t.Prefixes, func(p string) bool { n := min(len(p), len(prefix)); return p[:n] == prefix[:n] })
	if i < 0 {
		return "", false
	}
	return t.Prefixes[i], true
}
