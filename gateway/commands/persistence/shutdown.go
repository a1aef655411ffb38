package persistence

import (
	"github.com/troupedb/troupe/coordinator/cluster/lifecycle"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

var shutdownSpec = command.Spec{
	Name:    "shutdown",
	Number:  195,
	Group:   command.GroupServer,
	Since:   "1.0.0",
	Summary: "Stops the node after handing off its shards, or after saving its data if it is the only node",
	Complexity: "O(N) in the background, where N is the number of keys on the node; O(1) with NOW or if there is no " +
		"other node",
	Arity: -1,
	Flags: command.Admin | command.NoScript | command.Loading | command.Stale | command.NoMulti |
		command.AllowBusy,
	Route: command.RouteLocal,
	Args: []command.Arg{
		{Name: "save-selector", Type: command.ArgOneOf, Optional: true, Args: []command.Arg{
			{Name: "nosave", Type: command.ArgPureToken, Token: "NOSAVE"},
			{Name: "save", Type: command.ArgPureToken, Token: "SAVE"},
		}},
		{Name: "now", Type: command.ArgPureToken, Token: "NOW", Since: "7.0.0", Optional: true},
		{Name: "force", Type: command.ArgPureToken, Token: "FORCE", Since: "7.0.0", Optional: true},
		{Name: "abort", Type: command.ArgPureToken, Token: "ABORT", Since: "7.0.0", Optional: true},
	},
	History: []command.Change{
		{Since: "7.0.0", Description: "Adds the `NOW`, `FORCE` and `ABORT` options."},
	},
}

const (
	errNoShutdown reply.Error = "ERR No shutdown in progress."
)

// shutdown implements SHUTDOWN. The node hands off its shards to other nodes and stops, which closes the connection
// without a reply. NOW skips the handoff. If there is no other node, the SAVE and NOSAVE options or the settings decide
// whether the node saves its keys. If the handoff or the save fails, the node keeps running unless FORCE was given.
func (h *handlers) shutdown(s *session.Session, r *session.LocalCall) {
	var abort bool
	var opts lifecycle.ShutdownOptions
	for i := 1; i < len(r.Args); i++ {
		switch {
		case handler.ArgIs(r, i, "nosave"):
			opts.NoSave = true
		case handler.ArgIs(r, i, "save"):
			opts.Save = true
		case handler.ArgIs(r, i, "now"):
			opts.Now = true
		case handler.ArgIs(r, i, "force"):
			opts.Force, opts.IgnoreSaveError = true, true
		case handler.ArgIs(r, i, "abort"):
			abort = true
		default:
			r.Out.Error(reply.ErrSyntax)
			return
		}
	}
	switch {
	case abort && opts != (lifecycle.ShutdownOptions{}), opts.Save && opts.NoSave:
		r.Out.Error(reply.ErrSyntax)
	case abort:
		h.abortShutdown(s)
	case !opts.NoSave && s.Server.ScriptTracker.Busy():
		r.Out.Error(s.Server.ScriptTracker.BusyWith().BusyError())
	default:
		respond := s.ReplyLater()
		h.stopper.Begin(opts, func(reason reply.Error) {
			respond(func(w *reply.Writer) { w.Error(reason) })
		})
	}
}

func (h *handlers) abortShutdown(s *session.Session) {
	respond := s.ReplyLater()
	go func() {
		aborted := h.stopper.Abort()
		respond(func(w *reply.Writer) {
			if aborted {
				w.OK()
			} else {
				w.Error(errNoShutdown)
			}
		})
	}()
}
