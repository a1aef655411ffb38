package pubsub

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// These peer.Topic values identify the pub/sub message types on a peer connection. They are unrelated to the topic
// type, which represents a channel or pattern.
const (
	topicInterest peer.Topic = 'I' // an interestUpdate, which the receiver acknowledges
	topicMessages peer.Topic = 'P' // a batch of messages, which the receiver acknowledges too
)

const (
	// maxInterests limits the number of topics stored for each peer. A peer with more topics is sent every message, and
	// filters the messages itself.
	maxInterests = 1 << 22
	// maxPendingRemovals limits the number of removed topics that may be waiting to be sent to a peer. Beyond the
	// limit, the peer is sent a full update instead.
	maxPendingRemovals = 1 << 16
	// maxUpdateBytes is the approximate size limit of one update message. Messages are kept small because the receiver
	// locks its hub while it applies one.
	maxUpdateBytes = 32 << 10
	// retryInterval is the delay before resending an update that the peer rejected because the two nodes had different
	// topology versions.
	retryInterval = 200 * time.Millisecond
	// confirmTimeout is how long a client waits for a peer to acknowledge its subscription or message. It is longer
	// than the time needed to suspect a failed peer.
	confirmTimeout = 2 * time.Second
)

// peerNode holds the state of the exchange of subscriptions and messages with one peer node.
type peerNode struct {
	number      topology.MemberNumber
	incarnation uint64 // if the peer restarts, both sides discard their state
	outbound    outboundState
	inbound     inboundState
	outbox      *outbox
}

// outboundState tracks what a peer knows of this node's subscriptions. Only one update is in flight at a time, so
// updates cannot be reordered. Changes made in the meantime go into the next update.
type outboundState struct {
	dirty       map[topicKey]struct{} // topics that have changed since they were last sent
	acked       uint64                // the latest hub version that the peer has acknowledged
	inFlight    bool                  // an update is awaiting its response
	needsFull   bool                  // the next update must start a full update
	sendingFull bool                  // a full update is in progress
	late        bool                  // the peer missed confirmTimeout; clients do not wait for it until it responds
}

// inboundState tracks the updates that this node has received from a peer.
type inboundState struct {
	serial        uint64 // serial of the last update applied
	round         uint64 // serial of the first message of the latest full update
	receivingFull bool   // a full update is in progress
	complete      bool   // at least one full update has been received
	size          int    // number of topics stored for the peer
	overflow      bool   // the peer has more than maxInterests topics
}

// needsAllMessages reports whether the peer must be sent every message because its subscriptions are not fully known.
func (s *inboundState) needsAllMessages() bool { return !s.complete || s.overflow }

// ApplyTopology updates the hub's set of peers. Call it before the new topology is applied to the peer connections.
// Calls must not be concurrent.
func (h *Hub) ApplyTopology(topo *topology.Topology) {
	h.mu.Lock()
	if self := topo.LocalMember(); self != nil {
		h.incarnation = self.Incarnation
	}
	joining := len(h.peers) == 0
	for number, p := range h.peers {
		if m := topo.Member(number); m == nil || number == topo.Self || m.State == topology.Down ||
			m.Incarnation != p.incarnation {
			h.removePeer(p)
		}
	}
	for i := range topo.Members {
		m := &topo.Members[i]
		if m.Number == topo.Self || m.State == topology.Down || h.peers[m.Number] != nil {
			continue
		}
		p := &peerNode{number: m.Number, incarnation: m.Incarnation, outbox: h.newOutbox(m.Number)}
		// A peer that is still starting has no confirmed subscribers yet, so publishers need not wait for it.
		p.outbox.setLate(!joining)
		p.outbound.needsFull = true
		h.peers[m.Number] = p
	}
	h.refreshUnfilteredPeers()
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
	h.syncPeers()
}

// removePeer removes a peer and all of its interests.
func (h *Hub) removePeer(p *peerNode) {
	delete(h.peers, p.number)
	p.outbox.discard()
	h.removeStaleInterests(p, ^uint64(0))
}

// removeStaleInterests removes the peer's interests that were last set before the given round (see inboundState.round).
func (h *Hub) removeStaleInterests(p *peerNode, round uint64) {
	for k := range numKinds {
		for _, t := range h.topics[k] {
			if i := t.indexOf(p.number); i >= 0 && t.remote[i].round < round {
				t.remote = slices.Delete(t.remote, i, i+1)
				p.inbound.size--
				h.releaseTopic(t)
			}
		}
	}
}

// refreshUnfilteredPeers recomputes h.unfilteredPeers and adjusts h.listeners after a peer's state has changed.
func (h *Hub) refreshUnfilteredPeers() {
	before := len(h.unfilteredPeers)
	h.unfilteredPeers = h.unfilteredPeers[:0:0] // allocate a new slice, because publishers may be reading the old one
	for number, p := range h.peers {
		if p.inbound.needsAllMessages() {
			h.unfilteredPeers = append(h.unfilteredPeers, number)
		}
	}
	h.listeners.Add(int64(len(h.unfilteredPeers) - before))
}

// onPeerConnected is called when the first connection to a peer is established.
func (h *Hub) onPeerConnected(to topology.MemberNumber) {
	h.mu.Lock()
	p := h.peers[to]
	if p != nil {
		p.outbound.restart()
	}
	h.mu.Unlock()
	if p != nil {
		h.syncPeer(p)
		p.outbox.Emit()
	}
}

func (s *outboundState) restart() { s.needsFull, s.sendingFull, s.acked, s.dirty = true, false, 0, nil }

// ack records that the peer has applied an update. The acknowledgement is ignored if a full update is pending, because
// the peer may have lost its state after it applied the update.
func (s *outboundState) ack(version uint64) {
	s.late = false
	if !s.needsFull {
		s.acked = version
	}
}

// markDirty records, for every peer, that the subscriber count of a topic has changed.
func (h *Hub) markDirty(key topicKey) {
	h.version++
	for _, p := range h.peers {
		out := &p.outbound
		if out.needsFull {
			continue
		}
		if out.dirty == nil {
			out.dirty = map[topicKey]struct{}{}
		}
		out.dirty[key] = struct{}{}
		if len(out.dirty) > h.localTopics[channelKind]+h.localTopics[patternKind]+h.localTopics[shardChannelKind]+
			maxPendingRemovals {
			out.restart()
		}
	}
}

// syncPeers sends pending changes to all peers. It does not block.
func (h *Hub) syncPeers() {
	h.mu.RLock()
	if len(h.peers) == 0 {
		h.mu.RUnlock()
		return
	}
	peers := make([]*peerNode, 0, len(h.peers))
	for _, p := range h.peers {
		peers = append(peers, p)
	}
	h.mu.RUnlock()
	for _, p := range peers {
		h.syncPeer(p)
	}
}

func (h *Hub) syncPeer(p *peerNode) {
	h.mu.Lock()
	if h.peers[p.number] != p || p.outbound.inFlight || !p.outbound.needsFull && len(p.outbound.dirty) == 0 {
		h.mu.Unlock()
		return
	}
	update, version := h.nextUpdate(p)
	p.outbound.inFlight = true
	h.mu.Unlock()
	h.net.Query(p.number, topicInterest, update.append(nil), func(response []byte, ok bool) {
		serial, n := binary.Uvarint(response)
		h.onUpdateResponse(p, version, ok && n > 0 && serial == update.serial)
	})
}

// nextUpdate builds the next update for a peer. After applying it, the peer knows all subscription changes up to the
// returned hub version.
func (h *Hub) nextUpdate(p *peerNode) (update interestUpdate, version uint64) {
	out := &p.outbound
	if out.needsFull {
		update.flags |= updateFirst
		out.needsFull, out.sendingFull, out.dirty = false, true, map[topicKey]struct{}{}
		for k := range numKinds {
			for name, topic := range h.topics[k] {
				if len(topic.subs) > 0 {
					out.dirty[topicKey{k, name}] = struct{}{}
				}
			}
		}
	}
	h.serials[p.number]++
	update.serial, update.incarnation = h.serials[p.number], h.incarnation
	for key := range out.dirty {
		count := 0
		if topic := h.topics[key.kind][key.name]; topic != nil {
			count = topic.advertisedCount()
		}
		if key.kind != monitorKind || !h.shards.Topology.Load().LacksCommand(p.number, monitorSpec.Number) {
			update.entries = appendEntry(update.entries, key, uint32(count))
		}
		delete(out.dirty, key)
		if len(update.entries) >= maxUpdateBytes {
			break
		}
	}
	if out.sendingFull {
		update.flags |= updateFull
	}
	if !p.inbound.complete && !p.inbound.receivingFull {
		update.flags |= updateWantFull
	}
	if version = out.acked; len(out.dirty) == 0 {
		update.flags |= updateLast
		version, out.sendingFull = h.version, false
	}
	return update, version
}

// onUpdateResponse handles the outcome of an update. ok reports whether the peer applied it.
func (h *Hub) onUpdateResponse(p *peerNode, version uint64, ok bool) {
	h.mu.Lock()
	out := &p.outbound
	out.inFlight = false
	switch {
	case h.peers[p.number] != p:
	case !ok:
		out.restart()
	default:
		out.ack(version)
	}
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
	switch {
	case ok:
		h.syncPeer(p)
	case h.net.Reachable(p.number): // otherwise onPeerConnected resends it
		time.AfterFunc(retryInterval, func() { h.syncPeer(p) })
	}
}

// receiveInterest handles an interestUpdate from a peer.
func (h *Hub) receiveInterest(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	update, err := parseInterestUpdate(content)
	if err != nil || respond == nil {
		return errMalformed
	}
	var applied uint64
	h.mu.Lock()
	p := h.peers[from]
	if p != nil && p.incarnation == update.incarnation {
		applied = h.applyUpdate(p, &update)
		if out := &p.outbound; update.flags&updateWantFull != 0 && !out.needsFull && !out.sendingFull && !out.inFlight {
			out.restart()
		}
	} else {
		p = nil
	}
	h.mu.Unlock()
	respond(binary.AppendUvarint(nil, applied))
	if p != nil {
		h.syncPeer(p)
	}
	return nil
}

// applyUpdate applies an update and returns its serial number. It returns 0 if the update is stale or an earlier one is
// missing.
func (h *Hub) applyUpdate(p *peerNode, update *interestUpdate) (applied uint64) {
	in := &p.inbound
	neededAll := in.needsAllMessages()
	switch {
	case update.serial <= in.serial: // stale: the sender has already abandoned this update
		return 0
	case update.flags&updateFirst != 0:
		in.round, in.receivingFull = update.serial, true
	case update.serial != in.serial+1 || update.flags&updateFull != 0 && !in.receivingFull:
		return 0
	}
	in.serial = update.serial
	update.each(func(k kind, name []byte, count uint32) { h.setInterest(p, k, name, count) })
	if in.receivingFull && update.flags&updateLast != 0 {
		h.removeStaleInterests(p, in.round)
		in.receivingFull, in.complete, in.overflow = false, true, in.size >= maxInterests
	}
	if in.needsAllMessages() != neededAll {
		p.outbox.setLate(false)
		h.refreshUnfilteredPeers()
	}
	return update.serial
}

func (h *Hub) setInterest(p *peerNode, k kind, name []byte, count uint32) {
	t := h.topics[k][string(name)]
	at := -1
	if t != nil {
		at = t.indexOf(p.number)
	}
	switch {
	case count == 0 && at < 0:
	case count == 0:
		t.remote = slices.Delete(t.remote, at, at+1)
		p.inbound.size--
		h.releaseTopic(t)
	case at >= 0:
		t.remote[at] = interest{p.number, count, p.inbound.round}
	case p.inbound.size >= maxInterests:
		p.inbound.overflow = true
	default:
		if t == nil {
			t = h.addTopic(k, string(name))
		}
		t.remote = append(t.remote, interest{p.number, count, p.inbound.round})
		p.inbound.size++
	}
}
