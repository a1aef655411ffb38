package cluster

import (
	"sync"

	"github.com/troupedb/troupe/actors/membership"
)

// addressBook caches the nodes' addresses and liveness from gossip.
type addressBook struct {
	mu      sync.Mutex
	entries map[string]membership.Member // by node ID
	// checking holds the IDs of the nodes that count as alive although they have failed in gossip; see onGossip.
	checking map[string]bool
	// addrs maps Raft IDs to the source addresses of their messages. It is used to reach nodes that the local catalog
	// does not list.
	addrs map[uint64]string
}

// maxAddrs limits the size of addressBook.addrs.
const maxAddrs = 256

// update replaces the records. It returns the nodes that have just failed, for each of which the caller must call
// recordCheck until that returns false.
func (b *addressBook) update(members []membership.Member) (failed []membership.Member) {
	entries := make(map[string]membership.Member, len(members))
	for _, m := range members {
		// If two nodes have the same ID, prefer the live one.
		if existing, ok := entries[m.ID]; !ok || existing.Status != membership.Alive {
			entries[m.ID] = m
		}
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.checking == nil {
		b.checking = map[string]bool{}
	}
	for id, m := range entries { // iteration order does not matter
		old, known := b.entries[id]
		if known && old.Status == membership.Alive && m.Status == membership.Failed && !b.checking[id] {
			b.checking[id], failed = true, append(failed, m)
		}
	}
	b.entries = entries
	return failed
}

// recordCheck records whether a node that has failed in gossip still responds, and reports whether to check it again.
func (b *addressBook) recordCheck(id string, responds bool) (again bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !responds || b.entries[id].Status != membership.Failed {
		delete(b.checking, id)
	}
	return b.checking[id]
}

// lookup returns the gossip record of a node.
func (b *addressBook) lookup(id string) (m membership.Member, ok bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	m, ok = b.entries[id]
	if m.Status == membership.Failed && b.checking[id] {
		m.Status = membership.Alive
	}
	return m, ok
}

// alive reports whether gossip considers a node alive.
func (b *addressBook) alive(id string) bool {
	m, ok := b.lookup(id)
	return ok && m.Status == membership.Alive
}

// unresponsive reports whether a node has failed or left. It is false for an unknown node.
func (b *addressBook) unresponsive(id string) bool {
	m, ok := b.lookup(id)
	return ok && m.Status != membership.Alive
}

// left reports whether a node has announced its departure.
func (b *addressBook) left(id string) bool {
	m, ok := b.lookup(id)
	return ok && m.Status == membership.Left
}

func (b *addressBook) setRaftAddr(raftID uint64, addr string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if _, known := b.addrs[raftID]; b.addrs == nil || !known && len(b.addrs) >= maxAddrs {
		b.addrs = map[uint64]string{}
	}
	b.addrs[raftID] = addr
}

func (b *addressBook) raftAddr(raftID uint64) string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.addrs[raftID]
}
