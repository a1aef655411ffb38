package tracking

import (
	"math"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/engine"
)

// maxUntold is how many bytes may wait to be told to another node. If there are more its clients have to forget all copies.
const maxPendingBytes = 4 << 20

// node is another node: what it is to be told, and what it has told.
type peerState struct {
	number      topology.MemberNumber
	incarnation uint64 // of its process

	mu             sync.Mutex
	pending        []byte   // records
	lost           bool     // something may not have arrived: its clients have to forget all copies
	needsResponse  bool     // untold has a record whose answer matters, so it does not ride
	sending        bool     // a message is under way, or about to be
	ackedVersion   uint64   // version of this node's prefixes that it knows
	missedPrefixes bool     // it did not know them while clients relied on that
	up             bool     // there was a stream to it at the last Tick
	prefixes       []string // that its clients follow
}

// Follow makes the tracker follow a newer directory. Calls must not overlap.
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
		if m.Number != d.Self && m.State != topology.Down && t.peers[m.Number] == nil && !d.LacksCommand(m.Number, TrackingSpec.Number) {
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

// Tick looks for nodes that cannot be reached any more, and tells the others again what they have not taken.
func (t *Tracker) Tick() {
	for _, n := range t.peerList() {
		up, version := n.reachable(t.server.PeerNet), t.prefixVersion() // t.mu is never taken while n.mu is held
		n.mu.Lock()
		disconnected := n.up && !up
		if n.up = up; disconnected { // it may have forgotten what it knew of this node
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

// start begins to tell a node what it does not know, unless that is under way.
func (n *peerState) startSending(t *Tracker) {
	n.mu.Lock()
	running := n.sending
	n.sending = true
	n.mu.Unlock()
	if !running {
		go n.sendPending(t) // the caller may own a shard
	}
}

// spread tells all nodes this one's prefixes.
func (t *Tracker) syncPeers() {
	for _, n := range t.peerList() {
		n.startSending(t)
	}
}

// add adds records to what a node is to be told.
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

// push tells a node what it does not know yet.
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
			n.lost, n.sending = true, false // Tick begins anew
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

// appendChanges appends the changes that concern clients of a node.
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

// skip notes that clients rely on this node's prefixes of a version, whether the other one knows them or not.
func (n *peerState) markSkipped(version uint64) {
	n.mu.Lock()
	n.missedPrefixes = n.missedPrefixes || n.ackedVersion < version
	n.mu.Unlock()
}

// knows returns the version of this node's prefixes that another one knows; if that cannot be reached nobody waits for it.
func (n *peerState) knownVersion(peers *peer.Network) uint64 {
	if !n.reachable(peers) {
		return math.MaxUint64
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.ackedVersion
}

// tell tells this node's clients what has changed at another node.
func (m *message) deliver(t *Tracker) {
	if m.invalidateAll {
		t.invalidateAllLocal(false)
	}
	t.deliverLocal(m.changes, m.broadcast)
}

// receive takes what another node tells.
func (t *Tracker) receive(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	var in message
	if err := in.parse(content); err != nil {
		return errMalformed
	}
	if respond == nil { // a rider
		in.deliver(t)
		return nil
	}
	t.mu.RLock()
	n := t.peers[from]
	t.mu.RUnlock()
	if n == nil { // it is newer than the directory that was followed last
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
