package cluster

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// clusterInfo implements CLUSTER INFO from the perspective of this node's clients. The state is "fail" if this node has
// lost quorum, or if any slot's primary is missing, down or unreachable.
func (h *handlers) clusterInfo(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	assigned, failed, suspected, primaries := 0, 0, 0, map[topology.MemberNumber]bool{}
	for _, span := range v.slotRanges() {
		primary := v.topo.Member(span.primary)
		if primary == nil {
			continue
		}
		n := span.last - span.first + 1
		assigned += n
		primaries[span.primary] = true
		switch {
		case primary.State == topology.Down:
			failed += n
		case isUnreachable(s.Server, primary):
			suspected += n
		}
	}
	state := "ok"
	if assigned < topology.SlotCount || failed+suspected > 0 || s.Server.Lease.Fenced() {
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
		state, assigned, assigned-failed-suspected, suspected, failed, len(v.members), len(primaries), v.topo.Epoch,
		v.epoch(v.topo.Self)))
}

// isUnreachable reports whether this node suspects that m has failed, regardless of m's state in the catalog.
func isUnreachable(srv *session.Server, m *topology.Member) bool {
	return srv.PeerNet != nil && m.Number != srv.Topology.Load().Self && srv.PeerNet.Suspected(m.Number)
}

// clusterNodes implements CLUSTER NODES. A shard that is being moved is listed under the node that currently serves it,
// because a move does not require clients to behave differently.
func (h *handlers) clusterNodes(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	ranges := v.slotRanges()
	var out []byte
	for i := range v.members {
		m := &v.members[i]
		flags, link := "master", "connected"
		if m.Number == v.topo.Self {
			flags = "myself,master"
		} else if !v.connectedTo(m) {
			link = "disconnected"
		}
		if m.State == topology.Down {
			flags += ",fail"
		} else if isUnreachable(s.Server, m) {
			flags += ",fail?"
		}
		if out = fmt.Appendf(out, "%s %s:%d@%d", m.ID, advertisedIP(s, m), advertisedPort(s, m),
			m.GossipPort); m.Announced.Hostname != "" {
			out = fmt.Appendf(out, ",%s", m.Announced.Hostname)
		}
		out = fmt.Appendf(out, " %s - 0 0 %d %s", flags, v.epoch(m.Number), link)
		for _, span := range ranges {
			if span.primary != m.Number {
				continue
			}
			if out = fmt.Appendf(out, " %d", span.first); span.last > span.first {
				out = fmt.Appendf(out, "-%d", span.last)
			}
		}
		out = append(out, '\n')
	}
	r.Out.Verbatim("txt", out)
}

// clusterSlots implements CLUSTER SLOTS. As in Redis, the slots of a node that is down are still listed under that
// node. CLUSTER SHARDS and CLUSTER NODES report the failure.
func (h *handlers) clusterSlots(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	ranges := slices.DeleteFunc(v.slotRanges(), func(span slotRange) bool { return v.member(span.primary) == nil })
	r.Out.Array(len(ranges))
	for _, span := range ranges {
		m := v.member(span.primary)
		r.Out.Array(3)
		r.Out.Int(int64(span.first))
		r.Out.Int(int64(span.last))
		h.writeSlotsNode(s, r.Out, m)
	}
}

// clusterShards implements CLUSTER SHARDS. In Redis a "shard" is a master with its replicas and all its slots, so the
// reply has one entry per node.
func (h *handlers) clusterShards(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	ranges := v.slotRanges()
	r.Out.Array(len(v.members))
	for i := range v.members {
		m := &v.members[i]
		var bounds []int
		for _, span := range ranges {
			if span.primary == m.Number {
				bounds = append(bounds, span.first, span.last)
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
		h.writeShardNode(s, r.Out, m)
	}
}

func (h *handlers) writeShardNode(s *session.Session, w *reply.Writer, m *topology.Member) {
	health := "online"
	if m.State == topology.Down {
		health = "fail"
	}
	hosts := []string{"ip", advertisedIP(s, m), "endpoint", h.advertisedEndpoint(s, m)}
	if m.Announced.Hostname != "" {
		hosts = append(hosts, "hostname", m.Announced.Hostname)
	}
	w.Map(5 + len(hosts)/2)
	handler.WriteStrings(w, "id", m.ID, "port")
	w.Int(int64(advertisedPort(s, m)))
	handler.WriteStrings(w, hosts...)
	handler.WriteStrings(w, "role", "master", "replication-offset")
	w.Int(0)
	w.BulkString("health")
	w.BulkString(health)
}

func (h *handlers) clusterLinks(s *session.Session, r *session.LocalCall) {
	v := h.newClusterView(s)
	links := slices.DeleteFunc(slices.Clone(v.links), func(l control.PeerLink) bool {
		return !l.Up || v.member(l.Peer) == nil
	})
	r.Out.Array(len(links))
	for _, l := range links {
		events := "r"
		if l.Unsent > 0 {
			events = "rw"
		}
		r.Out.Map(6)
		r.Out.BulkString("direction")
		r.Out.BulkString("to")
		r.Out.BulkString("node")
		r.Out.BulkString(v.member(l.Peer).ID)
		r.Out.BulkString("create-time")
		r.Out.Int(l.Since)
		r.Out.BulkString("events")
		r.Out.BulkString(events)
		r.Out.BulkString("send-buffer-allocated")
		r.Out.Int(int64(l.Unsent)) // the capacity of the buffers is not tracked
		r.Out.BulkString("send-buffer-used")
		r.Out.Int(int64(l.Unsent))
	}
}

// writeSlotsNode writes one node entry of a CLUSTER SLOTS reply: the endpoint, port, ID and alternative addresses.
func (h *handlers) writeSlotsNode(s *session.Session, w *reply.Writer, m *topology.Member) {
	endpoint := h.advertisedEndpoint(s, m)
	w.Array(4)
	if endpoint == "" {
		w.Null()
	} else {
		w.BulkString(endpoint)
	}
	w.Int(int64(advertisedPort(s, m)))
	w.BulkString(m.ID)
	var metadata []string
	for _, pair := range [][]string{{"ip", advertisedIP(s, m)}, {"hostname", m.Announced.Hostname}} {
		if pair[1] != "" && pair[1] != endpoint {
			metadata = append(metadata, pair...)
		}
	}
	w.Map(len(metadata) / 2)
	handler.WriteStrings(w, metadata...)
}
