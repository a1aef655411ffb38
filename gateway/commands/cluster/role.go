package cluster

import (
	"strconv"

	"github.com/troupedb/troupe/gateway/commands/info"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

// ROLE maps Troupe's topology to Redis roles as follows:
//
//   - Every node is a master, because it is the primary of its own shards.
//   - In cluster mode, a node's replicas are the nodes that hold an in-sync replica of all of its shards. These nodes
//     also report themselves as masters, so standalone clients are not told about them.
//   - A downstream Redis server is reported as a replica of the node that it is connected to.
//   - While the cluster imports from an upstream server, every node reports itself as a replica.

var roleSpec = command.Spec{
	Name:       "role",
	Number:     390,
	Group:      command.GroupServer,
	Since:      "2.8.12",
	Summary:    "Returns the node's replication role and its replicas",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.NoScript | command.Loading | command.Stale | command.Fast,
	ACL:        command.CatAdmin | command.CatDangerous,
	Route:      command.RouteLocal,
}

func (h *handlers) role(s *session.Session, r *session.LocalCall) {
	if m := s.Server.Admission.Limits().Upstream; m != nil {
		r.Out.Array(5)
		r.Out.BulkString("slave")
		r.Out.BulkString(m.Host)
		r.Out.Int(int64(m.Port))
		r.Out.BulkString(string(m.EffectiveState(s.Server.Topology.Load())))
		r.Out.Int(h.importer.Offset())
		return
	}
	last, committed := info.LogOffsets(s.Conn.Log())
	downstream, _ := h.exporter.Status()
	_, last = info.ReportedStream(downstream, last)
	inSync := info.ListedReplicas(s.Server.Topology.Load(), s.Port)
	r.Out.Array(3)
	r.Out.BulkString("master")
	r.Out.Int(last)
	r.Out.Array(len(downstream) + len(inSync))
	for _, c := range downstream {
		r.Out.Array(3)
		r.Out.BulkString(c.Host)
		r.Out.BulkInt(int64(c.Port))
		r.Out.BulkInt(c.Acked)
	}
	for _, m := range inSync {
		r.Out.Array(3)
		r.Out.BulkString(h.advertisedHost(s, m))
		r.Out.BulkString(strconv.Itoa(advertisedPort(s, m)))
		r.Out.BulkString(strconv.FormatInt(committed, 10))
	}
}
