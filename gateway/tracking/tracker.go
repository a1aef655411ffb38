package tracking

import (
	"encoding/binary"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/shardtable"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
)

// Tracker holds a node's client-side caching state. It is safe for concurrent use.
type Tracker struct {
	engine.Tracking
	shards   *shardtable.Table
	net      *peer.Network
	sessions *session.Clients // all clients of the node

	mu               sync.RWMutex
	clients          map[*session.Session]*session.Tracking
	byID             map[uint64]*session.Session
	broadcastClients []*session.Session // sessions in BCAST mode
	peers            map[topology.MemberNumber]*peerState
	version          uint64 // incremented whenever the prefixes of broadcastClients may have changed
	waits            []*prefixWait

	batches

	// serving counts, for each peer node, the peer connections on which this node is currently serving requests. While
	// the count is non-zero, records for that peer wait to be piggybacked on the replies.
	serving [topology.MaxMembers + 1]atomic.Int32
}

// New returns a tracker without clients. It must be called before peer connections are opened.
func New(shards *shardtable.Table, net *peer.Network, sessions *session.Clients) *Tracker {
	t := &Tracker{
		shards: shards, net: net, sessions: sessions,
		clients: map[*session.Session]*session.Tracking{}, byID: map[uint64]*session.Session{},
		peers: map[topology.MemberNumber]*peerState{},
	}
	t.Invalidate, t.flush = t.onChanges, t.notifyClients
	net.Listen(topicTracking, t.receive)
	return t
}

// Counts returns the number of tracking clients on this node and the number of prefixes that they track.
func (t *Tracker) Counts() (clients, prefixes int) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return len(t.clients), len(t.prefixes())
}

// prefixes returns the sorted prefixes that this node's clients track. The caller must hold t.mu.
func (t *Tracker) prefixes() []string {
	set := map[string]struct{}{}
	for _, s := range t.broadcastClients {
		for _, p := range t.clients[s].Prefixes {
			set[p] = struct{}{}
		}
	}
	return slices.Sorted(maps.Keys(set))
}

// setMode sets a session's tracking options, or turns tracking off if mode is nil. It runs on the session's event loop.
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
		t.broadcastClients = slices.DeleteFunc(t.broadcastClients, func(other *session.Session) bool {
			return other == s
		})
	} else if isBroadcast && !wasBroadcast {
		t.broadcastClients = append(t.broadcastClients, s)
	}
	if wasBroadcast || isBroadcast {
		t.version++
	}
}

// RemoveSession implements session.Tracker.
func (t *Tracker) RemoveSession(s *session.Session) {
	broadcast := s.Tracking.Broadcast
	t.setMode(s, nil)
	if broadcast {
		t.syncPeers()
		t.updateTrackAll(func() {})
	}
}

// InvalidateAll invalidates all keys for all tracking clients in the cluster.
func (t *Tracker) InvalidateAll() {
	t.invalidateAllLocal(false)
	for _, p := range t.peerList() {
		p.enqueue(t, func(b []byte) []byte { return append(b, recordInvalidateAll) })
	}
}

// peerList returns a snapshot of the peers.
func (t *Tracker) peerList() []*peerState {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return slices.Collect(maps.Values(t.peers))
}

// isCurrent reports whether p is still in t.peers, that is, it has not been removed or replaced.
func (t *Tracker) isCurrent(p *peerState) bool {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.peers[p.number] == p
}

// prefixSnapshot returns the prefixes that this node's clients track, and their version.
func (t *Tracker) prefixSnapshot() (list []string, version uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.prefixes(), t.version
}

// prefixVersion returns the current version of the prefixes.
func (t *Tracker) prefixVersion() uint64 {
	t.mu.RLock()
	defer t.mu.RUnlock()
	return t.version
}

// invalidateAllLocal invalidates all keys for this node's tracking clients, or only for those in BCAST mode if
// broadcastOnly is true.
func (t *Tracker) invalidateAllLocal(broadcastOnly bool) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for s, mode := range t.clients {
		if !broadcastOnly || mode.Broadcast {
			t.invalidate(s, mode, nil)
		}
	}
}

// invalidate sends an invalidation to a client or to its redirect target. If keys is nil, it invalidates all keys. The
// caller must hold t.mu.
func (t *Tracker) invalidate(s *session.Session, mode *session.Tracking, keys []string) {
	if mode.Redirect == 0 {
		s.Invalidate(session.Invalidation{Keys: keys})
		return
	}
	node := nodeOf(mode.Redirect)
	p := t.peers[node]
	target := t.sessions.Find(mode.Redirect)
	switch {
	case target != nil:
		target.Invalidate(session.Invalidation{Keys: keys, Redirected: true})
	case p != nil:
		p.enqueue(t, func(b []byte) []byte {
			p.needsResponse = true
			return appendRedirected(b, mode.Redirect, keys)
		})
	default:
		notifyRedirectBroken(s, mode)
	}
}

// deliverRedirected delivers invalidations that other nodes have redirected to this node's clients. It returns a
// response that lists the targets that have disconnected.
func (t *Tracker) deliverRedirected(list []redirectedKeys) []byte {
	response := []byte{statusAccepted}
	for _, r := range list {
		if target := t.sessions.Find(r.target); target != nil {
			target.Invalidate(session.Invalidation{Keys: r.keys, Redirected: true})
		} else {
			response = binary.AppendUvarint(response, r.target)
		}
	}
	return response
}

// breakRedirect is called when a redirect target has disconnected. It notifies every client that redirects to that
// target.
func (t *Tracker) breakRedirect(target uint64) {
	t.mu.RLock()
	defer t.mu.RUnlock()
	for s, mode := range t.clients {
		if mode.Redirect == target {
			notifyRedirectBroken(s, mode)
		}
	}
}

// notifyRedirectBroken notifies a client that its redirect target has disconnected.
func notifyRedirectBroken(s *session.Session, mode *session.Tracking) {
	mode.Broken.Store(true)
	s.Invalidate(session.Invalidation{BrokenRedirect: mode.Redirect})
}

// onChanges receives the changes that shards report through engine.Tracking.
func (t *Tracker) onChanges(changes []engine.Invalidation) {
	t.deliverLocal(changes, changes)
	for _, p := range t.peerList() {
		p.enqueue(t, func(b []byte) []byte { return p.appendChanges(b, changes) })
	}
}

// deliverLocal sends invalidations to this node's clients that have read the changed keys or track their prefixes.
// Changes to keys that are in a saga's batch are delayed until the batch ends.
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

// broadcast notifies the BCAST clients, with one message per client and matching prefix.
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

// hasPrefix reports whether key starts with prefix. It avoids copying the key, because a key may be long and is
// compared with every prefix.
func hasPrefix(key []byte, prefix string) bool {
	return len(key) >= len(prefix) && string(key[:len(prefix)]) == prefix
}

// updateTrackAll selects which changes the shards report: all changes if any node has a BCAST client, and otherwise
// only changes to tracked keys. It calls done once all shards have switched.
func (t *Tracker) updateTrackAll(done func()) {
	t.mu.RLock()
	trackAll := len(t.broadcastClients) > 0
	for _, p := range t.peers {
		trackAll = trackAll || p.hasPrefixes()
	}
	t.mu.RUnlock()
	if t.Broadcast.Swap(trackAll) == trackAll {
		done()
		return
	}
	var pendingShards countdown
	shards := t.shards.All()
	pendingShards.start(len(shards), done)
	for _, h := range shards {
		h.SyncBroadcastTracking(pendingShards.done)
	}
}

// countdown calls onZero once done has been called a given number of times.
type countdown struct {
	mu        sync.Mutex
	remaining int
	onZero    func()
}

func (c *countdown) start(n int, onZero func()) {
	c.remaining, c.onZero = n, onZero
	if n == 0 {
		onZero()
	}
}

func (c *countdown) done() {
	c.mu.Lock()
	c.remaining--
	last := c.remaining == 0
	c.mu.Unlock()
	if last {
		c.onZero()
	}
}

// prefixWait represents a client that is waiting for all peer nodes to acknowledge its prefixes.
type prefixWait struct {
	version uint64
	done    func()
	timer   *time.Timer
}

// prefixSyncTimeout is how long a client waits for unresponsive peers to acknowledge its prefixes. If a peer
// acknowledges them later, the client must then invalidate all keys.
const prefixSyncTimeout = 2 * time.Second

// awaitPeers calls done, on any goroutine, once all responsive peers know the current prefixes.
func (t *Tracker) awaitPeers(done func()) {
	t.mu.Lock()
	w := &prefixWait{version: t.version, done: done}
	w.timer = time.AfterFunc(prefixSyncTimeout, func() { t.completeWaits(w) })
	t.waits = append(t.waits, w)
	t.mu.Unlock()
	t.syncPeers()
	t.completeWaits(nil)
}

// completeWaits completes each wait whose version has been acknowledged by all peers. If expired is not nil, that wait
// has timed out and is completed as well.
func (t *Tracker) completeWaits(expired *prefixWait) {
	t.mu.Lock()
	floor := t.version
	for _, p := range t.peers {
		floor = min(floor, p.knownVersion(t.net))
	}
	var due []*prefixWait
	t.waits = slices.DeleteFunc(t.waits, func(w *prefixWait) bool {
		finished := w.version <= floor || w == expired
		if finished {
			due = append(due, w)
		}
		return finished
	})
	for _, p := range t.peers {
		if len(due) > 0 {
			p.markSkipped(due[len(due)-1].version)
		}
	}
	t.mu.Unlock()
	for _, w := range due {
		w.timer.Stop()
		w.done()
	}
}

var _ session.Tracker = (*Tracker)(nil)
