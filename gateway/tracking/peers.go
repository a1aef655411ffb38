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

// peerState holds the records queued for a peer node, and the prefixes received from that node.
type peerState struct {
	number      topology.MemberNumber
	incarnation uint64

	mu             sync.Mutex
	pending        []byte   // encoded records waiting to be sent
	lost           bool     // records may have been lost, so the peer's clients must invalidate all keys
	needsResponse  bool     // pending has a record that needs a response, so it cannot be piggybacked
	sending        bool     // a message is in flight or about to be sent
	ackedVersion   uint64   // version of this node's prefixes that the peer has acknowledged
	missedPrefixes bool     // clients relied on prefixes before the peer had acknowledged them
	up             bool     // the peer was reachable at the last Tick
	prefixes       []string // the prefixes that the peer's clients track
}

// ApplyTopology updates the tracker's set of peers. Calls must not be concurrent.
func (t *Tracker) ApplyTopology(topo *topology.Topology) {
	removed := false
	t.mu.Lock()
	for number, p := range t.peers {
		if m := topo.Member(number); m == nil || m.State == topology.Down || m.Incarnation != p.incarnation {
			delete(t.peers, number)
			removed = true
		}
	}
	for i := range topo.Members {
		m := &topo.Members[i]
		if m.Number != topo.Self && m.State != topology.Down && t.peers[m.Number] == nil &&
			!topo.LacksCommand(m.Number, TrackingSpec.Number) {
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

// Tick detects peers that have become unreachable, and resends unacknowledged state to the reachable ones.
func (t *Tracker) Tick() {
	for _, p := range t.peerList() {
		// Lock order: never acquire t.mu while holding p.mu.
		up, version := p.reachable(t.net), t.prefixVersion()
		p.mu.Lock()
		disconnected := p.up && !up
		p.up = up
		if disconnected { // the peer may have dropped its state for this node
			p.ackedVersion, p.missedPrefixes = 0, version > 0
		}
		due := up && !p.sending && (p.lost || len(p.pending) > 0 || p.ackedVersion != version)
		p.mu.Unlock()
		if disconnected {
			t.invalidateAllLocal(false)
		}
		if due {
			p.startSending(t)
		}
	}
}

func (p *peerState) reachable(peers *peer.Network) bool {
	return peers.Reachable(p.number) && !peers.Suspected(p.number)
}

// startSending starts sending pending state to the peer, unless a send is already in progress.
func (p *peerState) startSending(t *Tracker) {
	p.mu.Lock()
	running := p.sending
	p.sending = true
	p.mu.Unlock()
	if !running {
		go p.sendPending(t) // the caller may hold a shard's mailbox lock
	}
}

// syncPeers sends this node's prefixes to all peers.
func (t *Tracker) syncPeers() {
	for _, p := range t.peerList() {
		p.startSending(t)
	}
}

// enqueue calls appendRecords, with p.mu held, to add records to the peer's queue. It starts sending them unless they
// can be piggybacked on a reply.
func (p *peerState) enqueue(t *Tracker, appendRecords func([]byte) []byte) {
	p.mu.Lock()
	before := len(p.pending)
	p.pending = appendRecords(p.pending)
	sendNow := len(p.pending) > before && t.serving[p.number].Load() == 0
	if len(p.pending) > maxPendingBytes {
		p.pending, p.lost = nil, true
	}
	p.mu.Unlock()
	if sendNow {
		p.startSending(t)
	}
}

// sendPending sends the queued records and any changed prefixes to the peer, and repeats until nothing is left.
func (p *peerState) sendPending(t *Tracker) {
	prefixes, version := t.prefixSnapshot()
	current := t.isCurrent(p)
	p.mu.Lock()
	var content []byte
	if p.lost {
		content = append(content, recordInvalidateAll)
	}
	if p.ackedVersion != version {
		content = appendPrefixes(content, prefixes)
	}
	content = append(content, p.pending...)
	p.pending, p.lost, p.needsResponse = nil, false, false
	if len(content) == 0 || !current {
		p.sending = false
		p.mu.Unlock()
		return
	}
	p.mu.Unlock()
	t.net.Query(p.number, topicTracking, content, func(response []byte, ok bool) {
		disconnected, ok := parseResponse(response, ok)
		p.mu.Lock()
		missed := ok && p.missedPrefixes && version > 0
		p.missedPrefixes = p.missedPrefixes && !missed
		if ok {
			p.ackedVersion = version
		} else {
			p.lost, p.sending = true, false // Tick retries
		}
		p.mu.Unlock()
		if !ok {
			return
		}
		for _, id := range disconnected {
			t.breakRedirect(id)
		}
		if missed {
			t.invalidateAllLocal(true)
		}
		t.completeWaits(nil)
		p.sendPending(t)
	})
}

// appendChanges appends records for the changes that affect the peer's clients.
func (p *peerState) appendChanges(b []byte, changes []engine.Invalidation) []byte {
	for i := range changes {
		c := &changes[i]
		numReaders := 0
		for _, id := range c.Readers {
			if nodeOf(id) == p.number {
				numReaders++
			}
		}
		if broadcast := !c.Evicted && p.matchesPrefix(c.Key); broadcast || numReaders > 0 {
			b = appendChange(b, c, broadcast, p.number, numReaders)
		}
	}
	return b
}

func (p *peerState) matchesPrefix(key []byte) bool {
	for _, prefix := range p.prefixes {
		if hasPrefix(key, prefix) {
			return true
		}
	}
	return false
}

func (p *peerState) hasPrefixes() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.prefixes) > 0
}

// markSkipped records that clients have stopped waiting for this version of the node's prefixes. A peer that has not
// acknowledged the version may fail to report matching changes. When its acknowledgement finally arrives, the BCAST
// clients must therefore invalidate all keys.
func (p *peerState) markSkipped(version uint64) {
	p.mu.Lock()
	p.missedPrefixes = p.missedPrefixes || p.ackedVersion < version
	p.mu.Unlock()
}

// knownVersion returns the version of this node's prefixes that the peer has acknowledged. For an unreachable peer it
// returns math.MaxUint64, so that no client waits for that peer.
func (p *peerState) knownVersion(peers *peer.Network) uint64 {
	if !p.reachable(peers) {
		return math.MaxUint64
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.ackedVersion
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
	p := t.peers[from]
	t.mu.RUnlock()
	if p == nil { // the sender is not in the last applied topology yet
		respond([]byte{statusRetry})
		return nil
	}
	in.deliver(t)
	response := t.deliverRedirected(in.redirected)
	if !in.hasPrefixes {
		respond(response)
		return nil
	}
	p.mu.Lock()
	p.prefixes = in.prefixes
	p.mu.Unlock()
	t.updateTrackAll(func() { respond(response) })
	return nil
}

var _ peer.Listener = (*Tracker)(nil).receive
