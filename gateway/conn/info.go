package conn

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
)

var infoSpec = command.Spec{
	Name:       "info",
	Number:     119,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Figures about the server, by section",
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
		{Since: "7.0.0", What: "Takes several sections."},
	},
}

// Names of the programs of INFO.
const (
	infoAllName  = "~info"
	infoNodeName = "~infonode"
	infoSomeName = "~infosome"
)

// ~info <totals> [<section> ...] is INFO: at one moment of all shards. ~infosome is the
// same where some shards are on nodes that are down: of the others, one by one. ~infonode is
// about the node's own shards, at a port of a Redis Cluster.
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
		Name: infoSomeName, Number: 285, Group: command.GroupServer, Arity: -2,
		Flags: command.Internal, Route: command.RouteSaga,
	}
)

// usualReport is room for INFO without words.
const usualReport = 5 << 10

// report is one INFO.
type report struct {
	srv       *session.Server
	port      *session.Port  // at which INFO was asked for
	log       *changelog.Log // of the node, nil: nobody needs it
	all       admin.Stats    // of all shards together
	portStats admin.Stats    // of those that the port is about
	own       admin.Stats    // of this node's shards
	lost      int            // shards that nobody could be asked about
	totals    totals
	out       []byte
}

// keyCounters returns the cumulative counters of the node or of the cluster, whichever the port is about.
func (w *report) keyCounters() keyspace.Counters {
	history := &w.srv.Memory.ClusterHistory
	if w.port.Cluster {
		history = &w.srv.Memory.NodeHistory
	}
	figures := w.portStats.Clone()
	figures.AddReport(w.srv.Env.KeyCounters.Report()) // The node may have no shards that could report.
	return history.Totals(&figures)
}

func (w *report) field(name string, value any) {
	w.out = append(append(w.out, name...), ':')
	switch v := value.(type) {
	case string:
		w.out = append(w.out, v...)
	case int:
		w.out = strconv.AppendInt(w.out, int64(v), 10)
	case int64:
		w.out = strconv.AppendInt(w.out, v, 10)
	case uint64:
		w.out = strconv.AppendUint(w.out, v, 10)
	default:
		w.out = fmt.Append(w.out, v)
	}
	w.out = append(w.out, "\r\n"...)
}

// fields writes pairs of name and value.
func (w *report) fields(pairs ...any) {
	for i := 0; i < len(pairs); i += 2 {
		w.field(pairs[i].(string), pairs[i+1])
	}
}

// section is a part of INFO.
type section struct {
	name, title string
	inDefault   bool
	ofShards    bool // it shows what the shards know
	write       func(*report)
}

// sections are in Redis's order.
var sections = []section{
	{"server", "Server", true, false, serverSection},
	{"clients", "Clients", true, false, clientsSection},
	{"memory", "Memory", true, true, memorySection},
	{"persistence", "Persistence", true, true, persistenceSection},
	{"stats", "Stats", true, true, statsSection},
	{"replication", "Replication", true, false, replicationSection},
	{"cpu", "CPU", true, false, cpuSection},
	{"modules", "Modules", true, false, func(*report) {}},
	{"commandstats", "Commandstats", false, false, commandstatsSection},
	{"errorstats", "Errorstats", true, false, errorstatsSection},
	{"latencystats", "Latencystats", false, false, latencystatsSection},
	{"cluster", "Cluster", true, false, clusterSection},
	{"keyspace", "Keyspace", true, true, keyspaceSection},
	{totalsName, "Cluster_totals", false, true, totalsSection},
}

// info shows this node, the keys of all nodes, and if it is asked for, the sum of all
// nodes. In a script other nodes are not asked.
func info(s *session.Session, r *session.LocalCall) {
	if r.Tx != nil {
		infoWith(s, r, nil)
		return
	}
	if !wantsTotals(r.Args) {
		infoOfNodes(s, r)
		return
	}
	r.AskOthers(s, func(r *session.LocalCall, a session.Answers) { infoWith(s, r, a) })
}

func infoWith(s *session.Session, r *session.LocalCall, a session.Answers) {
	if r.Tx == nil && s.Server.Fenced() {
		infoFenced(s, r, a)
		return
	}
	wanted := wantedSections(r.Args[1:])
	if !asksShards(wanted) {
		s.FlushStats()
		w := report{srv: s.Server, port: s.Port, log: s.Conn.Log(), lost: len(lostShards(s.Server))}
		w.sections(wanted)
		r.Out.Verbatim("txt", w.out)
		return
	}
	cmd, args := s.Server.Env.Find(reportName(s, wantsTotals(r.Args))), append([][]byte{nil, addTotals(a).encode()}, r.Args[1:]...)
	if r.Tx != nil {
		r.Tx.Then(cmd, args)
		return
	}
	s.FlushStats()
	r.Delegate(s, &saga.Call{Cmd: cmd, Args: args, DB: *r.DB})
}

// reportName returns the program that can ask the shards that are there.
func reportName(s *session.Session, totals bool) string {
	switch {
	case s.Port.Cluster && !totals:
		return infoNodeName
	case len(lostShards(s.Server)) > 0:
		return infoSomeName
	}
	return infoAllName
}

// infoFenced is INFO of a node that must not serve its shards just now, and asks nobody:
// whoever looks after it needs it most then.
func infoFenced(s *session.Session, r *session.LocalCall, a session.Answers) {
	s.FlushStats()
	w := report{srv: s.Server, port: s.Port, log: s.Conn.Log(), totals: addTotals(a), out: make([]byte, 0, usualReport)}
	d := s.Server.Env.Topology.Load()
	for i, h := range s.Server.Env.Shards {
		if d.IsLocal(i) && h.Mailbox.TryLockSpin() {
			w.portStats.AddEngine(h.Engine)
			h.Mailbox.Unlock()
		} else {
			w.lost++
		}
	}
	w.own = w.portStats
	w.sections(wantedSections(r.Args[1:]))
	r.Out.Verbatim("txt", w.out)
}

// lostShards returns the shards that nobody serves.
func lostShards(srv *session.Server) map[int]bool {
	lost := map[int]bool{}
	d := srv.Env.Topology.Load()
	for i := range d.Assignments {
		primary := d.Assignments[i].Primary
		if m := d.Member(primary); m == nil || m.State == directory.Down || primary != d.Self && srv.PeerNet.Suspected(primary) {
			lost[i] = true
		}
	}
	return lost
}

// showInfo asks the shards, so that INFO shows what was done before it.
func showInfo(t *saga.Tx) {
	s := t.Call.Local.(*session.Session)
	if t.Call.Post == nil { // on the session's loop
		s.FlushStats()
	}
	w := report{srv: s.Server, port: s.Port, log: s.Conn.Log(), totals: readTotals(t.Args[1]), out: make([]byte, 0, usualReport)}
	lost := map[int]bool{}
	if t.Cmd.Name != infoAllName {
		lost = lostShards(w.srv)
	}
	w.lost = len(lost)
	if shards := t.LockedShards(); shards != nil {
		for _, h := range shards {
			w.all.AddEngine(h.Engine)
		}
		w.own = w.all
	} else {
		w.askShards(t, lost)
	}
	if w.portStats = w.all; w.port.Cluster {
		w.portStats = w.own
	}
	if string(t.Args[0]) == memoryStatsArg {
		w.memoryStats(t.Out)
		return
	}
	w.sections(wantedSections(t.Args[2:]))
	t.Out.Verbatim("txt", w.out)
}

// askShards gathers the figures of shards that are on several nodes, or busy.
func (w *report) askShards(t *saga.Tx, lost map[int]bool) {
	ask := t.Find(admin.StatsName)
	var steps []saga.Step
	for i := range t.Shards() {
		if !lost[i] && t.IncludesShard(i) {
			steps = append(steps, saga.Step{Cmd: ask, Args: t.Args[:1], Shard: i})
		}
	}
	t.Do(steps)
	d := w.srv.Env.Topology.Load()
	for i := range steps {
		w.all.AddReply(steps[i].Reply)
		if d.IsLocal(steps[i].Shard) {
			w.own.AddReply(steps[i].Reply)
		}
	}
}

func (w *report) sections(wanted func(*section) bool) {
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
	all, byDefault, named := false, len(args) == 0, map[string]bool{}
	for _, arg := range args {
		switch word := strings.ToLower(string(arg)); word {
		case "all", "everything":
			all = true
		case "default":
			byDefault = true
		default:
			named[word] = true
		}
	}
	return func(s *section) bool { return all || byDefault && s.inDefault || named[s.name] }
}
