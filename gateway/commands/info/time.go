package info

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
)

var timeSpec = command.Spec{
	Name:       "time",
	Number:     218,
	Group:      command.GroupServer,
	Since:      "2.6.0",
	Summary:    "Returns the server's current time",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.Loading | command.Stale | command.Fast | command.Sessionless,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

func timeNow(s *session.Session, r *session.LocalCall) {
	micros := s.Server.Clock.Now().UnixMicro()
	if r.Tx != nil {
		micros = r.Tx.NowMicros()
	}
	r.Out.Array(2)
	r.Out.BulkInt(micros / 1e6)
	r.Out.BulkInt(micros % 1e6)
}
