package commands

import (
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/config"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// clusterView is the topology as it is presented to a client of this node.
type clusterView struct {
	topo    *topology.Topology
	members []topology.Member
	me      *topology.Member // this node; points into members if the node is a member
	links   []session.PeerLink
}

// newClusterView returns the view for a session. An isolated node's topology lacks the node's own ID and address, so
// they are filled in here. The address is the one that the client connected to.
func newClusterView(s *session.Session) clusterView {
	v := clusterView{topo: s.Server.Env.Topology.Load()}
	v.members = slices.Clone(v.topo.Members)
	if c := s.Server.Cluster; c != nil {
		v.links = c.Links()
	}
	if v.me = v.member(v.topo.Self); v.me == nil {
		v.me = &topology.Member{Number: v.topo.Self}
	}
	if v.me.ID == "" {
		v.me.ID = s.Server.RunID
	}
	if v.me.ClientPort == 0 {
		v.me.ClientPort, v.me.ClusterModePort = s.Server.Ports.Plain.Number, s.Server.Ports.ClusterMode.Number
	}
	if local, err := netip.ParseAddrPort(s.Conn.Local); v.me.Host == "" && err == nil {
		v.me.Host = local.Addr().Unmap().String()
	}
	v.me.Announced = config.AnnouncedAddress(s.Server.Config)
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

// resolve finds a member by name, ID, ID prefix or address. It returns nil if there is no match or the match is
// ambiguous.
func (v *clusterView) resolve(arg []byte) *topology.Member {
	const shortest = 4 // minimum length of an ID prefix
	w := string(arg)
	var found []*topology.Member
	for i := range v.members {
		m := &v.members[i]
		switch {
		case m.ID == w || m.Name == w && w != "":
			return m
		case clientAddress(m) == w, net.JoinHostPort(m.Host, strconv.Itoa(m.ClientPort)) == w, len(w) >= shortest && strings.HasPrefix(m.ID, w):
			found = append(found, m)
		}
	}
	if len(found) != 1 {
		return nil
	}
	return found[0]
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
	for i, p := range v.topo.Assignments {
		first, count := topology.SlotRange(i, len(v.topo.Assignments))
		if n := len(list); n > 0 && list[n-1].primary == p.Primary {
			list[n-1].last = first + count - 1
			continue
		}
		list = append(list, slotRange{first, first + count - 1, p.Primary})
	}
	return list
}

// epoch returns the equivalent of a Redis node's configuration epoch. It is the highest epoch among the node's shards,
// so it advances as the node is assigned shards.
func (v *clusterView) epoch(n topology.MemberNumber) (newest uint64) {
	for _, p := range v.topo.Assignments {
		if p.Primary == n {
			newest = max(newest, p.Epoch)
		}
	}
	return newest
}

// linkState reports whether this node is connected to the member, and when it last received data from it, in Unix
// milliseconds.
func (v *clusterView) linkState(m *topology.Member) (up bool, lastSeen int64) {
	for _, l := range v.links {
		if l.Peer == m.Number {
			up, lastSeen = up || l.Up, max(lastSeen, l.LastReceived)
		}
	}
	return up, lastSeen
}

// clusterInfo implements CLUSTER INFO from the perspective of this node's clients. The state is "fail" if this node has
// lost quorum, because it then serves nothing, or if the primary of any slot is down or unreachable.
func clusterInfo(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	assigned, failed, suspected, size := 0, 0, 0, map[topology.MemberNumber]bool{}
	for _, sp := range v.slotRanges() {
		primary := v.topo.Member(sp.primary)
		if primary == nil {
			continue
		}
		n := sp.last - sp.first + 1
		assigned += n
		size[sp.primary] = true
		switch {
		case primary.State == topology.Down:
			failed += n
		case unreachable(s.Server, primary):
			suspected += n
		}
	}
	state := "ok"
	if assigned < topology.SlotCount || failed+suspected > 0 || s.Server.Fenced() {
		state = "fail"
	}
	r.Out.Verbatim("txt", fmt.Appendf(nil, "cluster_state:%s\r\n"+
		"cluster_slots_assigned:%d\r\n"+
		"cluster_slots_ok:%d\r\n"+
		"cluster_slots_pfail:%d\r\n"+
		"cluster_slots_fail:%d\r\n"+
		"cluster_known_nodes:%d\r\n"+
		"cluster_size:%d\r\n"+
		"cluster_current_epoch:%d\r\n"+
		"cluster_my_epoch:%d\r\n"+
		"cluster_stats_messages_sent:0\r\n"+
		"cluster_stats_messages_received:0\r\n"+
		"total_cluster_links_buffer_limit_exceeded:0\r\n",
		state, assigned, assigned-failed-suspected, suspected, failed, len(v.members), len(size), v.topo.Epoch, v.epoch(v.topo.Self)))
}

// unreachable reports whether this node suspects another member of having failed, regardless of the member's state in
// the catalog.
func unreachable(srv *session.Server, m *topology.Member) bool {
	return srv.PeerNet != nil && m.Number != srv.Env.Topology.Load().Self && srv.PeerNet.Suspected(m.Number)
}

// clusterNodes implements CLUSTER NODES. A shard that is being moved is listed under the node that currently serves it,
// because a move does not require clients to behave differently.
func clusterNodes(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	ranges := v.slotRanges()
	var out []byte
	for i := range v.members {
		m := &v.members[i]
		flags, link := "master", "connected"
		var lastSeen int64
		if m.Number == v.topo.Self {
			flags = "myself,master"
		} else {
			var up bool
			if up, lastSeen = v.linkState(m); !up {
				link = "disconnected"
			}
		}
		if m.State == topology.Down {
			flags += ",fail"
		} else if unreachable(s.Server, m) {
			flags += ",fail?"
		}
		if out = fmt.Appendf(out, "%s %s:%d@%d", m.ID, advertisedIP(s, m), advertisedPort(s, m), m.GossipPort); m.Announced.Hostname != "" {
			out = fmt.Appendf(out, ",%s", m.Announced.Hostname)
		}
		out = fmt.Appendf(out, " %s - 0 %d %d %s", flags, lastSeen, v.epoch(m.Number), link)
		for _, sp := range ranges {
			if sp.primary != m.Number {
				continue
			}
			if out = fmt.Appendf(out, " %d", sp.first); sp.last > sp.first {
				out = fmt.Appendf(out, "-%d", sp.last)
			}
		}
		out = append(out, '\n')
	}
	r.Out.Verbatim("txt", out)
}

// clusterSlots implements CLUSTER SLOTS. As in Redis, the slots of a node that is down are still listed under that
// node. CLUSTER SHARDS and CLUSTER NODES report the failure.
func clusterSlots(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	ranges := slices.DeleteFunc(v.slotRanges(), func(sp slotRange) bool { return v.member(sp.primary) == nil })
	r.Out.Array(len(ranges))
	for _, sp := range ranges {
		m := v.member(sp.primary)
		r.Out.Array(3)
		r.Out.Int(int64(sp.first))
		r.Out.Int(int64(sp.last))
		writeSlotsNode(s, r.Out, m)
	}
}

// clusterShards implements CLUSTER SHARDS. In Redis a "shard" is a master with its replicas and all its slots, so the
// reply has one entry per node.
func clusterShards(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	ranges := v.slotRanges()
	r.Out.Array(len(v.members))
	for i := range v.members {
		m := &v.members[i]
		var bounds []int
		for _, sp := range ranges {
			if sp.primary == m.Number {
				bounds = append(bounds, sp.first, sp.last)
			}
		}
		r.Out.Map(2)
		r.Out.BulkString("slots")
		r.Out.Array(len(bounds))
		for _, b := range bounds {
			r.Out.Int(int64(b))
		}
		r.Out.BulkString("nodes")
		r.Out.Array(1)
		writeShardNode(s, r.Out, m)
	}
}

func writeShardNode(s *session.Session, w *reply.Writer, m *topology.Member) {
	health := "online"
	if m.State == topology.Down {
		health = "fail"
	}
	hosts := []string{"ip", advertisedIP(s, m), "endpoint", advertisedEndpoint(s, m)}
	if m.Announced.Hostname != "" {
		hosts = append(hosts, "hostname", m.Announced.Hostname)
	}
	w.Map(5 + len(hosts)/2)
	writeStrings(w, "id", m.ID, "port")
	w.Int(int64(advertisedPort(s, m)))
	writeStrings(w, hosts...)
	writeStrings(w, "role", "master", "replication-offset")
	w.Int(0)
	w.BulkString("health")
	w.BulkString(health)
}

func clusterLinks(s *session.Session, r *session.LocalCall) {
	v := newClusterView(s)
	links := slices.DeleteFunc(slices.Clone(v.links), func(l session.PeerLink) bool { return !l.Up || v.member(l.Peer) == nil })
	r.Out.Array(len(links))
	for _, l := range links {
		direction, events := "to", "r"
		if l.Inbound {
			direction = "from"
		}
		if l.Unsent > 0 {
			events = "rw"
		}
		r.Out.Map(6)
		r.Out.BulkString("direction")
		r.Out.BulkString(direction)
		r.Out.BulkString("node")
		r.Out.BulkString(v.member(l.Peer).ID)
		r.Out.BulkString("create-time")
		r.Out.Int(l.Since)
		r.Out.BulkString("events")
		r.Out.BulkString(events)
		r.Out.BulkString("send-buffer-allocated")
		r.Out.Int(int64(l.Allocated))
		r.Out.BulkString("send-buffer-used")
		r.Out.Int(int64(l.Unsent))
	}
}
