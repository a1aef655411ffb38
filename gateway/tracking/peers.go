package tracking

import (
	"math"
	"sync"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/engine"
)

// maxUntold is how many bytes may wait to be told to another node. If there are more its clients have to forget all copies.
const maxUntold = 4 << 20

// node is another node: what it is to be told, and what it has told.
type node struct {
	number      directory.MemberNumber
	incarnation uint64 // of its process

	mu            sync.Mutex
	untold        []byte   // records
	lost          bool     // something may not have arrived: its clients have to forget all copies
	needsResponse bool     // untold has a record whose answer matters, so it does not ride
	asking        bool     // a message is under way, or about to be
	told          uint64   // version of this node's prefixes that it knows
	missed        bool     // it did not know them while clients relied on that
	up            bool     // there was a stream to it at the last Tick
	prefixes      []string // that its clients follow
}

// Follow makes the tracker follow a newer directory. Calls must not overlap.
func (t *Tracker) Follow(d *directory.Topology) {
	gone := false
	t.mu.Lock()
	for number, n := range t.nodes {
		if m := d.Member(number); m == nil || m.State == directory.Down || m.Incarnation != n.incarnation {
			delete(t.nodes, number)
			gone = true
		}
	}
	for i := range d.Members {
		m := &d.Members[i]
		if m.Number != d.Self && m.State != directory.Down && t.nodes[m.Number] == nil && !d.LacksCommand(m.Number, TrackingSpec.Number) {
			t.nodes[m.Number] = &node{number: m.Number, incarnation: m.Incarnation, missed: t.version > 0}
		}
	}
	t.mu.Unlock()
	if gone {
		t.forgetHere(false)
		t.refollow(func() {})
		t.settle(nil)
	}
}

// Tick looks for nodes that cannot be reached any more, and tells the others again what they have not taken.
func (t *Tracker) Tick() {
	for _, n := range t.others() {
		up, version := n.reachable(t.server.PeerNet), t.known() // t.mu is never taken while n.mu is held
		n.mu.Lock()
		broke := n.up && !up
		if n.up = up; broke { // it may have forgotten what it knew of this node
			n.told, n.missed = 0, version > 0
		}
		due := up && !n.asking && (n.lost || len(n.untold) > 0 || n.told != version)
		n.mu.Unlock()
		if broke {
			t.forgetHere(false)
		}
		if due {
			n.start(t)
		}
	}
}

func (n *node) reachable(by *peer.Net) bool { return by.Reachable(n.number) && !by.Suspected(n.number) }

// start begins to tell a node what it does not know, unless that is under way.
func (n *node) start(t *Tracker) {
	n.mu.Lock()
	was := n.asking
	n.asking = true
	n.mu.Unlock()
	if !was {
		go n.push(t) // the caller may own a shard
	}
}

// spread tells all nodes this one's prefixes.
func (t *Tracker) spread() {
	for _, n := range t.others() {
		n.start(t)
	}
}

// add adds records to what a node is to be told.
func (n *node) add(t *Tracker, record func([]byte) []byte) {
	n.mu.Lock()
	had := len(n.untold)
	n.untold = record(n.untold)
	more := len(n.untold) > had && t.boarded[n.number].Load() == 0
	if len(n.untold) > maxUntold {
		n.untold, n.lost = nil, true
	}
	n.mu.Unlock()
	if more {
		n.start(t)
	}
}

// push tells a node what it does not know yet.
func (n *node) push(t *Tracker) {
	prefixes, version := t.prefixesNow()
	there := t.has(n)
	n.mu.Lock()
	var content []byte
	if n.lost {
		content = append(content, recordForget)
	}
	if n.told != version {
		content = appendPrefixes(content, prefixes)
	}
	content = append(content, n.untold...)
	n.untold, n.lost, n.needsResponse = nil, false, false
	if len(content) == 0 || !there {
		n.asking = false
		n.mu.Unlock()
		return
	}
	n.mu.Unlock()
	t.server.PeerNet.Ask(n.number, topicCopies, content, func(response []byte, ok bool) {
		gone, ok := parseGone(response, ok)
		n.mu.Lock()
		missed := ok && n.missed && version > 0
		if n.missed = n.missed && !missed; ok {
			n.told = version
		} else {
			n.lost, n.asking = true, false // Tick begins anew
		}
		n.mu.Unlock()
		if !ok {
			return
		}
		for _, id := range gone {
			t.breakRedirect(id)
		}
		if missed {
			t.forgetHere(true)
		}
		t.settle(nil)
		n.push(t)
	})
}

// appendChanges appends the changes that concern clients of a node.
func (n *node) appendChanges(b []byte, changes []engine.Invalidation) []byte {
	for i := range changes {
		c := &changes[i]
		readers := 0
		for _, id := range c.Readers {
			if nodeOf(id) == n.number {
				readers++
			}
		}
		if wide := !c.Evicted && n.wants(c.Key); wide || readers > 0 {
			b = appendChange(b, c, wide, n.number, readers)
		}
	}
	return b
}

func (n *node) wants(key []byte) bool {
	for _, p := range n.prefixes {
		if hasPrefix(key, p) {
			return true
		}
	}
	return false
}

func (n *node) follows() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return len(n.prefixes) > 0
}

// skip notes that clients rely on this node's prefixes of a version, whether the other one knows them or not.
func (n *node) skip(version uint64) {
	n.mu.Lock()
	n.missed = n.missed || n.told < version
	n.mu.Unlock()
}

// knows returns the version of this node's prefixes that another one knows; if that cannot be reached nobody waits for it.
func (n *node) knows(by *peer.Net) uint64 {
	if !n.reachable(by) {
		return math.MaxUint64
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.told
}

// tell tells this node's clients what has changed at another node.
func (m *message) tell(t *Tracker) {
	if m.forget {
		t.forgetHere(false)
	}
	t.here(m.changes, m.wide)
}

// receive takes what another node tells.
func (t *Tracker) receive(from directory.MemberNumber, content []byte, answer func([]byte)) error {
	var in message
	if err := in.parse(content); err != nil {
		return errMalformed
	}
	if answer == nil { // a rider
		in.tell(t)
		return nil
	}
	t.mu.RLock()
	n := t.nodes[from]
	t.mu.RUnlock()
	if n == nil { // it is newer than the directory that was followed last
		answer([]byte{answerAgain})
		return nil
	}
	in.tell(t)
	gone := t.redirected(in.redirected)
	if !in.follows {
		answer(gone)
		return nil
	}
	n.mu.Lock()
	n.prefixes = in.prefixes
	n.mu.Unlock()
	t.refollow(func() { answer(gone) })
	return nil
}

var _ peer.Listener = (*Tracker)(nil).receive
