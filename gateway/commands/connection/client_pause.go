package connection

import (
	"time"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var clientPauseSpec = command.Spec{
	Name:       "pause",
	Number:     397,
	Group:      command.GroupConnection,
	Since:      "3.0.0",
	Summary:    "Pauses client commands for a given time",
	Complexity: "O(1)",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	NodeScoped: true,
	Args: []command.Arg{
		{Name: "timeout", Type: command.ArgInteger},
		{Name: "mode", Type: command.ArgOneOf, Since: "6.2.0", Optional: true, Args: []command.Arg{
			{Name: "write", Type: command.ArgPureToken, Token: "WRITE"},
			{Name: "all", Type: command.ArgPureToken, Token: "ALL"},
		}},
	},
	History: []command.Change{
		{Since: "6.2.0", Description: "Adds the `WRITE` and `ALL` options."},
	},
}

var clientUnpauseSpec = command.Spec{
	Name:       "unpause",
	Number:     398,
	Group:      command.GroupConnection,
	Since:      "6.2.0",
	Summary:    "Resumes clients that were paused by CLIENT PAUSE",
	Complexity: "O(N), where N is the number of connections",
	Arity:      2,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	NodeScoped: true,
}

const errPauseMode reply.Error = "ERR CLIENT PAUSE mode must be WRITE or ALL"

// maxPause caps the duration of CLIENT PAUSE. It is effectively unlimited.
const maxPause = 100 * 365 * 24 * time.Hour

func clientPause(s *session.Session, r *session.LocalCall) {
	if len(r.Args) > 4 {
		r.Out.Error(handler.ErrBadSubcommand("CLIENT", r.Args[1]))
		return
	}
	if len(r.Args) == 4 && !handler.ArgIs(r, 3, "write") && !handler.ArgIs(r, 3, "all") {
		r.Out.Error(errPauseMode)
		return
	}
	if _, ok := handler.TimeoutArg(r, 2); !ok {
		return
	}
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		pauseClients(s.Server, r.Args)
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive,
				"its clients may not be paused; clients of the other nodes are paused"))
			return
		}
		r.Out.OK()
	})
}

func clientPauseForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	pauseClients(srv, args)
	w.OK()
}

func pauseClients(srv *session.Server, args [][]byte) {
	d := time.Duration(min(handler.ParseValidatedInt(args[2]), maxPause.Milliseconds())) * time.Millisecond
	srv.PauseClients(d, len(args) > 3 && handler.EqualFold(args[3], "write"))
}

func clientUnpause(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		s.Server.UnpauseClients()
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its clients may still be paused"))
			return
		}
		r.Out.OK()
	})
}

func clientUnpauseForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	srv.UnpauseClients()
	w.OK()
}
