package pubsub

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
)

// The topics of messages between nodes.
const (
	topicInterest peer.Topic = 'I' // questions: a list of interests
	topicMessage  peer.Topic = 'P'
	topicEvent    peer.Topic = 'E' // a message that tells of a key of the sender's
)

const (
	// maxInterests is how many topics of one peer are kept. A peer that has more gets
	// every message; it knows itself who listens.
	maxInterests = 1 << 22
	// maxGone is how many topics that have lost their last listener may wait to be told to a
	// peer. If there are more, the peer gets the whole list again.
	maxPendingRemovals = 1 << 16
	// listBytes is about how large a list is: its receiver keeps the hub locked while it reads one.
	maxUpdateBytes = 32 << 10
	// retryAfter is the time until a list is sent again that the peer has refused: its directory
	// is older or newer than this node's.
	retryInterval = 200 * time.Millisecond
	// confirmPatience is how long a subscription waits until all peers know of it: longer than it
	// takes to suspect a peer that is gone.
	confirmTimeout = 2 * time.Second
)

// peerNode is another node: what it was told of this node's listeners, and what it has told of its own.
type peerNode struct {
	number      topology.MemberNumber
	incarnation uint64 // of its process: another one knows nothing, and is not known
	outbound    outboundState
	inbound     inboundState
}

// told is what a peer knows of this node's listeners. One list is sent at a time, so that none
// overtakes another; what changes meanwhile is in the next one.
type outboundState struct {
	dirty       map[topicKey]struct{} // what has changed since it was told
	acked       uint64                // the hub's version that the peer knows
	inFlight    bool                  // a list is under way
	needsFull   bool                  // the whole list is to be told, from the start
	sendingFull bool                  // it is being told
	late        bool                  // it has not answered in time: clients do not wait for it until it does
}

// heard is what a peer has told of its listeners.
type inboundState struct {
	serial        uint64 // of the last list
	round         uint64 // serial of the first part of the last whole list
	receivingFull bool   // parts of it are still to come
	complete      bool   // a whole list is there
	size          int    // topics
	overflow      bool   // more than maxInterests
}

// everything tells whether the peer gets all messages, as its listeners are not known.
func (d *inboundState) needsAllMessages() bool { return !d.complete || d.overflow }

// Follow makes the hub follow a newer directory, before the streams do. Calls must not
// overlap.
func (h *Hub) ApplyTopology(d *topology.Topology) {
	h.mu.Lock()
	if me := d.LocalMember(); me != nil {
		h.incarnation = me.Incarnation
	}
	for number, p := range h.peers {
		if m := d.Member(number); m == nil || number == d.Self || m.State == topology.Down || m.Incarnation != p.incarnation {
			h.removePeer(p)
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		if m.Number == d.Self || m.State == topology.Down || h.peers[m.Number] != nil {
			continue
		}
		p := &peerNode{number: m.Number, incarnation: m.Incarnation}
		p.outbound.needsFull = true
		h.peers[m.Number] = p
	}
	h.refreshUnfilteredPeers()
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
	h.syncPeers()
}

// forgetPeer forgets a peer and all that it has told.
func (h *Hub) removePeer(p *peerNode) {
	delete(h.peers, p.number)
	h.removeStaleInterests(p, ^uint64(0))
}

// sweep removes the interests of a peer that it has told before a round.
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

// reflect updates h.all and h.listeners after a change of what peers have told.
func (h *Hub) refreshUnfilteredPeers() {
	before := len(h.unfilteredPeers)
	h.unfilteredPeers = h.unfilteredPeers[:0:0] // publishers may be reading it
	for number, p := range h.peers {
		if p.inbound.needsAllMessages() {
			h.unfilteredPeers = append(h.unfilteredPeers, number)
		}
	}
	h.listeners.Add(int64(len(h.unfilteredPeers) - before))
}

// opened is called when the first stream to a peer is up.
func (h *Hub) onPeerConnected(to topology.MemberNumber) {
	h.mu.Lock()
	p := h.peers[to]
	if p != nil {
		p.outbound.restart()
	}
	h.mu.Unlock()
	if p != nil {
		h.syncPeer(p)
	}
}

func (t *outboundState) restart() { t.needsFull, t.sendingFull, t.acked, t.dirty = true, false, 0, nil }

// ack is called when the peer has taken a list. If the whole list must be told again, the
// acknowledgement is worth nothing: the peer may have forgotten what it took.
func (t *outboundState) ack(through uint64) {
	if t.late = false; !t.needsFull {
		t.acked = through
	}
}

// changed notes for all peers that the number of a topic's listeners has changed.
func (h *Hub) markDirty(key topicKey) {
	h.version++
	for _, p := range h.peers {
		t := &p.outbound
		if t.needsFull {
			continue
		}
		if t.dirty == nil {
			t.dirty = map[topicKey]struct{}{}
		}
		t.dirty[key] = struct{}{}
		if len(t.dirty) > h.localTopics[channelKind]+h.localTopics[patternKind]+h.localTopics[shardChannelKind]+maxPendingRemovals {
			t.restart()
		}
	}
}

// push tells all peers what they do not know yet. It does not wait.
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
	l, through := h.nextUpdate(p)
	p.outbound.inFlight = true
	h.mu.Unlock()
	h.server.PeerNet.Query(p.number, topicInterest, l.append(nil), func(response []byte, ok bool) {
		serial, n := binary.Uvarint(response)
		h.onUpdateResponse(p, through, ok && n > 0 && serial == l.serial)
	})
}

// next makes the next list for a peer. A peer that has taken it knows all versions up to through.
func (h *Hub) nextUpdate(p *peerNode) (l interestUpdate, through uint64) {
	t := &p.outbound
	if t.needsFull {
		l.flags |= updateFirst
		t.needsFull, t.sendingFull, t.dirty = false, true, map[topicKey]struct{}{}
		for k := range numKinds {
			for name, topic := range h.topics[k] {
				if len(topic.subs) > 0 {
					t.dirty[topicKey{k, name}] = struct{}{}
				}
			}
		}
	}
	h.serials[p.number]++
	l.serial, l.incarnation = h.serials[p.number], h.incarnation
	for key := range t.dirty {
		count := 0
		if topic := h.topics[key.kind][key.name]; topic != nil {
			count = topic.advertisedCount()
		}
		if key.kind != monitorKind || !h.server.Env.Topology.Load().LacksCommand(p.number, monitorSpec.Number) {
			l.entries = appendEntry(l.entries, key, uint32(count))
		}
		if delete(t.dirty, key); len(l.entries) >= maxUpdateBytes {
			break
		}
	}
	if t.sendingFull {
		l.flags |= updateFull
	}
	if !p.inbound.complete && !p.inbound.receivingFull {
		l.flags |= updateWantFull
	}
	if through = t.acked; len(t.dirty) == 0 {
		l.flags |= updateLast
		through, t.sendingFull = h.version, false
	}
	return l, through
}

// answered is called when a peer has taken a list (ok), or has not.
func (h *Hub) onUpdateResponse(p *peerNode, through uint64, ok bool) {
	h.mu.Lock()
	t := &p.outbound
	t.inFlight = false
	switch {
	case h.peers[p.number] != p:
	case !ok:
		t.restart()
	default:
		t.ack(through)
	}
	due := h.takeConfirmed()
	h.mu.Unlock()
	runConfirmations(due)
	switch {
	case ok:
		h.syncPeer(p)
	case h.server.PeerNet.Reachable(p.number): // else opened will tell
		time.AfterFunc(retryInterval, func() { h.syncPeer(p) })
	}
}

// receiveInterest takes a list of a peer.
func (h *Hub) receiveInterest(from topology.MemberNumber, content []byte, respond func([]byte)) error {
	l, err := parseInterestUpdate(content)
	if err != nil || respond == nil {
		return errMalformed
	}
	var applied uint64
	h.mu.Lock()
	p := h.peers[from]
	if p != nil && p.incarnation == l.incarnation {
		applied = h.applyUpdate(p, &l)
		if t := &p.outbound; l.flags&updateWantFull != 0 && !t.needsFull && !t.sendingFull && !t.inFlight {
			t.restart()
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

// learn takes a list and returns its number, or 0 if a list before it is missing.
func (h *Hub) applyUpdate(p *peerNode, l *interestUpdate) (applied uint64) {
	d := &p.inbound
	before := d.needsAllMessages()
	switch {
	case l.serial <= d.serial: // late: its sender has given it up
		return 0
	case l.flags&updateFirst != 0:
		d.round, d.receivingFull = l.serial, true
	case l.serial != d.serial+1 || l.flags&updateFull != 0 && !d.receivingFull:
		return 0
	}
	d.serial = l.serial
	l.each(func(k kind, name []byte, count uint32) { h.setInterest(p, k, name, count) })
	if d.receivingFull && l.flags&updateLast != 0 {
		h.removeStaleInterests(p, d.round)
		d.receivingFull, d.complete, d.overflow = false, true, d.size >= maxInterests
	}
	if d.needsAllMessages() != before {
		h.refreshUnfilteredPeers()
	}
	return l.serial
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
