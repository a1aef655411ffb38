package cluster

import (
	"context"
	"encoding/json"

	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// troupeStandbySpec is excluded from SLOWLOG, because the command waits for the store. It is in the ACL categories of
// FLUSHALL, because a standby replaces all keys.
var troupeStandbySpec = command.Spec{
	Name:       "standby",
	Number:     746,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Makes the cluster follow a backup archive, shows its lag or promotes it; used by `troupe standby`",
	Complexity: "O(1) plus O(N) in the background, where N is the size of the archived data",
	Arity:      -3,
	Flags:      troupeFlags | command.SkipSlowlog,
	ACL:        command.CatWrite | command.CatKeyspace,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "action", Type: command.ArgString},
		{Name: "argument", Type: command.ArgString, Optional: true, Multiple: true},
	},
}

// troupeStandby implements TROUPE STANDBY. PROMOTE replies with a standby.Promotion as JSON, COMPARE with
// standby.States, and the other actions with a stats.Standby, which is null unless the cluster is a standby.
func (h *handlers) troupeStandby(s *session.Session, r *session.LocalCall) {
	var action func(context.Context) (any, error)
	switch n := len(r.Args); {
	case n == 3 && handler.ArgIs(r, 2, "status"):
		action = func(context.Context) (any, error) { return h.standby.Stats(), nil }
	case n == 3 && handler.ArgIs(r, 2, "compare"):
		if !s.User.MayRun(s.Server.Table.Find("acl|list"), nil) {
			r.Out.Error(reply.Error("NOPERM User " + s.User.Name + " may not see the users of a standby's source. " +
				"That requires permission to run ACL LIST."))
			return
		}
		action = func(ctx context.Context) (any, error) { return h.standby.States(ctx) }
	case !s.User.ScopeOf(r.Cmd).MayWriteAll():
		r.Out.Error(reply.Error("NOPERM User " + s.User.Name + " may not start, promote or reset a standby. That " +
			"requires permission to write all keys."))
		return
	case handler.ArgIs(r, 2, "start") && (n == 4 || n == 5 && handler.ArgIs(r, 4, "replace")):
		url, requestedBy := string(r.Args[3]), "user "+s.User.Name+" at "+s.Conn.Remote
		action = func(ctx context.Context) (any, error) {
			err := h.standby.Follow(ctx, url, requestedBy, n == 5)
			return h.standby.Stats(), err
		}
	case handler.ArgIs(r, 2, "promote"):
		options, ok := parsePromoteOptions(r)
		if !ok {
			r.Out.Error(reply.ErrSyntax)
			return
		}
		action = func(ctx context.Context) (any, error) { return h.standby.Promote(ctx, options) }
	case n == 3 && handler.ArgIs(r, 2, "reset"):
		action = func(ctx context.Context) (any, error) { return nil, h.standby.Reset(ctx) }
	default:
		r.Out.Error(reply.ErrSyntax)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		// Each step has its own time limit, because a promotion may have many points to apply.
		result, err := action(context.WithoutCancel(ctx))
		text, _ := json.Marshal(result) // The encoding of these types cannot fail.
		return func(w *reply.Writer) { w.Bulk(text) }, err
	})
}

func parsePromoteOptions(r *session.LocalCall) (o standby.PromoteOptions, ok bool) {
	for i := 3; i < len(r.Args); i++ {
		switch {
		case handler.ArgIs(r, i, "force"):
			o.Force = true
		case handler.ArgIs(r, i, "drill"):
			o.Drill = true
		default:
			return o, false
		}
	}
	return o, true
}
