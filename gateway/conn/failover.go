package conn

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

var failoverRow = command.Row{
	Name:       "failover",
	Number:     521,
	Group:      command.GroupServer,
	Since:      "6.2.0",
	Summary:    "Refused: all nodes are masters",
	Complexity: "O(1)",
	Arity:      -1,
	Flags:      command.Admin | command.NoScript | command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "target", Type: command.ArgBlock, Token: "TO", Optional: true, Args: []command.Arg{
			{Name: "host", Type: command.ArgString},
			{Name: "port", Type: command.ArgInteger},
			{Name: "force", Type: command.ArgPureToken, Token: "FORCE", Optional: true},
		}},
		{Name: "abort", Type: command.ArgPureToken, Token: "ABORT", Optional: true},
		{Name: "milliseconds", Type: command.ArgInteger, Token: "TIMEOUT", Optional: true},
	},
}

// failover answers as Redis does without replicas. With some it says what to do instead: it must not end a node's part in
// the cluster for who only wants to exchange roles.
func failover(s *session.Session, r *session.LocalCall) {
	switch {
	case len(r.Args) == 2 && is(r, 1, "abort"):
		r.Out.Error("ERR No failover in progress.")
	case len(s.Server.Others()) == 0:
		r.Out.Error("ERR FAILOVER requires connected replicas.")
	default:
		r.Out.Error(errNoFailover)
	}
}
