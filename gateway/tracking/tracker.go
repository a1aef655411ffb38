package tracking

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
)

// Tracker is the node's part of client-side caching.
type Tracker struct {
	engine.Tracking
	server *session.Server

	mu      sync.RWMutex
	clients map[*session.Session]*session.Tracking
	byID    map[uint64]*session.Session
	wide    []*session.Session               // those that are told of all keys with a prefix
	nodes   map[directory.MemberNumber]*node // the others
	version uint64                           // grows with the prefixes of wide
	waits   []*wait

	batches

	// boarded counts the streams of each node that are served just now: what that is to be told waits for their replies.
	boarded [directory.MaxMembers + 1]atomic.Int32
}

// New returns a tracker without clients. Attach joins it to its node.
func New() *Tracker {
	t := &Tracker{
		clients: map[*session.Session]*session.Tracking{}, byID: map[uint64]*session.Session{},
		nodes: map[directory.MemberNumber]*node{},
	}
	t.Invalidate, t.flush = t.tell, t.tellClients
	return t
}

// Attach joins the tracker to its node, once, before there are clients.
func (t *Tracker) Attach(srv *session.Server) {
	t.server, srv.Copies = srv, t
	srv.Env.InvalidateAll = t.ForgetAll
	srv.PeerNet.Listen(topicCopies, t.receive)
}

// Counts implements session.Copies.
func (t *Tracker) Counts() (clients, prefixes int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.clients), len(t.prefixes())
}

// prefixes returns those that clients of this node follow. The caller holds the lock.
func (t *Tracker) prefixes() []string {
	all := map[string]struct{}{}
	for _, s := range t.wide {
		for _, p := range t.clients[s].Prefixes {
			all[p] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// follow gives a session a mode, nil: none. It is called on the session's loop.
func (t *Tracker) follow(s *session.Session, mode *session.Tracking) {
	s.Tracking = mode
	t.mu.Lock()
	defer t.mu.Unlock()
	was := t.clients[s]
	if mode == nil {
		delete(t.clients, s)
		delete(t.byID, s.ID)
	} else {
		t.clients[s], t.byID[s.ID] = mode, s
	}
	t.tracked.Store(len(t.clients) > 0)
	wide, is := was != nil && was.Broadcast, mode != nil && mode.Broadcast
	if wide && !is {
		t.wide = slices.DeleteFunc(t.wide, func(o *session.Session) bool { return o == s })
	} else if is && !wide {
		t.wide = append(t.wide, s)
	}
	if wide || is {
		t.version++
	}
}

// Leave implements session.Copies.
func (t *Tracker) Leave(s *session.Session) {
	wide := s.Tracking.Broadcast
	if t.follow(s, nil); wide {
		t.spread()
		t.refollow(func() {})
	}
}

// ForgetAll makes all clients of all nodes forget all copies.
func (t *Tracker) ForgetAll() {
	t.forgetHere(false)
	for _, n := range t.others() {
		n.add(t, func(b []byte) []byte { return append(b, recordForget) })
	}
}

// others returns the other nodes.
func (t *Tracker) others() []*node {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.nodes))
}

// has tells whether a node is still the one that it was.
func (t *Tracker) has(n *node) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.nodes[n.number] == n
}

// prefixesNow returns what clients of this node follow, and the version of that.
func (t *Tracker) prefixesNow() (list []string, version uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.prefixes(), t.version
}

// known returns the version of the prefixes.
func (t *Tracker) known() uint64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.version
}

// forgetHere makes this node's clients forget all copies, or only those that follow prefixes.
func (t *Tracker) forgetHere(wide bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for s, mode := range t.clients {
		if !wide || mode.Broadcast {
			t.send(s, mode, nil)
		}
	}
}

// send tells a client, or the one that it has named, to forget copies; nil: all. The caller holds the lock.
func (t *Tracker) send(s *session.Session, mode *session.Tracking, keys []string) {
	if mode.Redirect == 0 {
		s.Invalidate(session.Stale{Keys: keys})
		return
	}
	at := nodeOf(mode.Redirect)
	n := t.nodes[at]
	to := t.server.ClientByID(mode.Redirect)
	switch {
	case to != nil:
		to.Invalidate(session.Stale{Keys: keys, Redirected: true})
	case n != nil:
		n.add(t, func(b []byte) []byte {
			n.needsResponse = true
			return appendRedirected(b, mode.Redirect, keys)
		})
	default:
		broken(s, mode)
	}
}

// redirected tells clients of this node what others have redirected to them, and returns an answer with those that are gone.
func (t *Tracker) redirected(list []redirected) []byte {
	response := []byte{answerTaken}
	for _, r := range list {
		if to := t.server.ClientByID(r.to); to != nil {
			to.Invalidate(session.Stale{Keys: r.keys, Redirected: true})
		} else {
			response = binary.AppendUvarint(response, r.to)
		}
	}
	return response
}

// breakRedirect tells the clients that have named another one that it is gone.
func (t *Tracker) breakRedirect(to uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for s, mode := range t.clients {
		if mode.Redirect == to {
			broken(s, mode)
		}
	}
}

// broken tells a client that the one that it has named is gone.
func broken(s *session.Session, mode *session.Tracking) {
	mode.Broken.Store(true)
	s.Invalidate(session.Stale{Gone: mode.Redirect})
}

// tell implements engine.Tracking.
func (t *Tracker) tell(changes []engine.Invalidation) {
	t.here(changes, changes)
	for _, n := range t.others() {
		n.add(t, func(b []byte) []byte { return n.appendChanges(b, changes) })
	}
}

// here tells clients of this node of changes of keys that they have read, or whose prefix they follow.
// Changes of the keys of its sagas wait for these to end.
func (t *Tracker) here(changes, wide []engine.Invalidation) {
	t.tellClients(t.batches.keep(changes, false), t.batches.keep(wide, true))
}

func (t *Tracker) tellClients(changes, wide []engine.Invalidation) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for i := range changes {
		c := &changes[i]
		for _, id := range c.Readers {
			s := t.byID[id]
			if mode := t.clients[s]; mode != nil && !mode.Broadcast && (c.Writer != id || !mode.NoLoop) {
				t.send(s, mode, []string{string(c.Key)})
			}
		}
	}
	t.broadcast(wide)
}

// broadcast tells the clients that follow prefixes, each in one message for each of its prefixes.
func (t *Tracker) broadcast(changes []engine.Invalidation) {
	for _, s := range t.wide {
		mode := t.clients[s]
		for _, prefix := range mode.Prefixes {
			var keys []string
			seen := map[string]bool{}
			for i := range changes {
				c := &changes[i]
				if c.Evicted || c.Writer == s.ID && mode.NoLoop || !hasPrefix(c.Key, prefix) || seen[string(c.Key)] {
					continue
				}
				key := string(c.Key)
				keys, seen[key] = append(keys, key), true
			}
			if keys != nil {
				t.send(s, mode, keys)
			}
		}
	}
}

// hasPrefix does not copy the key, which may be long and is compared with every prefix.
func hasPrefix(key []byte, prefix string) bool {
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

// refollow makes the shards tell of all changes, if anybody wants to know of them, and calls then when all do.
func (t *Tracker) refollow(then func()) {
	t.mu.RLock()
	all := len(t.wide) > 0
	for _, n := range t.nodes {
		all = all || n.follows()
	}
	t.mu.RUnlock()
	if t.Broadcast.Swap(all) == all {
		then()
		return
	}
	var left countdown
	left.begin(len(t.server.Env.Shards), then)
	t.server.EachShard(func(e *engine.Engine) {
		e.UpdateBroadcastTracking()
		left.done()
	})
}

// countdown calls a function when so many things are done.
type countdown struct {
	mu   sync.Mutex
	left int
	then func()
}

func (c *countdown) begin(n int, then func()) {
	if c.left, c.then = n, then; n == 0 {
		then()
	}
}

func (c *countdown) done() {
	c.mu.Lock()
	c.left--
	last := c.left == 0
	c.mu.Unlock()
	if last {
		c.then()
	}
}

// wait is a client that waits until all peers know its prefixes.
type wait struct {
	version uint64
	done    func()
	timer   *time.Timer
}

// patience is how long a client waits for peers that do not answer. They are told once they do, and the client then has
// to forget all copies.
const prefixSyncTimeout = 2 * time.Second

// await calls done, on any goroutine, when all peers that answer know the prefixes as they are now.
func (t *Tracker) await(done func()) {
	t.mu.Lock()
	w := &wait{version: t.version, done: done}
	w.timer = time.AfterFunc(prefixSyncTimeout, func() { t.settle(w) })
	t.waits = append(t.waits, w)
	t.mu.Unlock()
	t.spread()
	t.settle(nil)
}

// settle ends the waits that are over, and that of late.
func (t *Tracker) settle(late *wait) {
	t.mu.Lock()
	floor := t.version
	for _, n := range t.nodes {
		floor = min(floor, n.knows(t.server.PeerNet))
	}
	var due []*wait
	t.waits = slices.DeleteFunc(t.waits, func(w *wait) bool {
		over := w.version <= floor || w == late
		if over {
			due = append(due, w)
		}
		return over
	})
	for _, n := range t.nodes {
		if len(due) > 0 {
			n.skip(due[len(due)-1].version)
		}
	}
	t.mu.Unlock()
	for _, w := range due {
		w.timer.Stop()
		w.done()
	}
}

var _ session.Copies = (*Tracker)(nil)
