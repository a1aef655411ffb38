package stats

import (
	"math"
	"slices"
	"sync"
)

// maxPeerHistories limits the nodes in PeerHistories. Each takes about 200 KB.
const maxPeerHistories = 8

// PeerHistories holds the last ten minutes of some other nodes, so that their charts outlive them. It is safe for
// concurrent use.
type PeerHistories struct {
	mu    sync.Mutex
	peers []peerHistory // the most recently updated one is last
}

type peerHistory struct {
	name    string
	history *History // has only the finest resolution
}

// Add appends one-second samples to the history of the named node.
func (p *PeerHistories) Add(name string, s *Series) {
	p.mu.Lock()
	defer p.mu.Unlock()
	peer := peerHistory{name, &History{}}
	if i := p.index(name); i >= 0 {
		peer = p.peers[i]
		p.peers = slices.Delete(p.peers, i, i+1)
	} else if len(p.peers) == maxPeerHistories {
		p.peers = slices.Delete(p.peers, 0, 1)
	}
	peer.history.Append(s, s.End())
	p.peers = append(p.peers, peer)
}

// Of returns the one-second samples of the named node. There are none if the node is unknown.
func (p *PeerHistories) Of(name string) Series {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := p.index(name); i >= 0 {
		return p.peers[i].history.Since(0, 0)
	}
	return Series{Step: 1}
}

// End returns the Unix time after the last sample of the named node, or 0 if the node is unknown.
func (p *PeerHistories) End(name string) int64 {
	p.mu.Lock()
	defer p.mu.Unlock()
	if i := p.index(name); i >= 0 {
		return p.peers[i].history.Since(0, math.MaxInt64).From
	}
	return 0
}

func (p *PeerHistories) index(name string) int {
	return slices.IndexFunc(p.peers, func(peer peerHistory) bool { return peer.name == name })
}
