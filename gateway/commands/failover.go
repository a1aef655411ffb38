package commands

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

var failoverSpec = command.Spec{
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

// failover says what to do instead. It does not drain the node: who asks for an exchange of roles does not want that to leave.
func failover(s *session.Session, r *session.LocalCall) {
	if len(r.Args) == 2 && argIs(r, 1, "abort") {
		r.Out.Error("ERR No failover in progress.")
		return
	}
	r.Out.Error(s.Server.Suggest(errNoFailover) + ". To hand over to a redis-server that follows, say CLIENT PAUSE 60000 WRITE here, " +
		"and REPLICAOF NO ONE there once it has caught up")
}
