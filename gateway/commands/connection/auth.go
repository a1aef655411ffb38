package connection

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/reply"
)

var authSpec = command.Spec{
	Name:       "auth",
	Number:     3,
	Group:      command.GroupConnection,
	Since:      "1.0.0",
	Summary:    "Authenticates the client",
	Complexity: "O(N), where N is the number of passwords of the user",
	Arity:      -2,
	Flags:      command.NoScript | command.Loading | command.Stale | command.Fast | command.NoAuth | command.AllowBusy,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "username", Type: command.ArgString, Since: "6.0.0", Optional: true},
		{Name: "password", Type: command.ArgString},
	},
	History: []command.Change{
		{Since: "6.0.0", Description: "Accepts a user name before the password."},
	},
}

const errNoPass reply.Error = "ERR AUTH <password> called without any password configured for the default user. " +
	"Are you sure your configuration is correct?"

func auth(s *session.Session, r *session.LocalCall) {
	name, password := acl.DefaultName, r.Args[1]
	switch {
	case len(r.Args) > 3:
		r.Out.Error(reply.ErrSyntax)
		return
	case len(r.Args) == 3:
		name, password = string(r.Args[1]), r.Args[2]
	case s.Server.Admission.Limits().Users.Default.NoPass() && !s.Server.Loading.Active():
		r.Out.Error(errNoPass)
		return
	}
	if err := s.Login(r, name, string(password)); err != "" {
		r.Out.Error(err)
		return
	}
	r.Out.OK()
}
