package configcmd

import (
	"cmp"
	"context"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/version"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// TroupeUnsetSpec describes TROUPE UNSET. It is exported because package cluster defines the TROUPE command.
var TroupeUnsetSpec = command.Spec{
	Name:       "unset",
	Number:     734,
	Group:      command.GroupServer,
	Since:      version.First,
	Summary:    "Undoes CONFIG SET, so that the nodes' flags and files apply again",
	Complexity: "O(N), where N is the number of settings",
	Arity:      -3,
	Flags:      command.Admin | command.NoScript | command.NoMulti | command.Stale,
	Route:      command.RouteLocal,
	Args: []command.Arg{
		{Name: "setting", Type: command.ArgString, Multiple: true},
	},
}

// troupeUnset implements TROUPE UNSET. Like CONFIG SET, it changes backup-url only to a store that is usable.
func (h *handlers) troupeUnset(s *session.Session, r *session.LocalCall) {
	names, invalid := h.settings.Removable(r.Args[2:])
	for _, name := range names {
		invalid = cmp.Or(invalid, checkBackupAccess(s, r.Cmd, name))
	}
	if invalid != "" {
		r.Out.Error(invalid)
		return
	}
	url := h.settings.ValueAfterUnset(config.BackupURL)
	if url == "" || url == h.settings.Value(config.BackupURL) || !slices.Contains(names, config.BackupURL) {
		h.unset(s, r, names)
		return
	}
	check := func(done func(any)) { go func() { done(h.backups.CheckURL(url)) }() }
	r.Async(s, check, func(r *session.LocalCall, v any) {
		if err, failed := v.(error); failed {
			r.Out.Error(reply.Error("ERR backup-url cannot be unset, because the configured value is unusable: " +
				handler.OneLine([]byte(url+": "+err.Error()))))
			return
		}
		h.unset(s, r, names)
	})
}

// unset removes overrides from the catalog, and replies once all nodes have applied the change.
func (h *handlers) unset(s *session.Session, r *session.LocalCall, names []string) {
	catalog, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	unset := func(ctx context.Context) error { return catalog.UnsetSettings(ctx, names...) }
	handler.RunCatalogOp(s, r, handler.CatalogTimeout, unset, func(r *session.LocalCall, err error) {
		if err != nil {
			r.Out.Error(handler.ClientError(s.Server, err))
			return
		}
		applied := func(replies peer.Replies) bool {
			allApplied := !h.settings.Overridden(names...) && s.Server.Unresponsive(replies) == ""
			replies.Each(func(_ topology.MemberNumber, v reply.Value) { allApplied = allApplied && v.Int == 0 })
			return allApplied
		}
		r.QueryUntil(s, toByteSlices(names), applied, func(r *session.LocalCall, _ peer.Replies) {
			s.Refresh()
			r.Out.OK()
		})
	})
}

// troupeUnsetForPeer replies with 1 if this node still has an override for one of the named settings, and 0 otherwise.
func (h *handlers) troupeUnsetForPeer(_ *session.Server, args [][]byte, w *reply.Writer) {
	if h.settings.Overridden(handler.ToStrings(args)...) {
		w.Int(1)
	} else {
		w.Int(0)
	}
}
