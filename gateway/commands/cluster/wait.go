package cluster

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/recovery"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var waitSpec = command.Spec{
	Name:       "wait",
	Number:     391,
	Group:      command.GroupGeneric,
	Since:      "3.0.0",
	Summary:    "Waits until this connection's writes have reached a number of replicas",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Blocking,
	ACL:        command.CatConnection,
	Tips:       []string{"request_policy:all_shards", "response_policy:agg_min"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "numreplicas", Type: command.ArgInteger},
		{Name: "timeout", Type: command.ArgInteger},
	},
}

var waitAOFSpec = command.Spec{
	Name:       "waitaof",
	Number:     480,
	Group:      command.GroupGeneric,
	Since:      "7.2.0",
	Summary:    "Waits until this connection's writes have been synced to a number of disks",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.Blocking,
	ACL:        command.CatConnection,
	Tips:       []string{"request_policy:all_shards", "response_policy:agg_min"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "numlocal", Type: command.ArgInteger},
		{Name: "numreplicas", Type: command.ArgInteger},
		{Name: "timeout", Type: command.ArgInteger},
	},
}

// wait implements WAIT. Every in-sync replica already has this connection's writes, because they would not have been
// acknowledged otherwise. On a cluster-mode port, WAIT counts this node's in-sync replicas. On any other port, it
// returns the smallest replica count of any shard. A downstream Redis server connected to this node also counts once it
// has acknowledged the writes.
func (h *handlers) wait(s *session.Session, r *session.LocalCall) {
	wanted, ok := handler.IntArg(r, 1, reply.ErrNotInteger)
	if !ok {
		return
	}
	ms, ok := handler.TimeoutArg(r, 2)
	if !ok {
		return
	}
	downstreamAcks := h.exporter.RequestAcks()
	count := func() int64 {
		topo := s.Server.Topology.Load()
		if s.Port.ClusterMode {
			return int64(topo.ReplicaCount(topo.Self, nil) + downstreamAcks())
		}
		return int64(topo.FaultTolerance() + downstreamAcks())
	}
	r.WaitUntil(s, func() bool {
		return count() >= wanted
	}, time.Duration(ms)*time.Millisecond, func(r *session.LocalCall) {
		s.Conn.AwaitCommit() // the writes' own replies may have been suppressed by CLIENT REPLY
		r.Out.Int(count())
	})
}

const (
	errNumLocal    reply.Error = "ERR value is out of range, value must between 0 and 1"
	errNumReplicas reply.Error = "ERR value is out of range, must be positive"
	errNoAOF       reply.Error = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."
)

// parseWaitAOF parses the numlocal and numreplicas arguments of WAITAOF. On failure it writes an error and returns
// false.
func parseWaitAOF(r *session.LocalCall) (wanted recovery.Durability, ok bool) {
	local, localOK := num.ParseInt(r.Args[1])
	numReplicas, replicasOK := num.ParseInt(r.Args[2])
	switch {
	case !localOK:
		r.Out.Error(reply.ErrNotInteger)
	case local < 0 || local > 1:
		r.Out.Error(errNumLocal)
	case !replicasOK || numReplicas < 0:
		r.Out.Error(errNumReplicas)
	default:
		return recovery.Durability{
			Primaries: local == 1, Replicas: int(min(numReplicas, topology.MaxReplicationFactor)),
		}, true
	}
	return wanted, false
}

// waitAOF implements WAITAOF. The reply says whether the preceding writes are durable on all primaries, and on how many
// replicas they are durable. It counts only the syncs that the command observed while waiting, so a call that does not
// wait returns zeros.
func waitAOF(s *session.Session, r *session.LocalCall) {
	wanted, ok := parseWaitAOF(r)
	if !ok {
		return
	}
	ms, ok := handler.TimeoutArg(r, 3)
	if !ok {
		return
	}
	if wanted.Primaries && slices.ContainsFunc(s.Server.Topology.Load().Members, func(m topology.Member) bool {
		return m.DiskID == 0 && !m.Witness
	}) {
		r.Out.Error(errNoAOF)
		return
	}
	c, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	var reached recovery.Durability
	poll := c.Flusher().Watch(wanted)
	r.WaitUntil(s, func() (enough bool) {
		reached, enough = poll()
		return enough
	}, time.Duration(ms)*time.Millisecond, func(r *session.LocalCall) {
		local := int64(0)
		if reached.Primaries {
			local = 1
		}
		r.Out.Array(2)
		r.Out.Int(local)
		r.Out.Int(int64(reached.Replicas))
	})
}
