package info

import (
	"cmp"
	"encoding/json"
	"math"
	"runtime"
	"strings"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/version"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var TroupeStatsSpec = command.Spec{
	Name:       "stats",
	Number:     440,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Returns each node's statistics since a given time, as JSON",
	Complexity: "O(N), where N is the number of data points requested",
	Arity:      -4,
	Flags:      command.Admin | command.NoScript | command.NoMulti | command.Stale,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "seconds", Type: command.ArgInteger},
		{Name: "since", Type: command.ArgUnixTime},
		{Name: "commands", Type: command.ArgPureToken, Token: "COMMANDS", Optional: true},
		{Name: "log", Type: command.ArgPureToken, Token: "LOG", Optional: true},
		{Name: "patterns", Type: command.ArgPureToken, Token: "PATTERNS", Optional: true},
		{Name: "until", Type: command.ArgUnixTime, Token: "UNTIL", Optional: true},
	},
}

// troupeStats implements TROUPE STATS by querying all nodes. Nodes that do not respond are omitted from the reply.
func troupeStats(s *session.Session, r *session.LocalCall) {
	if _, ok := parseStatsRequest(r.Args); !ok {
		r.Out.Error("ERR invalid arguments; the resolution must be 1, 10 or 60 seconds: TROUPE STATS 1|10|60 " +
			"<unix-time> [COMMANDS] [LOG] [PATTERNS] [UNTIL <unix-time>]")
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, a session.PeerReplies) {
		local, err := json.Marshal(NodeStats(s.Server, r.Args))
		all := []json.RawMessage{local}
		a.Each(func(_ topology.MemberNumber, v reply.Value) {
			if !v.IsError() {
				all = append(all, v.Bulk)
			}
		})
		text, errAll := json.Marshal(all)
		if err != nil || errAll != nil {
			r.Out.Error(reply.ErrInternal)
			return
		}
		r.Out.Bulk(text)
	})
}

// troupeStatsForPeer replies with this node's statistics as JSON.
func troupeStatsForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	text, err := json.Marshal(NodeStats(srv, args))
	if err != nil {
		w.Error(reply.ErrInternal)
		return
	}
	w.Bulk(text)
}

// statsRequest holds the parsed arguments of TROUPE STATS.
type statsRequest struct {
	resolution           int   // index into stats.Resolutions
	since, until         int64 // Unix times; until applies only to hot keys
	commands, log, names bool
}

func parseStatsRequest(args [][]byte) (w statsRequest, ok bool) {
	w.since, ok = num.ParseInt(args[3])
	w.until = math.MaxInt64
	for i := 4; ok && i < len(args); i++ {
		switch arg := strings.ToLower(string(args[i])); {
		case arg == "commands":
			w.commands = true
		case arg == "log":
			w.log = true
		case arg == "patterns":
			w.names = true
		case arg == "until" && i+1 < len(args):
			i++
			w.until, ok = num.ParseInt(args[i])
		default:
			ok = false
		}
	}
	step, _ := num.ParseInt(args[2]) // a parse error yields 0, which matches no resolution
	for i := range stats.Resolutions {
		if stats.Resolutions[i].Step == step {
			w.resolution = i
			return w, ok
		}
	}
	return w, false
}

// NodeStats returns this node's part of the reply to TROUPE STATS with the given arguments.
func NodeStats(srv *session.Server, args [][]byte) *stats.Node {
	w, _ := parseStatsRequest(args)
	d := srv.Env.Topology.Load()
	n := &stats.Node{
		Number: int(d.Self), At: time.Now().UnixMilli(), Started: srv.Started.UnixMilli(), Version: version.Number,
		ConsolePort: int(srv.Ports.Console.Load()),
		Processors:  runtime.NumCPU(), MemoryLimit: configuredMemoryLimit(srv), MachineMemory: process.SystemBytes(),
		BlockedClients: srv.Stats.Blocked.Load(), Shards: []stats.Shard{},
		History: srv.Samples.History.Since(w.resolution, w.since),
	}
	if w.log {
		n.Log = srv.Samples.RecentLog.Since(w.since * 1000)
	}
	if srv.Loading() != "" { // the node has no shards or cluster yet
		return n
	}
	saves := srv.Saver.Status()
	n.Vitals, n.Jobs = vitals(srv, &saves), backgroundJobs(srv, &saves)
	n.HotKeys, n.Vitals.KeyTime = srv.Metrics.HotKeys.Between(w.since, w.until)
	if w.names {
		found := srv.Samples.Survey.Survey(srv.Env)
		n.KeySurvey = &found
	}
	if w.commands {
		n.Commands = commandStats(srv)
	}
	for i, h := range srv.Env.Shards {
		if d.IsLocal(i) {
			n.Shards = append(n.Shards, stats.Shard{Shard: i, Keys: h.Stats().Keys.Load(),
				Bytes: h.Stats().Resident.Load(), Rate: int64(srv.Samples.ShardRates.Rate(i))})
		}
	}
	return n
}

func vitals(srv *session.Server, saves *session.SaveStatus) stats.Vitals {
	limits, s := srv.Limits.Load(), srv.Samples
	_, unsent := s.Buffers()
	return stats.Vitals{
		Import: srv.Importer.Stats(), TooFewReplicas: srv.TooFewReplicas(limits),
		Trend: s.History.Trend(time.Now().Unix()), MaxClients: limits.MaxClients, MaxOutputBuffer: unsent,
		Evicts:    limits.MaxMemory > 0 && strings.HasPrefix(srv.Config.Value("maxmemory-policy"), "allkeys"),
		DiskUsage: float64(s.DiskUsage.Load()) / 1000, DiskFull: saves.Log.Full,
		SyncMillis: saves.Log.SyncDuration.Milliseconds(), SaveFailed: saves.Failed,
		Panics: recoveredPanics(srv), LargestKey: s.Survey.Largest(), AlertSilence: srv.Config.Value("alert-silence"),
		Memory:       memoryVitals(srv),
		Unloaded:     saves.Unloaded,
		Connectivity: stats.Connectivity{CertExpiry: s.CertExpiry.Load(), Unreachable: unreachablePeers(srv)},
	}
}

// unreachablePeers maps each peer that this node cannot reach to how long it has been unreachable, in milliseconds.
// Peers that are down are omitted.
func unreachablePeers(srv *session.Server) map[int]int64 {
	d, all := srv.Env.Topology.Load(), map[int]int64{}
	for i := range d.Members {
		if m := &d.Members[i]; m.Number != d.Self && m.State != topology.Down && srv.PeerNet != nil {
			if ms := srv.PeerNet.UnreachableMillis(m.Number); ms > 0 {
				all[int(m.Number)] = ms
			}
		}
	}
	return all
}

// backgroundJobs returns the node's long-running tasks. Shard moves are omitted, because the catalog tracks them.
func backgroundJobs(srv *session.Server, saves *session.SaveStatus) (all []stats.Job) {
	if c := replicationStats(srv); c.Unsent > 0 {
		all = append(all, stats.Job{Name: "Full sync", Reason: "Replicating this node's shards so that its keys " +
			"survive a failure", Unit: "keys", Done: c.Sent, Left: c.Unsent})
	}
	if m := srv.Importer.Stats(); m != nil && m.FullSync != nil {
		all = append(all, *m.FullSync)
	}
	if !saves.Began.IsZero() {
		all = append(all, stats.Job{Name: "Save snapshot", Reason: "Triggered by a save point or requested by a client",
			Unit: "keys", Done: saves.Done, Left: stats.RemainingKeys})
	}
	return all
}

func commandStats(srv *session.Server) (list []stats.Command) {
	for _, c := range srv.Metrics.List() {
		took := c.Latency.Classes()
		list = append(list, stats.Command{
			Name: strings.ReplaceAll(c.Info.FullName, "|", " "), Calls: c.Calls, Nanos: c.Nanos, Latency: took.Pairs(),
		})
	}
	return list
}

// memoryVitals returns the limits and usage that determine what happens when the node runs out of memory.
func memoryVitals(srv *session.Server) stats.MemoryVitals {
	v := stats.MemoryVitals{
		MaxMemory: srv.Limits.Load().MaxMemory, Policy: srv.Config.Value("maxmemory-policy"),
		Container: srv.Memory.ContainerLimit, Resident: process.Sample().resident,
	}
	d := srv.Env.Topology.Load()
	for i, h := range srv.Env.Shards {
		if u := float64(h.Stats().Utilization.Load()) / 1000; d.IsLocal(i) && u > v.ShardUtilization {
			v.FullestShard, v.ShardUtilization = i, u
		}
	}
	return v
}

// configuredMemoryLimit returns the lower of maxmemory and the container's limit in bytes, or 0 if the node has
// neither.
func configuredMemoryLimit(srv *session.Server) int64 {
	limit, container := srv.Limits.Load().MaxMemory, srv.Memory.ContainerLimit
	if limit == 0 || container == 0 {
		return max(limit, container)
	}
	return min(limit, container)
}

// MemoryLimit returns the node's effective memory limit in bytes, which is the machine's memory if no limit is
// configured.
func MemoryLimit(srv *session.Server) int64 {
	return cmp.Or(configuredMemoryLimit(srv), process.SystemBytes())
}
