package connection

import (
	"strings"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// clientSetinfoSpec describes CLIENT SETINFO, which was added in Redis 7.2. Client libraries send it when they connect.
var clientSetinfoSpec = command.Spec{
	Name:       "setinfo",
	Number:     396,
	Group:      command.GroupConnection,
	Since:      "7.2.0",
	Summary:    "Sets the client library name or version of this connection",
	Complexity: "O(1)",
	Arity:      4,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "attr", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "libname", Type: command.ArgString, Token: "LIB-NAME"},
			{Name: "libver", Type: command.ArgString, Token: "LIB-VER"},
		}},
	},
}

func clientSetinfo(s *session.Session, r *session.LocalCall) {
	name, value := strings.ToLower(string(r.Args[2])), r.Args[3]
	switch {
	case name != "lib-name" && name != "lib-ver":
		r.Out.Error(reply.Error("ERR Unrecognized option '" + handler.OneLine(r.Args[2]) + "'"))
	case len(value) > maxClientAttribute:
		r.Out.Error(errAttributeTooLong(name))
	case !validName(value):
		r.Out.Error(reply.Error("ERR " + handler.OneLine(r.Args[2]) +
			" cannot contain spaces, newlines or special characters."))
	default:
		s.SetLibrary(name == "lib-ver", string(value))
		r.Out.OK()
	}
}
