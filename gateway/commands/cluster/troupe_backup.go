package cluster

import (
	"context"
	"encoding/json"
	"strconv"
	"time"

	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// troupeBackupSpec is excluded from SLOWLOG, because the command waits for the store.
var troupeBackupSpec = command.Spec{
	Name:       "backup",
	Number:     841,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Administers the cluster's backup archive; used by `troupe backup`",
	Complexity: "Depends on the action",
	Arity:      -3,
	Flags:      troupeFlags | command.SkipSlowlog,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "action", Type: command.ArgString},
		{Name: "argument", Type: command.ArgString, Optional: true},
	},
}

// troupeBackup implements TROUPE BACKUP. It needs the same permission as the backup settings.
func (h *handlers) troupeBackup(s *session.Session, r *session.LocalCall) {
	var action func(context.Context) error
	switch n, last := len(r.Args), string(r.Args[len(r.Args)-1]); {
	case !s.User.ValueScope(s.Server.Table, r.Cmd).MayReadAll():
		r.Out.Error(reply.Error("NOPERM User " + s.User.Name + " may not administer backups, because that requires " +
			"permission to read all keys"))
		return
	case n == 4 && handler.ArgIs(r, 2, "take-over"):
		action = func(ctx context.Context) error { return h.backups.TakeOver(ctx, last) }
	case n == 3 && handler.ArgIs(r, 2, "allow-writes"):
		action = h.backups.AllowWrites
	case n == 4 && handler.ArgIs(r, 2, "prune"):
		h.pruneBackups(s, r)
		return
	default:
		r.Out.Error(reply.ErrSyntax)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		// Each step of an action has its own time limit.
		return (*reply.Writer).OK, s.Server.Lease.WithQuorum(context.WithoutCancel(ctx), action)
	})
}

// pruneBackups implements TROUPE BACKUP PRUNE, which replies with an archiver.Pruned as JSON.
func (h *handlers) pruneBackups(s *session.Session, r *session.LocalCall) {
	if !s.User.ScopeOf(r.Cmd).MayWriteAll() {
		r.Out.Error(reply.Error("NOPERM User " + s.User.Name + " may not delete restore points, because that " +
			"requires permission to write all keys"))
		return
	}
	var before time.Time
	if millis, err := strconv.ParseInt(string(r.Args[3]), 10, 64); err == nil && millis > 0 {
		before = time.UnixMilli(millis)
	} else if !handler.ArgIs(r, 3, "all") {
		r.Out.Error(reply.ErrSyntax)
		return
	}
	replyAsync(s, r, func(ctx context.Context) (func(*reply.Writer), error) {
		result, err := h.backups.Prune(context.WithoutCancel(ctx), before)
		text, _ := json.Marshal(result) // The encoding of this type cannot fail.
		return func(w *reply.Writer) { w.Bulk(text) }, err
	})
}
