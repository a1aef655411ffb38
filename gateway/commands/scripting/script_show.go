package scripting

import (
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// scriptShowSpec describes SCRIPT SHOW, which comes from Valkey 8.0.
var scriptShowSpec = command.Spec{
	Name:       "show",
	Number:     667,
	Group:      command.GroupScripting,
	Since:      "8.0.0",
	Summary:    "Returns the source of a script in the script cache",
	Complexity: "O(1)",
	Arity:      3,
	Flags:      command.NoScript | command.Stale,
	ACL:        command.CatScripting,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "sha1", Type: command.ArgString},
	},
}

const errNoScriptToShow reply.Error = "NOSCRIPT No matching script."

// scriptShow looks for the script on all nodes, as SCRIPT EXISTS does.
func scriptShow(s *session.Session, r *session.LocalCall) {
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if body, ok := localScript(s.Server, r.Args[2]); ok {
			r.Out.BulkString(body)
			return
		}
		for i := range replies {
			if replies[i].Reply == nil {
				continue
			}
			if v, _ := reply.Parse(replies[i].Reply); v.Kind == '$' && !v.Null() {
				r.Out.Bulk(v.Bulk)
				return
			}
		}
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its script cache could not be checked"))
			return
		}
		r.Out.Error(errNoScriptToShow)
	})
}

func scriptShowForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	if body, ok := localScript(srv, args[2]); ok {
		w.BulkString(body)
	} else {
		w.Null()
	}
}

// localScript returns the source of a script that is in this node's cache or in the catalog.
func localScript(srv *session.Server, sha []byte) (body string, ok bool) {
	if srv.HasScript(sha) {
		body, _, ok = srv.Scripts.Script(sha)
	}
	return body, ok
}
