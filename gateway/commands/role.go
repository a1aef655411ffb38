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

// Every node is a master, of the keys that it has. Its replicas are the nodes that have a copy of these, of all of them and
// up to date: a write is answered once they all have it. They are masters, too, and answer for all keys. Redis servers that
// follow the cluster are replicas of the node that they are connected to. While the cluster follows a Redis, all nodes are replicas.

var roleSpec = command.Spec{
	Name:       "role",
	Number:     390,
	Group:      command.GroupServer,
	Since:      "2.8.12",
	Summary:    "Whether the node is a master, and its replicas",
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
	Summary:    "How many replicas have the writes of this connection",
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
	Summary:    "On how many disks the writes of this connection survive a loss of power",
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

// shownStream returns the ID and the offset of the first replica's stream: tools compare these with a replica's own. Without Redis
// servers as replicas the offset is that of the node's log.
func reportedStream(downstream []session.DownstreamStatus, logOffset int64) (id string, offset int64) {
	if len(downstream) == 0 {
		return noReplID, logOffset
	}
	return downstream[0].ID, downstream[0].Offset
}

// roleFields are the first fields of INFO's section Replication.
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
		"slave_priority", 0, "slave_read_only", one[l.ReadOnly]) // priority 0: no Sentinel is to promote the cluster
}

// replicas returns the members that have a copy of all that this node has.
func inSyncReplicas(s *session.Session) []*topology.Member {
	d := s.Server.Env.Topology.Load()
	return d.InSyncReplicas(d.Self)
}

// offsets returns how far a node's log is, and how far all replicas have it. Both are 0 if nobody needs the log.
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

// milliseconds parses argument i as Redis does a timeout, or writes the error.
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

// wait answers how many replicas have the writes of this connection, which all have that there are: their replies would not
// be there else. At a port that stands for the whole cluster that is the least of any key. Redis servers that follow the
// cluster at this node count when they have acknowledged.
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
		s.Conn.AwaitCommit() // the replies may have been suppressed
		r.Out.Int(count())
	})
}

const (
	errNumLocal    reply.Error = "ERR value is out of range, value must between 0 and 1"
	errNumReplicas reply.Error = "ERR value is out of range, must be positive"
	errNoAOF       reply.Error = "ERR WAITAOF cannot be used when numlocal is set but appendonly is disabled."
)

// durability parses what WAITAOF waits for, or writes the error.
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

// waitAOF answers whether the writes so far are durable at the owners of all keys, and at how many other nodes. It counts only what
// it has seen to be so, which is nothing if it does not wait.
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
