package connection

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var clientUnblockSpec = command.Spec{
	Name:       "unblock",
	Number:     27,
	Group:      command.GroupConnection,
	Since:      "5.0.0",
	Summary:    "Unblocks a client that is waiting in a blocking command",
	Complexity: "O(log N), where N is the number of connections",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "client-id", Type: command.ArgInteger},
		{Name: "unblock-type", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "timeout", Type: command.ArgPureToken, Token: "TIMEOUT"},
			{Name: "error", Type: command.ArgPureToken, Token: "ERROR"},
		}},
	},
}

const errUnblockReason reply.Error = "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"

func clientUnblock(s *session.Session, r *session.LocalCall) {
	withError := false
	if len(r.Args) > 3 {
		withError = handler.ArgIs(r, 3, "error")
		if len(r.Args) > 4 {
			r.Out.Error(handler.ErrBadSubcommand("CLIENT", r.Args[1]))
			return
		}
		if !withError && !handler.ArgIs(r, 3, "timeout") {
			r.Out.Error(errUnblockReason)
			return
		}
	}
	id, ok := handler.IntArg(r, 2, reply.ErrNotInteger)
	if !ok {
		return
	}
	r.QueryNodes(s, remoteNodeOfClient(s, id), r.Args, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "the client may still be blocked"))
			return
		}
		r.Out.Int(replies.Sum() + unblock(s.Server, id, withError))
	})
}

func clientUnblockForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	w.Int(unblock(srv, handler.ParseValidatedInt(args[2]), len(args) > 3 && handler.EqualFold(args[3], "error")))
}

// unblock unblocks a client of this node. It returns 1 if the client was blocked, and 0 otherwise.
func unblock(srv *session.Server, id int64, withError bool) int64 {
	if c := srv.Clients.Find(uint64(id)); c != nil && c.Unblock(withError) {
		return 1
	}
	return 0
}
