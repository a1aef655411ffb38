package peer

import "github.com/troupedb/troupe/actors/topology"

// Link describes one peer connection, for CLUSTER LINKS.
type Link struct {
	Peer   topology.MemberNumber
	Up     bool  // false while the peer is being dialed
	Since  int64 // Unix milliseconds
	Unsent int   // in bytes
}

// Links returns this node's outbound peer connections, sorted by peer.
func (n *Network) Links() (links []Link) {
	n.mu.Lock()
	defer n.mu.Unlock()
	for number := range topology.MemberNumber(topology.MaxMembers + 1) {
		list := n.conns[number].Load()
		if d := n.dialers[number]; d != nil && (list == nil || len(*list) == 0) {
			links = append(links, Link{Peer: number})
		}
		if list == nil {
			continue
		}
		for _, c := range *list {
			links = append(links, Link{Peer: number, Up: true, Since: c.since, Unsent: int(c.conn.Unsent())})
		}
	}
	return links
}
