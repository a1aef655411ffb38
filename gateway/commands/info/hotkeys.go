package info

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// hotkeysCommands implements the HOTKEYS command from Redis 8.6. It covers the clients of all nodes, or of one node on
// the cluster-mode port.
var hotkeysCommands = []session.Command{
	{Spec: &hotkeysSpec},
	{Spec: &hotkeysGetSpec, Run: hotkeysGet, ForPeer: hotkeysGetForPeer},
	{Spec: &hotkeysHelpSpec, Run: hotkeysHelp},
	{Spec: &hotkeysResetSpec, Run: hotkeysReset, ForPeer: hotkeysResetForPeer},
	{Spec: &hotkeysStartSpec, Run: hotkeysStart, ForPeer: hotkeysStartForPeer},
	{Spec: &hotkeysStopSpec, Run: hotkeysStop, ForPeer: hotkeysStopForPeer},
}

var hotkeysSpec = command.Spec{
	Name:       "hotkeys",
	Number:     500,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Tracks the keys that consume the most time or traffic",
	Complexity: "Depends on the subcommand",
	Arity:      -2,
	Route:      command.RouteLocal,
	Subs: []*command.Spec{
		&hotkeysGetSpec, &hotkeysHelpSpec, &hotkeysResetSpec, &hotkeysStartSpec, &hotkeysStopSpec,
	},
}

var hotkeysGetSpec = command.Spec{
	Name:       "get",
	Number:     501,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Returns the keys with the most time or traffic since HOTKEYS START",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript,
	NodeScoped: true,
	Tips:       []string{"nondeterministic_output", "request_policy:special", "response_policy:special"},
}

var hotkeysHelpSpec = command.Spec{
	Name:       "help",
	Number:     502,
	Group:      command.GroupServer,
	Since:      "8.6.1",
	Summary:    "Describes the HOTKEYS subcommands",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Loading | command.Stale,
}

var hotkeysResetSpec = command.Spec{
	Name:       "reset",
	Number:     503,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Discards the tracking results",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript,
	NodeScoped: true,
	Tips:       []string{"request_policy:special"},
}

var hotkeysStartSpec = command.Spec{
	Name:       "start",
	Number:     504,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Starts tracking the keys that consume the most time or traffic",
	Complexity: "O(1)",
	Arity:      -2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript,
	NodeScoped: true,
	Tips:       []string{"request_policy:special"},
	Args: []command.Arg{
		{Name: "metrics", Type: command.ArgBlock, Token: "METRICS", Args: []command.Arg{
			{Name: "count", Type: command.ArgInteger},
			{Name: "cpu", Type: command.ArgPureToken, Token: "CPU", Optional: true},
			{Name: "net", Type: command.ArgPureToken, Token: "NET", Optional: true},
		}},
		{Name: "k", Type: command.ArgInteger, Token: "COUNT", Optional: true},
		{Name: "seconds", Type: command.ArgInteger, Token: "DURATION", Optional: true},
		{Name: "ratio", Type: command.ArgInteger, Token: "SAMPLE", Optional: true},
		{Name: "slots", Type: command.ArgBlock, Token: "SLOTS", Optional: true, Args: []command.Arg{
			{Name: "count", Type: command.ArgInteger},
			{Name: "slot", Type: command.ArgInteger, Multiple: true},
		}},
	},
}

var hotkeysStopSpec = command.Spec{
	Name:       "stop",
	Number:     505,
	Group:      command.GroupServer,
	Since:      "8.6.0",
	Summary:    "Stops tracking and keeps the results",
	Complexity: "O(1)",
	Arity:      2,
	Route:      command.RouteLocal,
	Flags:      command.Admin | command.NoScript,
	NodeScoped: true,
	Tips:       []string{"request_policy:special"},
}

var hotkeysHelpLines = []string{
	"START METRICS <count> [CPU] [NET] [COUNT <k>] [DURATION <seconds>] [SAMPLE <ratio>] [SLOTS <count> <slot> ...]",
	"    Starts ranking keys by the time or the bytes of their commands. COUNT is the length of each ranking.",
	"    SAMPLE measures only one in <ratio> commands, which makes tracking cheaper. SLOTS needs cluster mode.",
	"GET",
	"    Returns the rankings and the totals since START.",
	"STOP",
	"    Stops tracking and keeps the results.",
	"RESET",
	"    Discards the tracking results.",
}

func hotkeysHelp(_ *session.Session, r *session.LocalCall) { handler.WriteHelp(r, hotkeysHelpLines) }

// repeatOnPeers sends a command that has changed this node's tracking state to the other nodes, and then calls done.
func repeatOnPeers(s *session.Session, r *session.LocalCall, done func(*reply.Writer, peer.Replies)) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "the command was applied only on the other nodes"))
			return
		}
		done(r.Out, replies)
	})
}

func replyOK(w *reply.Writer, _ peer.Replies) { w.OK() }

// hotkeysStop replies with a null if no node was tracking.
func hotkeysStop(s *session.Session, r *session.LocalCall) {
	stopped := s.Server.Metrics.HotTracker.Stop()
	repeatOnPeers(s, r, func(w *reply.Writer, replies peer.Replies) {
		replies.Each(func(_ topology.MemberNumber, v reply.Value) { stopped = stopped || v.Int == 1 })
		if stopped {
			w.OK()
		} else {
			w.Null()
		}
	})
}

func hotkeysStopForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	w.Int(boolToInt(srv.Metrics.HotTracker.Stop()))
}

func hotkeysReset(s *session.Session, r *session.LocalCall) {
	if !s.Server.Metrics.HotTracker.Reset() {
		r.Out.Error("ERR hotkey tracking session in progress, stop tracking first")
		return
	}
	repeatOnPeers(s, r, replyOK)
}

func hotkeysResetForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	w.Int(boolToInt(srv.Metrics.HotTracker.Reset()))
}

// hotkeysSection is the section of INFO that describes this node's tracking period, if there is one.
func hotkeysSection(w *infoReport) {
	if r, ok := w.srv.Metrics.HotTracker.Report(); ok {
		w.fields("hotkeys-tracking-active", boolToInt(r.Active), "hotkeys-cmd-cpu-time", r.Overhead.Milliseconds())
	}
}
