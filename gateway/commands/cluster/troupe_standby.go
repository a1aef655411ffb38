package cluster

import (
	"context"
	"encoding/json"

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
		{Name: "argument", Type: command.ArgString, Optional: true},
	},
}

// troupeStandby implements TROUPE STANDBY. PROMOTE replies with a standby.Promotion as JSON, and the other actions with
// a stats.Standby, which is null unless the cluster is a standby.
func (h *handlers) troupeStandby(s *session.Session, r *session.LocalCall) {
	var action func(context.Context) (any, error)
	switch n := len(r.Args); {
	case n == 3 && handler.ArgIs(r, 2, "status"):
		action = func(context.Context) (any, error) { return h.standby.Stats(), nil }
	case !s.User.ScopeOf(r.Cmd).MayWriteAll():
		r.Out.Error(reply.Error("NOPERM User " + s.User.Name + " may not start, promote or reset a standby. That " +
			"requires permission to write all keys."))
		return
	case n == 4 && handler.ArgIs(r, 2, "start"):
		url, requestedBy := string(r.Args[3]), "user "+s.User.Name+" at "+s.Conn.Remote
		action = func(ctx context.Context) (any, error) {
			err := h.standby.Follow(ctx, url, requestedBy)
			return h.standby.Stats(), err
		}
	case handler.ArgIs(r, 2, "promote") && (n == 3 || n == 4 && handler.ArgIs(r, 3, "force")):
		action = func(ctx context.Context) (any, error) { return h.standby.Promote(ctx, n == 4) }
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
