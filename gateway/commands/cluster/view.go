package cluster

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// clusterView is the topology as presented to this node's clients.
type clusterView struct {
	topo    *topology.Topology
	members []topology.Member
	self    *topology.Member // this node; points into members if the node is a member
	links   []control.PeerLink
}

// newClusterView returns the view for a session. Until the node has joined, its topology lacks the node's own ID and
// address, so they are filled in here. The host is then the one that the client connected to, as it always is on an
// isolated node, which advertises none.
func (h *handlers) newClusterView(s *session.Session) clusterView {
	v := clusterView{topo: s.Server.Topology.Load()}
	v.members = slices.Clone(v.topo.Members)
	c := s.Server.Membership.Cluster()
	if c != nil {
		v.links = c.Links()
	}
	if v.self = v.member(v.topo.Self); v.self == nil {
		v.self = &topology.Member{Number: v.topo.Self}
	}
	if v.self.ID == "" {
		v.self.ID = s.Server.RunID
	}
	if v.self.ClientPort == 0 {
		v.self.ClientPort, v.self.ClusterModePort = s.Server.Ports.Main.Number, s.Server.Ports.ClusterModePort.Number
	}
	if local, err := netip.ParseAddrPort(s.Conn.Local); err == nil && (c == nil || c.Isolated()) {
		v.self.Host = local.Addr().Unmap().String()
	}
	v.self.Announced = config.AnnouncedAddress(h.settings)
	return v
}

// member returns the member with this number, or nil if there is none.
func (v *clusterView) member(n topology.MemberNumber) *topology.Member {
	return v.findMember(func(m *topology.Member) bool { return m.Number == n })
}

// byID returns the member with this node ID, or nil if there is none.
func (v *clusterView) byID(id []byte) *topology.Member {
	return v.findMember(func(m *topology.Member) bool { return m.ID == string(id) })
}

func (v *clusterView) findMember(match func(*topology.Member) bool) *topology.Member {
	for i := range v.members {
		if match(&v.members[i]) {
			return &v.members[i]
		}
	}
	return nil
}

// resolve finds a member as control.ClusterStatus.FindNode does. It returns nil if there is no unique match.
func (v *clusterView) resolve(arg []byte) *topology.Member {
	topo := *v.topo
	topo.Members = v.members
	if n := control.StatusOf(&topo).FindNode(string(arg)); n != nil {
		return topo.Member(n.Number)
	}
	return nil
}

func clientAddress(m *topology.Member) string { return fmt.Sprintf("%s:%d", m.Host, m.ClientPort) }

// displayName returns the name by which messages refer to a member.
func displayName(m *topology.Member) string {
	switch {
	case m.Name != "":
		return m.Name
	case m.Host != "":
		return clientAddress(m)
	}
	return m.ID
}

// slotRange is a contiguous range of slots with the same primary.
type slotRange struct {
	first, last int
	primary     topology.MemberNumber
}

// slotRanges returns the maximal slot ranges in slot order.
func (v *clusterView) slotRanges() (list []slotRange) {
	for first, count := 0, 0; first < topology.SlotCount && v.topo.Shards() > 0; first += count {
		shard := v.topo.Shard(uint16(first))
		assignment := &v.topo.Assignments[shard]
		_, count = v.topo.Range(shard)
		if n := len(list); n > 0 && list[n-1].primary == assignment.Primary {
			list[n-1].last = first + count - 1
			continue
		}
		list = append(list, slotRange{first, first + count - 1, assignment.Primary})
	}
	return list
}

// epoch returns the equivalent of a Redis Cluster node's configuration epoch: the highest epoch among the node's
// shards. It advances whenever the node is assigned a shard.
func (v *clusterView) epoch(n topology.MemberNumber) (newest uint64) {
	for _, assignment := range v.topo.Assignments {
		if assignment.Primary == n {
			newest = max(newest, assignment.Epoch)
		}
	}
	return newest
}

// connectedTo reports whether this node has a peer connection to m.
func (v *clusterView) connectedTo(m *topology.Member) bool {
	return slices.ContainsFunc(v.links, func(l control.PeerLink) bool { return l.Peer == m.Number && l.Up })
}

// memberFromArg returns the member that argument i identifies. If there is no unique match, it writes an error and
// returns nil.
func (v *clusterView) memberFromArg(r *session.LocalCall, i int) *topology.Member {
	m := v.resolve(r.Args[i])
	if m == nil {
		var known []string
		for j := range v.members {
			known = append(known, displayName(&v.members[j]))
		}
		const maxListed = 10 // maximum number of nodes listed in the error
		if len(known) > maxListed {
			known = append(known[:maxListed], "...")
		}
		r.Out.Error(reply.Error("ERR unknown or ambiguous node '" + handler.OneLine(r.Args[i]) +
			"': the known nodes are " + strings.Join(known, ", ")))
	}
	return m
}
