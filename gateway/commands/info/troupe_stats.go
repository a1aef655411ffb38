package info

import (
	"cmp"
	"encoding/json"
	"math"
	"runtime"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/reply"
)

// TroupeStatsSpec describes TROUPE STATS. It is exported because package cluster defines the TROUPE command.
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
		{Name: "audit", Type: command.ArgPureToken, Token: "AUDIT", Optional: true},
		{Name: "node", Type: command.ArgString, Token: "PEER", Optional: true},
		{Name: "until", Type: command.ArgUnixTime, Token: "UNTIL", Optional: true},
	},
}

// troupeStats implements TROUPE STATS by querying all nodes. Nodes that do not respond are omitted from the reply.
func (rp *Reporter) troupeStats(s *session.Session, r *session.LocalCall) {
	if _, ok := parseStatsRequest(r.Args); !ok {
		r.Out.Error("ERR invalid arguments; the resolution must be 1, 10 or 60 seconds: TROUPE STATS 1|10|60 " +
			"<unix-time> [COMMANDS] [LOG] [PATTERNS] [AUDIT] [PEER <node>] [UNTIL <unix-time>]")
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		s.Conn.SkipCommitWait() // see session.Command.Diagnostic
		local, err := json.Marshal(rp.NodeStats(r.Args))
		nodes := []json.RawMessage{local}
		replies.Each(func(_ topology.MemberNumber, v reply.Value) {
			if !v.IsError() {
				nodes = append(nodes, v.Bulk)
			}
		})
		text, errNodes := json.Marshal(nodes)
		if err != nil || errNodes != nil {
			r.Out.Error(reply.ErrInternal)
			return
		}
		r.Out.Bulk(text)
	})
}

// troupeStatsForPeer replies with this node's statistics as JSON.
func (rp *Reporter) troupeStatsForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	text, err := json.Marshal(rp.NodeStats(args))
	if err != nil {
		w.Error(reply.ErrInternal)
		return
	}
	w.Bulk(text)
}

// statsRequest holds the parsed arguments of TROUPE STATS.
type statsRequest struct {
	resolution                     int   // index into stats.Resolutions
	since, until                   int64 // Unix times; until applies only to hot keys
	commands, log, patterns, audit bool
	peer                           string // the name of a node
}

func parseStatsRequest(args [][]byte) (req statsRequest, ok bool) {
	req.since, ok = num.ParseInt(args[3])
	req.until = math.MaxInt64
	for i := 4; ok && i < len(args); i++ {
		switch arg := strings.ToLower(string(args[i])); {
		case arg == "commands":
			req.commands = true
		case arg == "log":
			req.log = true
		case arg == "patterns":
			req.patterns = true
		case arg == "audit":
			req.audit = true
		case arg == "peer" && i+1 < len(args):
			i++
			req.peer = string(args[i])
		case arg == "until" && i+1 < len(args):
			i++
			req.until, ok = num.ParseInt(args[i])
		default:
			ok = false
		}
	}
	step, _ := num.ParseInt(args[2]) // a parse error yields 0, which matches no resolution
	for i := range stats.Resolutions {
		if stats.Resolutions[i].Step == step {
			req.resolution = i
			return req, ok
		}
	}
	return req, false
}

// NodeStats returns this node's statistics. args holds the arguments of a TROUPE STATS command.
func (rp *Reporter) NodeStats(args [][]byte) *stats.NodeReport {
	srv := rp.Server
	req, _ := parseStatsRequest(args)
	topo := srv.Topology.Load()
	n := &stats.NodeReport{
		Number: int(topo.Self), At: srv.Clock.UnixMilli(), Started: srv.Started.UnixMilli(),
		Epoch: topo.Epoch, Version: version.Number, ConsolePort: int(srv.Ports.Console.Load()),
		Processors: runtime.NumCPU(), MemoryLimit: rp.configuredMemoryLimit(), MachineMemory: process.SystemBytes(),
		BlockedClients: srv.Stats.Blocked.Load(), Shards: []stats.Shard{},
		History: srv.Samples.History.Since(req.resolution, req.since), DataEvents: rp.Audit.DataEvents(),
	}
	if req.peer != "" {
		n.PeerHistory = new(srv.Samples.Peers.Of(req.peer))
	}
	if req.log {
		n.Log = rp.RecentLog.Since(req.since * 1000)
	}
	if req.audit {
		n.Audit = rp.Audit.Recent()
	}
	if srv.Loading.Active() { // the node has no shards or cluster yet
		return n
	}
	saves := rp.Saver.Status()
	n.Vitals, n.Jobs, n.Indexes = rp.vitals(&saves), rp.backgroundJobs(&saves), rp.Indexes()
	n.HotKeys, n.Vitals.KeyTime = srv.Metrics.HotKeys.Between(req.since, req.until)
	if c := srv.Membership.Cluster(); c != nil {
		n.LastAbort.Move, n.LastAbort.Cause = c.LastAbort()
	}
	if req.patterns {
		survey := srv.Samples.Survey.Survey(srv.Shards, srv.Clock)
		n.KeySurvey = &survey
	}
	if req.commands {
		n.Commands = commandStats(srv)
		n.Spanning = srv.Stats.Spanning.Rates(topo.KeyPatterns(), n.At)
	}
	for i, h := range srv.Shards.All() {
		if topo.IsLocal(i) {
			n.Shards = append(n.Shards, rp.shardStats(srv, h, i, topo.Assignments[i].Epoch))
		}
	}
	return n
}

func (rp *Reporter) vitals(saves *snapshot.SaveStatus) stats.Vitals {
	srv := rp.Server
	limits, s := srv.Admission.Limits(), srv.Samples
	_, unsent := s.Buffers()
	now := srv.Clock.Now()
	replaceAfter, _ := strconv.Atoi(rp.Settings.Value("replace-after")) // The setting accepts only integers.
	spanning := srv.Stats.Spanning.Top(srv.Topology.Load().KeyPatterns(), now.UnixMilli())
	return stats.Vitals{
		Import: rp.Importer.Stats(), TooFewReplicas: srv.Admission.TooFewReplicas(limits),
		Trend: s.History.Trend(now.Unix()), MaxClients: limits.MaxClients, MaxOutputBuffer: unsent,
		Evicts:    limits.MaxMemory > 0 && strings.HasPrefix(rp.Settings.Value("maxmemory-policy"), "allkeys"),
		DiskUsage: float64(s.DiskUsage.Load()) / 1000, DiskFull: saves.Log.Full, LogStalled: saves.Log.Stalled,
		SyncMillis: saves.Log.SyncDuration.Milliseconds(), SaveFailed: saves.Failed,
		Panics: recoveredPanics(srv), LargestKey: s.Survey.Largest(now),
		AlertSilence: rp.Settings.Value("alert-silence"), Spanning: spanning,
		ReplaceAfter: replaceAfter, SaveBlocksWrites: limits.CannotSave, MinReplicas: limits.MinReplicas,
		DiskAvailable: s.DiskAvailable.Load(),
		Backup:        rp.Archiver.Status().Report(),
		Standby:       rp.Standby.Stats(),
		Superseded:    limits.Superseded, PromotionPending: rp.Standby.PromotionPending(),
		Access:       s.Access.Load(),
		Settings:     rp.settingOrigins(),
		Memory:       rp.memoryVitals(),
		Unloaded:     saves.Unloaded,
		Connectivity: connectivity(srv),
		Credentials:  *cmp.Or(s.Credentials.Load(), &stats.Credentials{}),
	}
}

// settingOrigins returns the value of stats.Vitals.Settings.
func (rp *Reporter) settingOrigins() (settings []stats.Setting) {
	for _, o := range rp.Settings.Origins() {
		show := func(value string) string {
			if o.Secret && value != "" {
				return stats.HiddenValue
			}
			return value
		}
		settings = append(settings, stats.Setting{
			Name: o.Name, Value: show(o.Value), Own: show(o.Own), Overridden: o.Overridden, Differs: o.Value != o.Own,
			Unnamed: o.Unnamed,
		})
	}
	return settings
}

// unreachablePeers returns how long each unreachable peer has been unreachable, in milliseconds. Peers that are marked
// down are omitted.
func unreachablePeers(srv *session.Server) map[int]int64 {
	topo, millisByPeer := srv.Topology.Load(), map[int]int64{}
	for i := range topo.Members {
		if m := &topo.Members[i]; m.Number != topo.Self && m.State != topology.Down && srv.PeerNet != nil {
			if ms := srv.PeerNet.UnreachableMillis(m.Number); ms > 0 {
				millisByPeer[int(m.Number)] = ms
			}
		}
	}
	return millisByPeer
}

func connectivity(srv *session.Server) stats.Connectivity {
	v := stats.Connectivity{Rejections: rejections(srv), Unreachable: unreachablePeers(srv)}
	if c := srv.Membership.Cluster(); c != nil {
		v.SecondCluster = stats.Printable(c.SecondCluster())
	}
	return v
}

// rejections returns the reasons for rejected handshakes with the peers that are not marked down.
func rejections(srv *session.Server) map[int]string {
	topo, reasons := srv.Topology.Load(), map[int]string{}
	for i := range topo.Members {
		if m := &topo.Members[i]; m.State != topology.Down && srv.PeerNet != nil {
			if err := srv.PeerNet.Rejection(m); err != nil {
				reasons[int(m.Number)] = err.Error()
			}
		}
	}
	return reasons
}

// backgroundJobs returns the node's long-running tasks. Shard moves are omitted, because the catalog tracks them.
func (rp *Reporter) backgroundJobs(saves *snapshot.SaveStatus) (jobs []stats.Job) {
	if repl := replicationStats(rp.Server); repl.Unsent > 0 {
		jobs = append(jobs, stats.Job{Name: "Full sync", Reason: "Replicating this node's shards so that its keys " +
			"survive a failure", Unit: "keys", Done: repl.Sent, Left: repl.Unsent})
	}
	if importStats := rp.Importer.Stats(); importStats != nil && importStats.FullSync != nil {
		jobs = append(jobs, *importStats.FullSync)
	}
	if !saves.Began.IsZero() {
		jobs = append(jobs,
			stats.Job{Name: "Save snapshot", Reason: "Triggered by a save point or requested by a client",
				Unit: "keys", Done: saves.Done, Left: stats.RemainingKeys})
	}
	return jobs
}

func commandStats(srv *session.Server) (list []stats.Command) {
	for _, c := range srv.Metrics.List() {
		coarse := c.Latency.Coarse()
		list = append(list, stats.Command{
			Name: strings.ReplaceAll(c.Info.FullName, "|", " "), Calls: c.Calls, Nanos: c.Nanos,
			Latency: coarse.Pairs(),
		})
	}
	return list
}

// memoryVitals returns the limits and usage that determine what happens when the node runs out of memory.
func (rp *Reporter) memoryVitals() stats.MemoryVitals {
	srv := rp.Server
	v := stats.MemoryVitals{
		MaxMemory: srv.Admission.Limits().MaxMemory, Policy: rp.Settings.Value("maxmemory-policy"),
		Container: rp.Memory.ContainerLimit(), Resident: process.Sample().resident,
		Exhausted: refusesWrites(srv),
	}
	topo := srv.Topology.Load()
	for i, h := range srv.Shards.All() {
		if u := float64(h.Stats().Utilization.Load()) / 1000; topo.IsLocal(i) && u > v.ShardUtilization {
			v.FullestShard, v.ShardUtilization = i, u
		}
	}
	return v
}

// configuredMemoryLimit returns maxmemory or the container's memory limit, whichever is lower, in bytes. It returns 0
// if neither is set.
func (rp *Reporter) configuredMemoryLimit() int64 {
	limit, container := rp.Server.Admission.Limits().MaxMemory, rp.Memory.ContainerLimit()
	if limit == 0 || container == 0 {
		return max(limit, container)
	}
	return min(limit, container)
}

// MemoryLimit returns the node's effective memory limit in bytes, which is the machine's memory if no limit is
// configured.
func (rp *Reporter) MemoryLimit() int64 {
	return cmp.Or(rp.configuredMemoryLimit(), process.SystemBytes())
}

// shardStats returns the statistics of shard i, which this node serves in the given epoch.
func (rp *Reporter) shardStats(srv *session.Server, h *shard.Handle, i int, epoch uint64) stats.Shard {
	s := stats.Shard{
		Shard: i, Keys: h.Stats().Keys.Load(), Bytes: h.Stats().Resident.Load(),
		Rate: int64(srv.Samples.ShardRates.Rate(i)),
	}
	if h.Hot() {
		s.HotSlot = heavySlot(h.SplitPoints(epoch).ByCommands)
	}
	limit, _ := strconv.ParseInt(rp.Settings.Value("auto-split-size"), 10, 64) // Validation accepts only integers.
	if h.Stats().Used.Load() >= limit {
		s.LargeSlot = heavySlot(h.SplitPoints(epoch).ByBytes)
	}
	return s
}

// heavySlot returns the slot that dominates p, or nil if there is none.
func heavySlot(p keyspace.SplitPoint) *stats.HeavySlot {
	if !p.Dominated() {
		return nil
	}
	return &stats.HeavySlot{Slot: p.HotSlot, Share: p.HotShare, Key: p.HotKey}
}

// refusesWrites reports whether the node is out of memory. A node that has only replicas has no writes to refuse.
func refusesWrites(srv *session.Server) bool {
	topo := srv.Topology.Load()
	return srv.Shards.Memory.Exhausted(&srv.Shards.Config().Eviction) && topo.ShardCount(topo.Self) > 0
}
