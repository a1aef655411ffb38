package tracking

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
)

// Tracker is the node's part of client-side caching.
type Tracker struct {
	engine.Tracking
	server *session.Server

	mu               sync.RWMutex
	clients          map[*session.Session]*session.Tracking
	byID             map[uint64]*session.Session
	broadcastClients []*session.Session                   // those that are told of all keys with a prefix
	peers            map[topology.MemberNumber]*peerState // the others
	version          uint64                               // grows with the prefixes of wide
	waits            []*prefixWait

	batches

	// boarded counts the streams of each node that are served just now: what that is to be told waits for their replies.
	serving [topology.MaxMembers + 1]atomic.Int32
}

// New returns a tracker without clients. Attach joins it to its node.
func New() *Tracker {
	t := &Tracker{
		clients: map[*session.Session]*session.Tracking{}, byID: map[uint64]*session.Session{},
		peers: map[topology.MemberNumber]*peerState{},
	}
	t.Invalidate, t.flush = t.onChanges, t.notifyClients
	return t
}

// Attach joins the tracker to its node, once, before there are clients.
func (t *Tracker) Attach(srv *session.Server) {
	t.server, srv.Tracker = srv, t
	srv.Env.InvalidateAll = t.InvalidateAll
	srv.PeerNet.Listen(topicTracking, t.receive)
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
	for _, s := range t.broadcastClients {
		for _, p := range t.clients[s].Prefixes {
			all[p] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(all))
}

// follow gives a session a mode, nil: none. It is called on the session's loop.
func (t *Tracker) setMode(s *session.Session, mode *session.Tracking) {
	s.Tracking = mode
	t.mu.Lock()
	defer t.mu.Unlock()
	prev := t.clients[s]
	if mode == nil {
		delete(t.clients, s)
		delete(t.byID, s.ID)
	} else {
		t.clients[s], t.byID[s.ID] = mode, s
	}
	t.active.Store(len(t.clients) > 0)
	wasBroadcast, isBroadcast := prev != nil && prev.Broadcast, mode != nil && mode.Broadcast
	if wasBroadcast && !isBroadcast {
		t.broadcastClients = slices.DeleteFunc(t.broadcastClients, func(o *session.Session) bool { return o == s })
	} else if isBroadcast && !wasBroadcast {
		t.broadcastClients = append(t.broadcastClients, s)
	}
	if wasBroadcast || isBroadcast {
		t.version++
	}
}

// Leave implements session.Copies.
func (t *Tracker) RemoveSession(s *session.Session) {
	broadcast := s.Tracking.Broadcast
	if t.setMode(s, nil); broadcast {
		t.syncPeers()
		t.updateTrackAll(func() {})
	}
}

// ForgetAll makes all clients of all nodes forget all copies.
func (t *Tracker) InvalidateAll() {
	t.invalidateAllLocal(false)
	for _, n := range t.peerList() {
		n.enqueue(t, func(b []byte) []byte { return append(b, recordInvalidateAll) })
	}
}

// others returns the other nodes.
func (t *Tracker) peerList() []*peerState {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.peers))
}

// has tells whether a node is still the one that it was.
func (t *Tracker) isCurrent(n *peerState) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[n.number] == n
}

// prefixesNow returns what clients of this node follow, and the version of that.
func (t *Tracker) prefixSnapshot() (list []string, version uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.prefixes(), t.version
}

// known returns the version of the prefixes.
func (t *Tracker) prefixVersion() uint64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.version
}

// forgetHere makes this node's clients forget all copies, or only those that follow prefixes.
func (t *Tracker) invalidateAllLocal(broadcastOnly bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for s, mode := range t.clients {
		if !broadcastOnly || mode.Broadcast {
			t.invalidate(s, mode, nil)
		}
	}
}

// send tells a client, or the one that it has named, to forget copies; nil: all. The caller holds the lock.
func (t *Tracker) invalidate(s *session.Session, mode *session.Tracking, keys []string) {
	if mode.Redirect == 0 {
		s.Invalidate(session.Invalidation{Keys: keys})
		return
	}
	at := nodeOf(mode.Redirect)
	n := t.peers[at]
	to := t.server.ClientByID(mode.Redirect)
	switch {
	case to != nil:
		to.Invalidate(session.Invalidation{Keys: keys, Redirected: true})
	case n != nil:
		n.enqueue(t, func(b []byte) []byte {
			n.needsResponse = true
			return appendRedirected(b, mode.Redirect, keys)
		})
	default:
		notifyRedirectBroken(s, mode)
	}
}

// redirected tells clients of this node what others have redirected to them, and returns an answer with those that are gone.
func (t *Tracker) deliverRedirected(list []redirectedKeys) []byte {
	response := []byte{statusAccepted}
	for _, r := range list {
		if to := t.server.ClientByID(r.to); to != nil {
			to.Invalidate(session.Invalidation{Keys: r.keys, Redirected: true})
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
			notifyRedirectBroken(s, mode)
		}
	}
}

// broken tells a client that the one that it has named is gone.
func notifyRedirectBroken(s *session.Session, mode *session.Tracking) {
	mode.Broken.Store(true)
	s.Invalidate(session.Invalidation{BrokenRedirect: mode.Redirect})
}

// tell implements engine.Tracking.
func (t *Tracker) onChanges(changes []engine.Invalidation) {
	t.deliverLocal(changes, changes)
	for _, n := range t.peerList() {
		n.enqueue(t, func(b []byte) []byte { return n.appendChanges(b, changes) })
	}
}

// here tells clients of this node of changes of keys that they have read, or whose prefix they follow.
// Changes of the keys of its sagas wait for these to end.
func (t *Tracker) deliverLocal(changes, broadcast []engine.Invalidation) {
	t.notifyClients(t.batches.absorb(changes, false), t.batches.absorb(broadcast, true))
}

func (t *Tracker) notifyClients(changes, broadcast []engine.Invalidation) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for i := range changes {
		c := &changes[i]
		for _, id := range c.Readers {
			s := t.byID[id]
			if mode := t.clients[s]; mode != nil && !mode.Broadcast && (c.Writer != id || !mode.NoLoop) {
				t.invalidate(s, mode, []string{string(c.Key)})
			}
		}
	}
	t.broadcast(broadcast)
}

// broadcast tells the clients that follow prefixes, each in one message for each of its prefixes.
func (t *Tracker) broadcast(changes []engine.Invalidation) {
	for _, s := range t.broadcastClients {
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
				t.invalidate(s, mode, keys)
			}
		}
	}
}

// hasPrefix does not copy the key, which may be long and is compared with every prefix.
func hasPrefix(key []byte, prefix string) bool {
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

// refollow makes the shards tell of all changes, if anybody wants to know of them, and calls then when all do.
func (t *Tracker) updateTrackAll(then func()) {
	t.mu.RLock()
	all := len(t.broadcastClients) > 0
	for _, n := range t.peers {
		all = all || n.hasPrefixes()
	}
	t.mu.RUnlock()
	if t.Broadcast.Swap(all) == all {
		then()
		return
	}
	var left countdown
	left.start(len(t.server.Env.Shards), then)
	t.server.EachShard(func(e *engine.Engine) {
		e.UpdateBroadcastTracking()
		left.done()
	})
}

// countdown calls a function when so many things are done.
type countdown struct {
	mu        sync.Mutex
	remaining int
	then      func()
}

func (c *countdown) start(n int, then func()) {
	if c.remaining, c.then = n, then; n == 0 {
		then()
	}
}

func (c *countdown) done() {
	c.mu.Lock()
	c.remaining--
	last := c.remaining == 0
	c.mu.Unlock()
	if last {
		c.then()
	}
}

// wait is a client that waits until all peers know its prefixes.
type prefixWait struct {
	version uint64
	done    func()
	timer   *time.Timer
}

// patience is how long a client waits for peers that do not answer. They are told once they do, and the client then has
// to forget all copies.
const prefixSyncTimeout = 2 * time.Second

// await calls done, on any goroutine, when all peers that answer know the prefixes as they are now.
func (t *Tracker) awaitPeers(done func()) {
	t.mu.Lock()
	w := &prefixWait{version: t.version, done: done}
	w.timer = time.AfterFunc(prefixSyncTimeout, func() { t.completeWaits(w) })
	t.waits = append(t.waits, w)
	t.mu.Unlock()
	t.syncPeers()
	t.completeWaits(nil)
}

// settle ends the waits that are over, and that of late.
func (t *Tracker) completeWaits(expired *prefixWait) {
	t.mu.Lock()
	floor := t.version
	for _, n := range t.peers {
		floor = min(floor, n.knownVersion(t.server.PeerNet))
	}
	var due []*prefixWait
	t.waits = slices.DeleteFunc(t.waits, func(w *prefixWait) bool {
		over := w.version <= floor || w == expired
		if over {
			due = append(due, w)
		}
		return over
	})
	for _, n := range t.peers {
		if len(due) > 0 {
			n.markSkipped(due[len(due)-1].version)
		}
	}
	t.mu.Unlock()
	for _, w := range due {
		w.timer.Stop()
		w.done()
	}
}

var _ session.Tracker = (*Tracker)(nil)
