package scripting

import (
	"context"
	"strings"

	"github.com/troupedb/troupe/coordinator/script"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// RemovalCommands returns FUNCTION DELETE and FUNCTION FLUSH, which wait for a restore point as a flush of keys does.
func RemovalCommands(recorder *audit.FlushRecorder) []session.Command {
	h := remover{recorder}
	return []session.Command{
		{Spec: &functionDeleteSpec, Run: h.delete, ForPeer: functionVersionForPeer, AlsoInTx: true},
		{Spec: &functionFlushSpec, Run: h.flush, ForPeer: functionVersionForPeer, AlsoInTx: true},
	}
}

type remover struct{ recorder *audit.FlushRecorder }

func (h remover) delete(s *session.Session, r *session.LocalCall) {
	name, idempotent := string(r.Args[2]), s.Port.ClusterMode
	h.remove(s, r, name, func(current *script.Functions) (*script.Functions, error) {
		if idempotent && current.Library(name) == nil {
			return current, nil
		}
		return current.Without(name)
	})
}

func (h remover) flush(s *session.Session, r *session.LocalCall) {
	switch {
	case len(r.Args) > 3:
		r.Out.Error(handler.ErrBadSubcommand("FUNCTION", r.Args[1]))
	case len(r.Args) == 3 && !handler.ArgIs(r, 2, "sync") && !handler.ArgIs(r, 2, "async"):
		r.Out.Error(errFlushOption)
	default:
		h.remove(s, r, "*", func(*script.Functions) (*script.Functions, error) { return &script.Functions{}, nil })
	}
}

// remove applies and records an edit that deletes the named library, or all if the name is "*".
func (h remover) remove(s *session.Session, r *session.LocalCall, name string, edit libraryEdit) {
	entry := audit.Entry{Action: r.Cmd.FullName, User: s.User.Name, Addr: s.Conn.Remote}
	for _, arg := range r.Args[2:] {
		entry.Args = append(entry.Args, string(arg))
	}
	commit := func(ctx context.Context, srv *session.Server, edit libraryEdit) (uint64, error) {
		record, current := h.recorder.Log.Record, srv.Scripts.Functions()
		if next, err := edit(current); err == nil && len(next.Libraries) < len(current.Libraries) {
			record = h.recorder.BeginLibraryRemoval(name)
		}
		version, err := swapFunctions(ctx, srv, edit)
		if err != nil {
			entry.OutcomeUnknown = ctx.Err() != nil ||
				strings.Contains(string(libraryError(srv, err)), session.MayStillTakeEffect)
		}
		if err == nil || entry.OutcomeUnknown {
			record(entry)
		}
		return version, err
	}
	commitEdit(s, r, (*reply.Writer).OK, edit, commit)
}
