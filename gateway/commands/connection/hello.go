package connection

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/num"
	"github.com/troupedb/troupe/shard/reply"
)

var helloSpec = command.Spec{
	Name:       "hello",
	Number:     100,
	Group:      command.GroupConnection,
	Since:      "6.0.0",
	Summary:    "Negotiates the protocol version, and optionally authenticates and names the connection",
	Complexity: "O(1)",
	Arity:      -1,
	Flags:      command.NoScript | command.Loading | command.Stale | command.Fast | command.NoAuth | command.AllowBusy,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "arguments", Type: command.ArgBlock, Optional: true, Args: []command.Arg{
			{Name: "protover", Type: command.ArgInteger},
			{Name: "auth", Type: command.ArgBlock, Token: "AUTH", Optional: true, Args: []command.Arg{
				{Name: "username", Type: command.ArgString},
				{Name: "password", Type: command.ArgString},
			}},
			{Name: "clientname", Type: command.ArgString, Token: "SETNAME", Optional: true},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0",
			Description: "`protover` is optional. Without arguments, the command describes the connection."},
	},
}

const (
	errProtocolNumber reply.Error = "ERR Protocol version is not an integer or out of range"
	errNoProto        reply.Error = "NOPROTO unsupported protocol version"
	errHelloNoAuth    reply.Error = "NOAUTH HELLO must be called with the client already authenticated, " +
		"otherwise the HELLO <proto> AUTH <user> <pass> option can be used to authenticate the client and " +
		"select the RESP protocol version at the same time"
)

// hello implements HELLO. It changes nothing unless all options are valid and the client is authenticated.
func hello(s *session.Session, r *session.LocalCall) {
	version := int64(0)
	if len(r.Args) > 1 {
		var ok bool
		if version, ok = num.ParseInt(r.Args[1]); !ok {
			r.Out.Error(errProtocolNumber)
			return
		}
		if version != reply.RESP2 && version != reply.RESP3 {
			r.Out.Error(errNoProto)
			return
		}
	}
	o, err := parseHelloOptions(r, s.Name)
	if err == "" && o.credentials != nil {
		err = s.Login(r, string(o.credentials[0]), string(o.credentials[1]))
	}
	if err == "" && !s.Authed && !s.Server.Admission.Limits().Users.NoAuthRequired() {
		err = errHelloNoAuth
	}
	if err != "" {
		r.Out.Error(err)
		return
	}
	s.Name = o.name
	if version != 0 {
		s.Conn.W.Proto, r.Out.Proto = uint8(version), uint8(version)
	}
	helloReply(s, r.Out)
}

// helloOptions holds the options that follow the protocol version.
type helloOptions struct {
	credentials [][]byte // the user name and password, or nil
	name        string
}

// parseHelloOptions parses the options. name is the client's current name, which SETNAME replaces.
func parseHelloOptions(r *session.LocalCall, name string) (o helloOptions, err reply.Error) {
	o.name = name
	for i := 2; i < len(r.Args) && err == ""; i++ {
		switch rest := r.Args[i+1:]; {
		case handler.ArgIs(r, i, "auth") && len(rest) >= 2:
			o.credentials, i = rest[:2], i+2
		case handler.ArgIs(r, i, "setname") && len(rest) >= 1:
			o.name, err = parseClientName(rest[0])
			i++
		default:
			err = reply.Error("ERR Syntax error in HELLO option '" + handler.OneLine(r.Args[i]) + "'")
		}
	}
	return o, err
}

func helloReply(s *session.Session, w *reply.Writer) {
	w.Map(7)
	w.BulkString("server")
	w.BulkString("redis")
	w.BulkString("version")
	w.BulkString(version.Redis)
	w.BulkString("proto")
	w.Int(int64(s.Conn.W.Proto))
	w.BulkString("id")
	w.Int(int64(s.ID))
	w.BulkString("mode")
	w.BulkString(s.Port.Mode())
	w.BulkString("role")
	if s.Server.Admission.Limits().Upstream != nil {
		w.BulkString("replica")
	} else {
		w.BulkString("master")
	}
	w.BulkString("modules")
	handler.WriteModules(w)
}
