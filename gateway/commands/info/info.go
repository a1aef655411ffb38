package info

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

var infoSpec = command.Spec{
	Name:       "info",
	Number:     119,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Returns server information and statistics, by section",
	Complexity: "O(1)",
	Arity:      -1,
	Flags:      command.Loading | command.Stale,
	ACL:        command.CatDangerous,
	Tips:       []string{"nondeterministic_output", "request_policy:all_shards", "response_policy:special"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "section", Type: command.ArgString, Optional: true, Multiple: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Accepts multiple sections."},
	},
}

// These are the names of the saga programs that INFO uses.
const (
	infoAllName     = "~info"
	infoNodeName    = "~infonode"
	infoPartialName = "~infopartial"
)

// The internal command ~info <totals> [<section> ...] implements INFO by reading all shards at one point in time.
// <totals> holds the other nodes' statistics; see totals.encode. ~infopartial is used when some shards are unavailable,
// and reads the remaining ones individually. ~infonode reads only this node's shards, and is used on the cluster-mode
// port.
var (
	infoAllSpec = command.Spec{
		Name: infoAllName, Number: 284, Group: command.GroupServer, Arity: -2,
		Flags: command.Internal, Route: command.RouteBroadcast,
	}
	infoNodeSpec = command.Spec{
		Name: infoNodeName, Number: 319, Group: command.GroupServer, Arity: -2,
		Flags: command.Internal, Route: command.RouteBroadcast, NodeScoped: true,
	}
	infoPartialSpec = command.Spec{
		Name: infoPartialName, Number: 285, Group: command.GroupServer, Arity: -2,
		Flags: command.Internal, Route: command.RouteSaga,
	}
)

// typicalInfoBytes is the space preallocated for the output of INFO without arguments.
const typicalInfoBytes = 8 << 10

// infoReport holds the inputs and output of one INFO command.
type infoReport struct {
	node          *Reporter
	srv           *session.Server
	port          *session.Port  // the port that received the command
	log           *changelog.Log // this node's log, or nil if it is not in use
	clusterStats  admin.Stats    // sum over all shards
	portStats     admin.Stats    // nodeStats on the cluster-mode port, and clusterStats otherwise
	nodeStats     admin.Stats    // sum over this node's shards
	shardsDown    int            // number of shards that could not be queried
	hasShardStats bool           // a wanted section needs the statistics of shards, so they have been collected
	statsCached   bool           // clusterStats and portStats may be up to maxStatsLag old
	totals        totals
	out           []byte
}

// keyCounters returns the cumulative key counters. They cover this node on the cluster-mode port, and the whole cluster
// on any other port.
func (w *infoReport) keyCounters() keyspace.Counters {
	history := &w.node.clusterHistory
	if w.port.ClusterMode {
		history = &w.node.nodeHistory
	}
	sum := w.portStats.Clone()
	// The node's counters are added directly, because it may have no shard to report them.
	sum.AddReport(w.srv.Shards.Counters.Report())
	return history.Totals(&sum)
}

// field writes a field whose value is a string or an integer. It avoids package fmt, which would move the values of all
// fields to the heap.
func (w *infoReport) field(name string, value any) {
	out := append(append(w.out, name...), ':')
	switch v := reflect.ValueOf(value); {
	case v.CanInt():
		out = strconv.AppendInt(out, v.Int(), 10)
	case v.CanUint():
		out = strconv.AppendUint(out, v.Uint(), 10)
	default:
		out = append(out, v.String()...)
	}
	out = append(out, "\r\n"...)
	w.out = out
}

// fields writes one field for each name-value pair.
func (w *infoReport) fields(pairs ...any) {
	for i := 0; i < len(pairs); i += 2 {
		w.field(pairs[i].(string), pairs[i+1])
	}
}

// section is one section of the INFO output.
type section struct {
	name, title string
	inDefault   bool
	needsShards bool // the section includes statistics from shards
	write       func(*infoReport)
}

// sections lists the INFO sections in the order that Redis uses.
var sections = []section{
	{"server", "Server", true, false, serverSection},
	{"clients", "Clients", true, false, clientsSection},
	{"memory", "Memory", true, true, memorySection},
	{"persistence", "Persistence", true, true, persistenceSection},
	{"threads", "Threads", true, false, threadsSection},
	{"stats", "Stats", true, true, statsSection},
	{"replication", "Replication", true, false, replicationSection},
	{"cpu", "CPU", true, false, cpuSection},
	{"hotkeys", "Hotkeys", true, false, hotkeysSection},
	{"modules", "Modules", true, false, modulesSection},
	{"commandstats", "Commandstats", false, false, commandstatsSection},
	{"errorstats", "Errorstats", true, false, errorstatsSection},
	{"latencystats", "Latencystats", false, false, latencystatsSection},
	{"cluster", "Cluster", true, false, clusterSection},
	{"keyspace", "Keyspace", true, true, keyspaceSection},
	{"keysizes", "Keysizes", true, true, keysizesSection},
	{"search_indexes", "search_indexes", false, false, searchIndexesSection},
	{"search_fields_statistics", "search_fields_statistics", false, false, searchFieldsSection},
	{"search_memory", "search_memory", false, false, searchMemorySection},
	{"search_warnings_and_errors", "search_warnings_and_errors", false, false, searchErrorsSection},
	{totalsSectionName, "Cluster_totals", false, true, totalsSection},
}

// info implements INFO. It reports this node's state and the whole cluster's key statistics. On request it also reports
// totals over all nodes. Inside a transaction or script, it does not query other nodes.
func (rp *Reporter) info(s *session.Session, r *session.LocalCall) {
	if r.Tx != nil {
		rp.infoWithTotals(s, r, nil)
		return
	}
	if !wantsTotals(r.Args) {
		rp.infoFromPeers(s, r)
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) { rp.infoWithTotals(s, r, replies) })
}

// infoWithTotals writes the reply to INFO, through a saga if it needs shard statistics and the node is not fenced.
// replies holds the peers' values for the cluster totals, and is nil if the peers were not asked for them.
func (rp *Reporter) infoWithTotals(s *session.Session, r *session.LocalCall, replies peer.Replies) {
	if r.Tx == nil && s.Server.Lease.Fenced() {
		rp.infoFenced(s, r, replies)
		return
	}
	wanted := wantedSections(r.Args[1:])
	if !needsShardStats(wanted) {
		s.FlushStats()
		w := infoReport{
			node: rp, srv: s.Server, port: s.Port, log: s.Conn.Log(), shardsDown: len(unavailableShards(s.Server)),
		}
		w.writeSections(wanted)
		r.Out.Verbatim("txt", w.out)
		return
	}
	cmd, args := s.Server.Table.Find(infoProgramName(s, wantsTotals(r.Args))),
		append([][]byte{nil, sumTotals(replies).encode()}, r.Args[1:]...)
	if r.Tx != nil {
		r.Tx.Then(cmd, args)
		return
	}
	s.FlushStats()
	r.Delegate(s, &saga.Call{Cmd: cmd, Args: args, DB: *r.DB})
}

// infoProgramName selects the saga program for INFO, based on the client's port and on which shards are available.
func infoProgramName(s *session.Session, totals bool) string {
	switch {
	case s.Port.ClusterMode && !totals:
		return infoNodeName
	case len(unavailableShards(s.Server)) > 0:
		return infoPartialName
	}
	return infoAllName
}

// infoFenced implements INFO on a fenced node, which has lost quorum, without running a saga. INFO must keep working in
// that state, because that is when an operator needs it most.
func (rp *Reporter) infoFenced(s *session.Session, r *session.LocalCall, replies peer.Replies) {
	s.FlushStats()
	w := infoReport{
		node: rp, srv: s.Server, port: s.Port, log: s.Conn.Log(), totals: sumTotals(replies),
		out: make([]byte, 0, typicalInfoBytes),
	}
	topo := s.Server.Topology.Load()
	for i, h := range s.Server.Shards.All()[:topo.Shards()] {
		if topo.IsLocal(i) && h.TryLockSpin() {
			h.View().AddStatsTo(&w.portStats)
			h.Unlock()
		} else {
			w.shardsDown++
		}
	}
	w.nodeStats = w.portStats
	w.writeSections(wantedSections(r.Args[1:]))
	r.Out.Verbatim("txt", w.out)
}

// unavailableShards returns the set of shards whose primary is down or suspected to have failed.
func unavailableShards(srv *session.Server) map[int]bool {
	unavailable := map[int]bool{}
	topo := srv.Topology.Load()
	for i := range topo.Assignments {
		primary := topo.Assignments[i].Primary
		if m := topo.Member(primary); m == nil || m.State == topology.Down ||
			primary != topo.Self && srv.PeerNet.Suspected(primary) {
			unavailable[i] = true
		}
	}
	return unavailable
}

// infoProgram is the saga program for INFO and MEMORY STATS. It queries the shards, so that the output reflects all
// earlier commands.
func (rp *Reporter) infoProgram(t *saga.Tx) {
	s := t.Call.Local.(*session.Session)
	if t.Call.Post == nil { // running on the session's event loop
		s.FlushStats()
	}
	w := infoReport{node: rp, srv: s.Server, port: s.Port, log: s.Conn.Log(), totals: decodeTotals(t.Args[1]),
		out: t.Buffer(typicalInfoBytes)}
	unavailable := map[int]bool{}
	if t.Cmd.Name != infoAllName {
		unavailable = unavailableShards(w.srv)
	}
	w.shardsDown = len(unavailable)
	if shards := t.LockedShards(); shards != nil {
		for _, view := range shards {
			view.AddStatsTo(&w.clusterStats)
		}
		w.nodeStats = w.clusterStats
	} else {
		w.queryShards(t, unavailable)
	}
	w.portStats = w.clusterStats
	if w.port.ClusterMode {
		w.portStats = w.nodeStats
	}
	if string(t.Args[0]) == memoryStatsArg {
		w.writeMemoryStats(t.Out)
		return
	}
	w.writeSections(wantedSections(t.Args[2:]))
	t.Out.Verbatim("txt", w.out)
}

// queryShards collects statistics by running a saga step on each shard. It is used when the shards cannot be read
// directly, because they are busy or spread over several nodes.
func (w *infoReport) queryShards(t *saga.Tx, unavailable map[int]bool) {
	cmd := t.Find(admin.StatsName)
	var steps []saga.Step
	for i := range t.Shards() {
		if !unavailable[i] && t.IncludesShard(i) {
			steps = append(steps, saga.Step{Cmd: cmd, Args: t.Args[:1], Shard: i})
		}
	}
	t.Do(steps)
	topo := w.srv.Topology.Load()
	for i := range steps {
		w.clusterStats.AddReply(steps[i].Reply)
		if topo.IsLocal(steps[i].Shard) {
			w.nodeStats.AddReply(steps[i].Reply)
		}
	}
}

func (w *infoReport) writeSections(wanted func(*section) bool) {
	w.hasShardStats = needsShardStats(wanted)
	for i := range sections {
		if !wanted(&sections[i]) {
			continue
		}
		if len(w.out) > 0 {
			w.out = append(w.out, "\r\n"...)
		}
		w.out = append(w.out, "# "+sections[i].title+"\r\n"...)
		sections[i].write(w)
	}
}

func wantedSections(args [][]byte) func(*section) bool {
	all, wantDefault, named := false, len(args) == 0, map[string]bool{}
	for _, arg := range args {
		switch name := strings.ToLower(string(arg)); name {
		case "all", "everything":
			all = true
		case "default":
			wantDefault = true
		default:
			named[name] = true
		}
	}
	wantSearch := named["modules"] || named["search"] ||
		slices.ContainsFunc(args, func(arg []byte) bool { return engine.IsKeyword(arg, "EVERYTHING") })
	return func(s *section) bool {
		if strings.HasPrefix(s.name, "search_") { // As in Redis, "all" leaves out the sections of modules.
			return wantSearch || named[s.name]
		}
		return all || wantDefault && s.inDefault || named[s.name]
	}
}
