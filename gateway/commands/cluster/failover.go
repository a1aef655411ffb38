package cluster

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

var failoverSpec = command.Spec{
	Name:       "failover",
	Number:     521,
	Group:      command.GroupServer,
	Since:      "6.2.0",
	Summary:    "Not supported: all nodes are masters",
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

// failover rejects FAILOVER and suggests alternatives. It does not drain the node, because an operator who asks for a
// switchover does not want the node to leave the cluster.
func failover(s *session.Session, r *session.LocalCall) {
	if len(r.Args) == 2 && handler.ArgIs(r, 1, "abort") {
		r.Out.Error("ERR No failover in progress.")
		return
	}
	r.Out.Error(s.Server.Suggest(errNoFailover) +
		". To switch to a downstream Redis server, run CLIENT PAUSE 60000 WRITE here, " +
		"then REPLICAOF NO ONE on that server once it has caught up")
}
