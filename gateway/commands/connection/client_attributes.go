package connection

import (
	"fmt"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var clientGetnameSpec = command.Spec{
	Name:       "getname",
	Number:     18,
	Group:      command.GroupConnection,
	Since:      "2.6.9",
	Summary:    "Returns the name of this connection",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var clientIDSpec = command.Spec{
	Name:       "id",
	Number:     20,
	Group:      command.GroupConnection,
	Since:      "5.0.0",
	Summary:    "Returns the ID of this connection",
	Complexity: "O(1)",
	Arity:      2,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
}

var clientNoEvictSpec = command.Spec{
	Name:       "no-evict",
	Number:     24,
	Group:      command.GroupConnection,
	Since:      "7.0.0",
	Summary:    "Exempts this connection from client eviction",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "enabled", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "on", Type: command.ArgPureToken, Token: "ON"},
			{Name: "off", Type: command.ArgPureToken, Token: "OFF"},
		}},
	},
}

// clientNoTouchSpec describes CLIENT NO-TOUCH, which was added in Redis 7.2.
var clientNoTouchSpec = command.Spec{
	Name:       "no-touch",
	Number:     414,
	Group:      command.GroupConnection,
	Since:      "7.2.0",
	Summary:    "Stops this connection's commands from updating key access times",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args:       clientNoEvictSpec.Args,
}

var clientReplySpec = command.Spec{
	Name:       "reply",
	Number:     25,
	Group:      command.GroupConnection,
	Since:      "3.2.0",
	Summary:    "Turns replies to this connection on or off",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "action", Type: command.ArgOneOf, Args: []command.Arg{
			{Name: "on", Type: command.ArgPureToken, Token: "ON"},
			{Name: "off", Type: command.ArgPureToken, Token: "OFF"},
			{Name: "skip", Type: command.ArgPureToken, Token: "SKIP"},
		}},
	},
}

var clientSetnameSpec = command.Spec{
	Name:       "setname",
	Number:     26,
	Group:      command.GroupConnection,
	Since:      "2.6.9",
	Summary:    "Sets the name of this connection",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Tips:       []string{"request_policy:all_nodes", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "connection-name", Type: command.ArgString},
	},
}

const errInvalidClientName reply.Error = "ERR Client names cannot contain spaces, newlines or special characters."

func clientGetname(s *session.Session, r *session.LocalCall) {
	if s.Name == "" {
		r.Out.Null()
		return
	}
	r.Out.BulkString(s.Name)
}

func clientSetname(s *session.Session, r *session.LocalCall) {
	name, err := parseClientName(r.Args[2])
	if err != "" {
		r.Out.Error(err)
		return
	}
	s.Name = name
	r.Out.OK()
}

// maxClientAttribute is the maximum length in bytes of a client's name, library name and library version. The limit
// exists because CLIENT LIST, ACL LOG and SLOWLOG include client attributes in their output.
const maxClientAttribute = 1024

func errAttributeTooLong(attribute string) reply.Error {
	return reply.Error(fmt.Sprintf("ERR %s cannot be longer than %d bytes.", attribute, maxClientAttribute))
}

// parseClientName returns the name as a string, or an error if the name is invalid.
func parseClientName(name []byte) (string, reply.Error) {
	switch {
	case len(name) > maxClientAttribute:
		return "", errAttributeTooLong("Client names")
	case !validName(name):
		return "", errInvalidClientName
	}
	return string(name), ""
}

// validName reports whether name consists only of visible ASCII characters, as the CLIENT LIST format requires.
func validName(name []byte) bool {
	for _, b := range name {
		if b < '!' || b > '~' {
			return false
		}
	}
	return true
}

func clientID(s *session.Session, r *session.LocalCall) { r.Out.Int(int64(s.ID)) }

func clientNoEvict(s *session.Session, r *session.LocalCall) { setOnOff(r, &s.NoEvict) }

func clientNoTouch(s *session.Session, r *session.LocalCall) { setOnOff(r, &s.NoTouch) }

// setOnOff sets a flag from the command's ON or OFF argument and writes the reply.
func setOnOff(r *session.LocalCall, setting *bool) {
	switch {
	case handler.ArgIs(r, 2, "on"):
		*setting = true
	case handler.ArgIs(r, 2, "off"):
		*setting = false
	default:
		r.Out.Error(reply.ErrSyntax)
		return
	}
	r.Out.OK()
}

// clientReply implements CLIENT REPLY. Only ON produces a reply.
func clientReply(s *session.Session, r *session.LocalCall) {
	switch {
	case handler.ArgIs(r, 2, "on"):
		s.Replies.Mode = replies.On
		r.Out.OK()
	case handler.ArgIs(r, 2, "off"):
		s.Replies.Mode = replies.Off
	case !handler.ArgIs(r, 2, "skip"):
		r.Out.Error(reply.ErrSyntax)
	case s.Replies.Mode == replies.On:
		s.Replies.Mode = replies.Skip
	case s.Replies.Mode == replies.Skip: // the reply to this command is itself being skipped
		s.Replies.Mode = replies.SkipNext
	}
}
