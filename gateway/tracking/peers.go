package tracking

import (
	"math"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/engine"
)

// maxPendingBytes limits the records queued for a peer. Beyond the limit, the queue is dropped and the peer's clients
// must invalidate all keys.
const maxPendingBytes = 4 << 20

// peerState holds the records to send to a peer, and the prefixes received from it.
type peerState struct {
	number      topology.MemberNumber
	incarnation uint64

	mu             sync.Mutex
	pending        []byte   // encoded records waiting to be sent
	lost           bool     // records may have been lost, so the peer's clients must invalidate all keys
	needsResponse  bool     // pending has a record that needs a response, so it cannot be piggybacked
	sending        bool     // a message is in flight or about to be sent
	ackedVersion   uint64   // version of this node's prefixes that the peer has acknowledged
	missedPrefixes bool     // the peer lacked prefixes that clients were already relying on
	up             bool     // the peer was reachable at the last Tick
	prefixes       []string // the prefixes that the peer's clients track
}

// ApplyTopology updates the tracker's set of peers. Calls must not be concurrent.
func (t *Tracker) ApplyTopology(d *topology.Topology) {
	removed := false
	t.mu.Lock()
	for number, n := range t.peers {
		if m := d.Member(number); m == nil || m.State == topology.Down || m.Incarnation != n.incarnation {
			delete(t.peers, number)
			removed = true
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		if m.Number != d.Self && m.State != topology.Down && t.peers[m.Number] == nil &&
			!d.LacksCommand(m.Number, TrackingSpec.Number) {
			t.peers[m.Number] = &peerState{number: m.Number, incarnation: m.Incarnation, missedPrefixes: t.version > 0}
		}
	}
	t.mu.Unlock()
	if removed {
		t.invalidateAllLocal(false)
		t.updateTrackAll(func() {})
		t.completeWaits(nil)
	}
}

// Tick detects peers that have become unreachable, and resends unacknowledged state to the others.
func (t *Tracker) Tick() {
	for _, n := range t.peerList() {
		// Lock order: never acquire t.mu while holding p.mu.
		up, version := n.reachable(t.server.PeerNet), t.prefixVersion()
		n.mu.Lock()
		disconnected := n.up && !up
		if n.up = up; disconnected { // the peer may have dropped its state for this node
			n.ackedVersion, n.missedPrefixes = 0, version > 0
		}
		due := up && !n.sending && (n.lost || len(n.pending) > 0 || n.ackedVersion != version)
		n.mu.Unlock()
		if disconnected {
			t.invalidateAllLocal(false)
		}
		if due {
			n.startSending(t)
		}
	}
}

func (n *peerState) reachable(peers *peer.Network) bool {
	return peers.Reachable(n.number) && !peers.Suspected(n.number)
}

// startSending starts sending pending state to the peer, unless a send is already in progress.
func (n *peerState) startSending(t *Tracker) {
	n.mu.Lock()
	running := n.sending
	n.sending = true
	n.mu.Unlock()
	if !running {
		go n.sendPending(t) // the caller may hold a shard's mailbox lock
	}
}

// syncPeers sends this node's prefixes to all peers.
func (t *Tracker) syncPeers() {
	for _, n := range t.peerList() {
		n.startSending(t)
	}
}

// enqueue appends records to the peer's queue.
func (n *peerState) enqueue(t *Tracker, record func([]byte) []byte) {
	n.mu.Lock()
	before := len(n.pending)
	n.pending = record(n.pending)
	more := len(n.pending) > before && t.serving[n.number].Load() == 0
	if len(n.pending) > maxPendingBytes {
		n.pending, n.lost = nil, true
	}
	n.mu.Unlock()
	if more {
		n.startSending(t)
	}
}

// sendPending sends the queued records and any changed prefixes to the peer, and repeats until nothing is left.
func (n *peerState) sendPending(t *Tracker) {
	prefixes, version := t.prefixSnapshot()
	current := t.isCurrent(n)
	n.mu.Lock()
	var content []byte
	if n.lost {
		content = append(content, recordInvalidateAll)
	}
	if n.ackedVersion != version {
		content = appendPrefixes(content, prefixes)
	}
	content = append(content, n.pending...)
	n.pending, n.lost, n.needsResponse = nil, false, false
	if len(content) == 0 || !current {
		n.sending = false
		n.mu.Unlock()
		return
	}
	n.mu.Unlock()
	t.server.PeerNet.Query(n.number, topicTracking, content, func(response []byte, ok bool) {
		gone, ok := parseResponse(response, ok)
		n.mu.Lock()
		missed := ok && n.missedPrefixes && version > 0
		if n.missedPrefixes = n.missedPrefixes && !missed; ok {
			n.ackedVersion = version
		} else {
			n.lost, n.sending = true, false // Tick retries
		}
		n.mu.Unlock()
		if !ok {
			return
		}
		for _, id := range gone {
			t.breakRedirect(id)
		}
		if missed {
			t.invalidateAllLocal(true)
		}
		t.completeWaits(nil)
		n.sendPending(t)
	})
}

// appendChanges appends records for the changes that affect the peer's clients.
func (n *peerState) appendChanges(b []byte, changes []engine.Invalidation) []byte {
	for i := range changes {
		c := &changes[i]
		readers := 0
		for _, id := range c.Readers {
			if nodeOf(id) == n.number {
				readers++
			}
		}
		if broadcast := !c.Evicted && n.matchesPrefix(c.Key); broadcast || readers > 0 {
			b = appendChange(b, c, broadcast, n.number, readers)
		}
	}
	return b
}

func (n *peerState) matchesPrefix(key []byte) bool {
	for _, p := range n.prefixes {
		if hasPrefix(key, p) {
			return true
		}
	}
	return false
}

func (n *peerState) hasPrefixes() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.prefixes) > 0
}

// markSkipped records that clients have stopped waiting for this version of the node's prefixes. If the peer has not
// acknowledged that version, it may fail to report changes, so those clients must invalidate all keys once it does.
func (n *peerState) markSkipped(version uint64) {
	n.mu.Lock()
	n.missedPrefixes = n.missedPrefixes || n.ackedVersion < version
	n.mu.Unlock()
}

// knownVersion returns the version of this node's prefixes that the peer has acknowledged. For an unreachable peer it
// returns the maximum value, so that no client waits for it.
func (n *peerState) knownVersion(peers *peer.Network) uint64 {
	if !n.reachable(peers) {
		return math.MaxUint64
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ackedVersion
}

// deliver sends the invalidations in a peer's message to this node's clients.
func (m *message) deliver(t *Tracker) {
	if m.invalidateAll {
		t.invalidateAllLocal(false)
	}
	t.deliverLocal(m.changes, m.broadcast)
}

// receive handles a tracking message from a peer.
func (t *Tracker) receive(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	var in message
	if err := in.parse(content); err != nil {
		return errMalformed
	}
	if respond == nil { // a piggybacked message
		in.deliver(t)
		return nil
	}
	t.mu.RLock()
	n := t.peers[from]
	t.mu.RUnlock()
	if n == nil { // the sender is not in the last applied topology yet
		respond([]byte{statusRetry})
		return nil
	}
	in.deliver(t)
	response := t.deliverRedirected(in.redirected)
	if !in.hasPrefixes {
		respond(response)
		return nil
	}
	n.mu.Lock()
	n.prefixes = in.prefixes
	n.mu.Unlock()
	t.updateTrackAll(func() { respond(response) })
	return nil
}

var _ peer.Listener = (*Tracker)(nil).receive
