package session

import (
	"github.com/troupedb/troupe/gateway/node/suggest"
	"github.com/troupedb/troupe/shard/reply"
)

// Target returns the connection options for reaching this node, for use in suggested commands.
func (srv *Server) Target() suggest.Target {
	t := srv.Ports.target
	if limits := srv.Admission.Limits(); limits != nil && limits.Users != nil {
		t.Password = !limits.Users.NoAuthRequired()
		// Suggestions show USER instead of a real user name, because unauthenticated clients can see some of them.
		if u := limits.Users.Default; !u.CanLogIn() ||
			u.Restricted && !u.MayRun(srv.Table.ByFullName([]byte("troupe|status")), nil) {
			t.User, t.Password = "USER", true
		}
	}
	return t
}

// Suggest adds this node's connection options to the commands that an error reply suggests.
func (srv *Server) Suggest(e reply.Error) reply.Error {
	return reply.Error(srv.Target().Complete(string(e)))
}
