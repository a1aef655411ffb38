package persistence

import (
	"time"

	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var saveSpec = command.Spec{
	Name:       "save",
	Number:     326,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Saves all keys to a file on this node and replies when the save is complete",
	Complexity: "O(N), where N is the number of keys in the cluster",
	Arity:      1,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading | command.NoMulti,
	Route:      command.RouteLocal,
}

var bgsaveSpec = command.Spec{
	Name:       "bgsave",
	Number:     327,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Saves all keys to a file on this node in the background",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys in the cluster",
	Arity:      -1,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "schedule", Type: command.ArgPureToken, Token: "SCHEDULE", Since: "3.2.2", Optional: true},
	},
	History: []command.Change{
		{Since: "3.2.2", Description: "Adds the `SCHEDULE` option."},
	},
}

var lastsaveSpec = command.Spec{
	Name:       "lastsave",
	Number:     328,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Returns the Unix time of the last successful save",
	Complexity: "O(1)",
	Arity:      1,
	Flags:      command.Loading | command.Stale | command.Fast,
	ACL:        command.CatAdmin | command.CatDangerous,
	Tips:       []string{"nondeterministic_output"},
	Route:      command.RouteLocal,
}

var bgrewriteaofSpec = command.Spec{
	Name:       "bgrewriteaof",
	Number:     329,
	Group:      command.GroupServer,
	Since:      "1.0.0",
	Summary:    "Compacts this node's on-disk log in the background",
	Complexity: "O(1) plus O(N) in the background, where N is the number of keys on the node",
	Arity:      1,
	Flags:      command.Admin | command.NoScript | command.NoAsyncLoading,
	Route:      command.RouteLocal,
}

const (
	errSaving    reply.Error = "ERR Background save already in progress"
	errRewriting reply.Error = "ERR Background append only file rewriting already in progress"
)

// save implements SAVE. It replies once all keys have been saved. Unlike in Redis, other clients are served in the
// meantime.
func (h *handlers) save(s *session.Session, r *session.LocalCall) {
	r.Async(s, func(done func(any)) {
		if !h.saver.Begin(func(err error) { done(err) }) {
			done(errSaving)
		}
	}, func(r *session.LocalCall, v any) {
		switch err := v.(type) {
		case nil:
			r.Out.OK()
		case reply.Error:
			r.Out.Error(err)
		case error:
			r.Out.Error(reply.Error("ERR save failed: " + handler.OneLine([]byte(err.Error()))))
		}
	})
}

// bgsave implements BGSAVE. SCHEDULE has no effect, because a save never has to wait for other background work. As in
// Redis, the reply is worded differently inside a transaction.
func (h *handlers) bgsave(s *session.Session, r *session.LocalCall) {
	switch {
	case len(r.Args) > 2 || len(r.Args) == 2 && !handler.ArgIs(r, 1, "schedule"):
		r.Out.Error(reply.ErrSyntax)
	case !h.saver.Begin(func(error) {}):
		r.Out.Error(errSaving)
	case r.Tx != nil:
		r.Out.Simple("Background saving scheduled")
	default:
		r.Out.Simple("Background saving started")
	}
}

// lastsave implements LASTSAVE. As in Redis, it replies with the node's start time if the cluster has never been saved.
func (h *handlers) lastsave(s *session.Session, r *session.LocalCall) {
	r.Out.Int(LastSaved(s.Server, h.saver).Unix())
}

// LastSaved returns the time of the cluster's last save, or the node's start time if there was none.
func LastSaved(srv *session.Server, saver *snapshot.Saver) time.Time {
	if st := saver.Status(); !st.Last.IsZero() {
		return st.Last
	}
	return srv.Started
}

func (h *handlers) bgrewriteaof(s *session.Session, r *session.LocalCall) {
	switch {
	case !h.saver.StartCheckpoint():
		r.Out.Error(errRewriting)
	case r.Tx != nil:
		r.Out.Simple("Background append only file rewriting scheduled")
	default:
		r.Out.Simple("Background append only file rewriting started")
	}
}
