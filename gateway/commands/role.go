package commands

import (
	"slices"
	"strconv"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/recovery"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// In the terms of the Redis protocol, every node is the master of its own shards. Its replicas are the nodes that hold
// an up-to-date replica of all of those shards, and a write is acknowledged once all of them have it. Those nodes are
// masters too, and accept commands for any key. A downstream Redis server is reported as a replica of the node that it
// is connected to. While the cluster imports from an upstream server, all nodes report themselves as replicas.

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

var waitSpec = command.Spec{
	Name:       "wait",
	Number:     391,
	Group:      command.GroupGeneric,
	Since:      "3.0.0",
	Summary:    "Waits until this connection's writes have reached a number of replicas",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript,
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
	Flags:      command.NoScript,
	ACL:        command.CatConnection,
	Tips:       []string{"request_policy:all_shards", "response_policy:agg_min"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "numlocal", Type: command.ArgInteger},
		{Name: "numreplicas", Type: command.ArgInteger},
		{Name: "timeout", Type: command.ArgInteger},
	},
}

func role(s *session.Session, r *session.LocalCall) {
	if m := s.Server.Limits.Load().Upstream; m != nil {
		r.Out.Array(5)
		r.Out.BulkString("slave")
		r.Out.BulkString(m.Host)
		r.Out.Int(int64(m.Port))
		r.Out.BulkString(string(m.EffectiveState(s.Server)))
		r.Out.Int(s.Server.Importer.Offset())
		return
	}
	last, committed := logOffsets(s.Conn.Log())
	downstream, _ := s.Server.Downstreams.Status()
	_, last = reportedStream(downstream, last)
	inSync := inSyncReplicas(s)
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
		r.Out.BulkString(advertisedHost(s, m))
		r.Out.BulkString(strconv.Itoa(advertisedPort(s, m)))
		r.Out.BulkString(strconv.FormatInt(committed, 10))
	}
}

// reportedStream returns the replication ID and offset of the first downstream server's stream, because tools compare
// these with the values that the downstream server reports. If there is no downstream server, it returns logOffset.
func reportedStream(downstream []session.DownstreamStatus, logOffset int64) (id string, offset int64) {
	if len(downstream) == 0 {
		return noReplID, logOffset
	}
	return downstream[0].ID, downstream[0].Offset
}

// roleFields writes the role fields at the start of the Replication section of INFO.
func roleFields(w *infoReport) {
	l := w.srv.Limits.Load()
	m := l.Upstream
	if m == nil {
		w.field("role", "master")
		return
	}
	link, one := "down", map[bool]int{true: 1}
	if m.EffectiveState(w.srv) == session.UpstreamUp {
		link = "up"
	}
	w.fields("role", "slave", "master_host", m.Host, "master_port", m.Port, "master_link_status", link,
		"master_sync_in_progress", one[m.State == session.UpstreamLoading], "slave_repl_offset", w.srv.Importer.Offset(),
		"slave_priority", 0, "slave_read_only", one[l.ReadOnly]) // priority 0 stops Sentinel from promoting the cluster
}

// inSyncReplicas returns the members that hold an in-sync replica of all of this node's shards.
func inSyncReplicas(s *session.Session) []*topology.Member {
	d := s.Server.Env.Topology.Load()
	return d.InSyncReplicas(d.Self)
}

// logOffsets returns the last position and the commit position of a node's log. Both are 0 if the log is not in use.
func logOffsets(l *changelog.Log) (last, committed int64) {
	if l == nil {
		return 0, 0
	}
	return int64(l.Last()), int64(l.Committed())
}

const (
	errTimeout         reply.Error = "ERR timeout is not an integer or out of range"
	errNegativeTimeout reply.Error = "ERR timeout is negative"
)

// timeoutArg parses argument i as a timeout in milliseconds, as Redis does. On failure it writes an error and returns
// false.
func timeoutArg(r *session.LocalCall, i int) (int64, bool) {
	ms, ok := num.ParseInt(r.Args[i])
	switch {
	case !ok:
		r.Out.Error(errTimeout)
	case ms < 0:
		r.Out.Error(errNegativeTimeout)
	default:
		return ms, true
	}
	return 0, false
}

// wait implements WAIT. Every in-sync replica already has this connection's writes, because the writes would not have
// been acknowledged otherwise. On a port that represents the whole cluster, the count is the minimum over all keys. A
// downstream Redis server connected to this node is counted once it has acknowledged the writes.
func wait(s *session.Session, r *session.LocalCall) {
	wanted, ok := intArg(r, 1, reply.ErrNotInteger)
	if !ok {
		return
	}
	ms, ok := timeoutArg(r, 2)
	if !ok {
		return
	}
	downstreamAcks := s.Server.Downstreams.Acknowledged()
	count := func() int64 {
		d := s.Server.Env.Topology.Load()
		if s.Port.ClusterMode {
			return int64(len(d.InSyncReplicas(d.Self)) + downstreamAcks())
		}
		return int64(d.FaultTolerance() + downstreamAcks())
	}
	r.WaitUntil(s, func() bool { return count() >= wanted }, time.Duration(ms)*time.Millisecond, func(r *session.LocalCall) {
		s.Conn.AwaitCommit() // the writes' own replies may have been suppressed by CLIENT REPLY
		r.Out.Int(count())
	})
}

const (
	errNumLocal    reply.Error = "ERR value is out of range, value must between 0 and 1"
	errNumReplicas reply.Error = "ERR value is out of range, must be positive"
	errNoAOF       reply.Error = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."
)

// parseWaitAOF parses the durability that WAITAOF waits for. On failure it writes an error and returns false.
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
		return recovery.Durability{Primaries: local == 1, Replicas: int(min(numReplicas, topology.MaxReplicationFactor))}, true
	}
	return wanted, false
}

// waitAOF implements WAITAOF. It reports whether the preceding writes are durable on the primaries of all keys, and on
// how many replicas. It counts only durability that it has observed, so it reports none if it does not wait.
func waitAOF(s *session.Session, r *session.LocalCall) {
	wanted, ok := parseWaitAOF(r)
	if !ok {
		return
	}
	ms, ok := timeoutArg(r, 3)
	if !ok {
		return
	}
	if wanted.Primaries && slices.ContainsFunc(s.Server.Env.Topology.Load().Members, func(m topology.Member) bool { return m.DiskID == 0 && !m.Witness }) {
		r.Out.Error(errNoAOF)
		return
	}
	var reached recovery.Durability
	poll := func() (recovery.Durability, bool) { return reached, wanted == reached }
	if c, ok := s.Server.Cluster.(session.FlusherSource); ok {
		poll = c.Flusher().Watch(wanted)
	}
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
