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

// view is the directory as a client of this node is to see it.
type clusterView struct {
	topo    *topology.Topology
	members []topology.Member
	me      *topology.Member // this node, in members if it is one
	links   []session.PeerLink
}

// viewOf fills in what a node on its own does not say of itself in its directory:
// the client knows it by the address that it has come to.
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

// member returns the member with this number, nil if there is none.
func (v *clusterView) member(n topology.MemberNumber) *topology.Member {
	return v.findMember(func(m *topology.Member) bool { return m.Number == n })
}

// byID finds a member as CLUSTER names it, nil if there is none.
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

// find finds a member as people name it: by name, identity, the beginning of one,
// or address. It is nil for what names none, or several.
func (v *clusterView) resolve(arg []byte) *topology.Member {
	const shortest = 4 // digits of an identity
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

// called is what people call a member.
func displayName(m *topology.Member) string {
	switch {
	case m.Name != "":
		return m.Name
	case m.Host != "":
		return clientAddress(m)
	}
	return m.ID
}

// span is a range of slots with one owner.
type slotRange struct {
	first, last int
	primary     topology.MemberNumber
}

// spans are all ranges, as long as can be, in the order of slots.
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

// epoch is what Redis calls the configuration epoch of a node: it grows when the
// node is given a shard.
func (v *clusterView) epoch(n topology.MemberNumber) (newest uint64) {
	for _, p := range v.topo.Assignments {
		if p.Primary == n {
			newest = max(newest, p.Epoch)
		}
	}
	return newest
}

// linked tells whether this node is connected with the member, and when it heard
// of it last, Unix milliseconds.
func (v *clusterView) linkState(m *topology.Member) (up bool, lastSeen int64) {
	for _, l := range v.links {
		if l.Peer == m.Number {
			up, lastSeen = up || l.Up, max(lastSeen, l.LastReceived)
		}
	}
	return up, lastSeen
}

// clusterInfo says what a client meets here: a node that has lost touch with most of the
// cluster serves nothing, and what a node has that does not answer is not served either.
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

// unreachable tells whether another member does not answer, whatever the catalog says.
func unreachable(srv *session.Server, m *topology.Member) bool {
	return srv.PeerNet != nil && m.Number != srv.Env.Topology.Load().Self && srv.PeerNet.Suspected(m.Number)
}

// clusterNodes shows a shard that moves at the node that serves it: there is
// nothing that clients have to do differently meanwhile.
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

// clusterSlots shows the slots of a node that is down with that node, as Redis
// does: CLUSTER SHARDS and NODES say that it is down.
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

// clusterShards shows what Redis calls shards: a node with its replicas and all
// its slots.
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
