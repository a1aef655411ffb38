package cluster

import (
	"sync"

	"github.com/troupedb/troupe/actors/membership"
)

// addressBook caches the nodes' addresses and liveness from gossip.
type addressBook struct {
	mu      sync.Mutex
	entries map[string]membership.Member // by node ID
	// addrs maps Raft IDs to the addresses that their messages came from, for nodes that the local catalog does not
	// list.
	addrs map[uint64]string
}

// maxAddrs limits the size of addressBook.addrs.
const maxAddrs = 256

func (p *addressBook) update(all []membership.Member) {
	entries := make(map[string]membership.Member, len(all))
	for _, m := range all {
		// If two nodes have the same ID, prefer the live one.
		if was, ok := entries[m.ID]; !ok || was.Status != membership.Alive {
			entries[m.ID] = m
		}
	}
	p.mu.Lock()
	p.entries = entries
	p.mu.Unlock()
}

// lookup returns the gossip record of a node.
func (p *addressBook) lookup(id string) (m membership.Member, ok bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	m, ok = p.entries[id]
	return m, ok
}

// alive reports whether gossip considers a node alive.
func (p *addressBook) alive(id string) bool {
	m, ok := p.lookup(id)
	return ok && m.Status == membership.Alive
}

// unresponsive reports whether a node has failed or left. It is false for an unknown node.
func (p *addressBook) unresponsive(id string) bool {
	m, ok := p.lookup(id)
	return ok && m.Status != membership.Alive
}

// left reports whether a node has announced its departure.
func (p *addressBook) left(id string) bool {
	m, ok := p.lookup(id)
	return ok && m.Status == membership.Left
}

func (p *addressBook) setRaftAddr(raftID uint64, addr string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.addrs[raftID]; p.addrs == nil || !known && len(p.addrs) >= maxAddrs {
		p.addrs = map[uint64]string{}
	}
	p.addrs[raftID] = addr
}

func (p *addressBook) raftAddr(raftID uint64) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.addrs[raftID]
}
