package pubsub

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/directory"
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
	maxGone = 1 << 16
	// listBytes is about how large a list is: its receiver keeps the hub locked while it reads one.
	listBytes = 32 << 10
	// retryAfter is the time until a list is sent again that the peer has refused: its directory
	// is older or newer than this node's.
	retryAfter = 200 * time.Millisecond
	// confirmPatience is how long a subscription waits until all peers know of it: longer than it
	// takes to suspect a peer that is gone.
	confirmTimeout = 2 * time.Second
)

// peerNode is another node: what it was told of this node's listeners, and what it has told of its own.
type peerNode struct {
	number      directory.MemberNumber
	incarnation uint64 // of its process: another one knows nothing, and is not known
	told        told
	heard       heard
}

// told is what a peer knows of this node's listeners. One list is sent at a time, so that none
// overtakes another; what changes meanwhile is in the next one.
type told struct {
	dirty  map[topicKey]struct{} // what has changed since it was told
	acked  uint64                // the hub's version that the peer knows
	asking bool                  // a list is under way
	anew   bool                  // the whole list is to be told, from the start
	whole  bool                  // it is being told
	late   bool                  // it has not answered in time: clients do not wait for it until it does
}

// heard is what a peer has told of its listeners.
type heard struct {
	serial   uint64 // of the last list
	round    uint64 // serial of the first part of the last whole list
	whole    bool   // parts of it are still to come
	complete bool   // a whole list is there
	size     int    // topics
	overflow bool   // more than maxInterests
}

// everything tells whether the peer gets all messages, as its listeners are not known.
func (d *heard) everything() bool { return !d.complete || d.overflow }

// Follow makes the hub follow a newer directory, before the streams do. Calls must not
// overlap.
func (h *Hub) Follow(d *directory.Topology) {
	h.mu.Lock()
	if me := d.LocalMember(); me != nil {
		h.incarnation = me.Incarnation
	}
	for number, p := range h.peers {
		if m := d.Member(number); m == nil || number == d.Self || m.State == directory.Down || m.Incarnation != p.incarnation {
			h.removePeer(p)
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		if m.Number == d.Self || m.State == directory.Down || h.peers[m.Number] != nil {
			continue
		}
		p := &peerNode{number: m.Number, incarnation: m.Incarnation}
		p.told.anew = true
		h.peers[m.Number] = p
	}
	h.reflect()
	due := h.confirmed()
	h.mu.Unlock()
	run(due)
	h.push()
}

// forgetPeer forgets a peer and all that it has told.
func (h *Hub) removePeer(p *peerNode) {
	delete(h.peers, p.number)
	h.sweep(p, ^uint64(0))
}

// sweep removes the interests of a peer that it has told before a round.
func (h *Hub) sweep(p *peerNode, round uint64) {
	for k := range kinds {
		for _, t := range h.topics[k] {
			if i := t.indexOf(p.number); i >= 0 && t.remote[i].round < round {
				t.remote = slices.Delete(t.remote, i, i+1)
				p.heard.size--
				h.release(t)
			}
		}
	}
}

// reflect updates h.all and h.listeners after a change of what peers have told.
func (h *Hub) reflect() {
	before := len(h.all)
	h.all = h.all[:0:0] // publishers may be reading it
	for number, p := range h.peers {
		if p.heard.everything() {
			h.all = append(h.all, number)
		}
	}
	h.listeners.Add(int64(len(h.all) - before))
}

// opened is called when the first stream to a peer is up.
func (h *Hub) opened(to directory.MemberNumber) {
	h.mu.Lock()
	p := h.peers[to]
	if p != nil {
		p.told.restart()
	}
	h.mu.Unlock()
	if p != nil {
		h.pushTo(p)
	}
}

func (t *told) restart() { t.anew, t.whole, t.acked, t.dirty = true, false, 0, nil }

// ack is called when the peer has taken a list. If the whole list must be told again, the
// acknowledgement is worth nothing: the peer may have forgotten what it took.
func (t *told) ack(through uint64) {
	if t.late = false; !t.anew {
		t.acked = through
	}
}

// changed notes for all peers that the number of a topic's listeners has changed.
func (h *Hub) changed(key topicKey) {
	h.version++
	for _, p := range h.peers {
		t := &p.told
		if t.anew {
			continue
		}
		if t.dirty == nil {
			t.dirty = map[topicKey]struct{}{}
		}
		t.dirty[key] = struct{}{}
		if len(t.dirty) > h.local[channel]+h.local[pattern]+h.local[shardChannel]+maxGone {
			t.restart()
		}
	}
}

// push tells all peers what they do not know yet. It does not wait.
func (h *Hub) push() {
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
		h.pushTo(p)
	}
}

func (h *Hub) pushTo(p *peerNode) {
	h.mu.Lock()
	if h.peers[p.number] != p || p.told.asking || !p.told.anew && len(p.told.dirty) == 0 {
		h.mu.Unlock()
		return
	}
	l, through := h.next(p)
	p.told.asking = true
	h.mu.Unlock()
	h.server.PeerNet.Ask(p.number, topicInterest, l.append(nil), func(response []byte, ok bool) {
		serial, n := binary.Uvarint(response)
		h.onUpdateResponse(p, through, ok && n > 0 && serial == l.serial)
	})
}

// next makes the next list for a peer. A peer that has taken it knows all versions up to through.
func (h *Hub) next(p *peerNode) (l list, through uint64) {
	t := &p.told
	if t.anew {
		l.flags |= listFirst
		t.anew, t.whole, t.dirty = false, true, map[topicKey]struct{}{}
		for k := range kinds {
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
			count = topic.local()
		}
		if key.kind != commands || !h.server.Env.Topology.Load().LacksCommand(p.number, monitorSpec.Number) {
			l.entries = appendEntry(l.entries, key, uint32(count))
		}
		if delete(t.dirty, key); len(l.entries) >= listBytes {
			break
		}
	}
	if t.whole {
		l.flags |= listWhole
	}
	if !p.heard.complete && !p.heard.whole {
		l.flags |= listWant
	}
	if through = t.acked; len(t.dirty) == 0 {
		l.flags |= listLast
		through, t.whole = h.version, false
	}
	return l, through
}

// answered is called when a peer has taken a list (ok), or has not.
func (h *Hub) onUpdateResponse(p *peerNode, through uint64, ok bool) {
	h.mu.Lock()
	t := &p.told
	t.asking = false
	switch {
	case h.peers[p.number] != p:
	case !ok:
		t.restart()
	default:
		t.ack(through)
	}
	due := h.confirmed()
	h.mu.Unlock()
	run(due)
	switch {
	case ok:
		h.pushTo(p)
	case h.server.PeerNet.Reachable(p.number): // else opened will tell
		time.AfterFunc(retryAfter, func() { h.pushTo(p) })
	}
}

// receiveInterest takes a list of a peer.
func (h *Hub) receiveInterest(from directory.MemberNumber, content []byte, answer func([]byte)) error {
	l, err := parseList(content)
	if err != nil || answer == nil {
		return errMalformed
	}
	var taken uint64
	h.mu.Lock()
	p := h.peers[from]
	if p != nil && p.incarnation == l.incarnation {
		taken = h.learn(p, &l)
		if t := &p.told; l.flags&listWant != 0 && !t.anew && !t.whole && !t.asking {
			t.restart()
		}
	} else {
		p = nil
	}
	h.mu.Unlock()
	answer(binary.AppendUvarint(nil, taken))
	if p != nil {
		h.pushTo(p)
	}
	return nil
}

// learn takes a list and returns its number, or 0 if a list before it is missing.
func (h *Hub) learn(p *peerNode, l *list) (taken uint64) {
	d := &p.heard
	before := d.everything()
	switch {
	case l.serial <= d.serial: // late: its sender has given it up
		return 0
	case l.flags&listFirst != 0:
		d.round, d.whole = l.serial, true
	case l.serial != d.serial+1 || l.flags&listWhole != 0 && !d.whole:
		return 0
	}
	d.serial = l.serial
	l.each(func(k kind, name []byte, count uint32) { h.setInterest(p, k, name, count) })
	if d.whole && l.flags&listLast != 0 {
		h.sweep(p, d.round)
		d.whole, d.complete, d.overflow = false, true, d.size >= maxInterests
	}
	if d.everything() != before {
		h.reflect()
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
		p.heard.size--
		h.release(t)
	case at >= 0:
		t.remote[at] = interest{p.number, count, p.heard.round}
	case p.heard.size >= maxInterests:
		p.heard.overflow = true
	default:
		if t == nil {
			t = h.topic(k, string(name))
		}
		t.remote = append(t.remote, interest{p.number, count, p.heard.round})
		p.heard.size++
	}
}
