package commands

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var clientUnblockSpec = command.Spec{
	Name:       "unblock",
	Number:     27,
	Group:      command.GroupConnection,
	Since:      "5.0.0",
	Summary:    "Wakes a client that waits in a blocking command",
	Complexity: "O(log N), N the connections",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.Loading | command.Stale,
	ACL:        command.CatConnection,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "client-id", Type: command.ArgInteger},
		{Name: "timeout_error", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "timeout", Type: command.ArgPureToken, Token: "TIMEOUT"},
			{Name: "error", Type: command.ArgPureToken, Token: "ERROR"},
		}},
	},
}

const errUnblockReason reply.Error = "ERR CLIENT UNBLOCK reason should be TIMEOUT or ERROR"

func clientUnblock(s *session.Session, r *session.LocalCall) {
	withError := false
	if len(r.Args) > 3 {
		withError = argIs(r, 3, "error")
		if len(r.Args) > 4 {
			r.Out.Error(errBadSubcommand("CLIENT", r.Args[1]))
			return
		}
		if !withError && !argIs(r, 3, "timeout") {
			r.Out.Error(errUnblockReason)
			return
		}
	}
	id, ok := intArg(r, 2, reply.ErrNotInteger)
	if !ok {
		return
	}
	r.QueryNodes(s, remoteNodeOfClient(s, id), r.Args, func(r *session.LocalCall, a session.PeerReplies) {
		if unresponsive := s.Server.Unresponsive(a); unresponsive != "" {
			r.Out.Error(errUnresponsive(unresponsive, "its client still waits, as far as is known"))
			return
		}
		r.Out.Int(a.Sum() + unblock(s.Server, id, withError))
	})
}

func clientUnblockForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	w.Int(unblock(srv, parseValidatedInt(args[2]), len(args) > 3 && equalFold(args[3], "error")))
}

// unblock wakes a client of this node, and returns how many it has woken.
func unblock(srv *session.Server, id int64, withError bool) int64 {
	for _, c := range srv.Clients() {
		if int64(c.ID) == id && c.Unblock(withError) {
			return 1
		}
	}
	return 0
}
