package connection

import (
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var pingSpec = command.Spec{
	Name:       "ping",
	Number:     153,
	Group:      command.GroupConnection,
	Since:      "1.0.0",
	Summary:    "Checks that the server is responding",
	Complexity: "O(1)",
	Arity:      -1,
	Flags:      command.Fast | command.WhileSubscribed | command.Sessionless,
	ACL:        command.CatConnection,
	Tips:       []string{"request_policy:all_shards", "response_policy:all_succeeded"},
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "message", Type: command.ArgString, Optional: true},
	},
}

// ping implements PING. A subscribed RESP2 client receives the reply in the format of a pub/sub message.
func ping(s *session.Session, r *session.LocalCall) {
	if len(r.Args) > 2 {
		r.Out.Error(reply.WrongArity("ping"))
		return
	}
	if (r.Tx == nil || !r.Tx.InScript()) && s.Subs > 0 && !r.Out.Resp3() {
		r.Out.Array(2)
		r.Out.BulkString("pong")
		if len(r.Args) == 2 {
			r.Out.Bulk(r.Args[1])
		} else {
			r.Out.BulkString("")
		}
		return
	}
	if len(r.Args) == 2 {
		r.Out.Bulk(r.Args[1])
		return
	}
	r.Out.Simple("PONG")
}
