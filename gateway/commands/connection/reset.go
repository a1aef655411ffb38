package connection

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

var resetSpec = command.Spec{
	Name:       "reset",
	Number:     172,
	Group:      command.GroupConnection,
	Since:      "6.2.0",
	Summary:    "Restores the connection to its initial state",
	Complexity: "O(1)",
	Arity:      1,
	Flags: command.NoScript | command.Loading | command.Stale | command.Fast | command.NoAuth |
		command.AllowBusy | command.Immediate | command.WhileSubscribed,
	ACL:   command.CatConnection,
	Route: command.RouteLocal,
}

func reset(s *session.Session, r *session.LocalCall) {
	if !s.Link.Is(session.RoleClient) {
		r.Out.Error("ERR can only reset normal client connections")
		return
	}
	s.Reset()
	r.Out.Proto = s.Conn.W.Proto
	r.Out.Simple("RESET")
}
