package configcmd

import (
	"context"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/reply"
)

// configSet implements CONFIG SET.
func (h *handlers) configSet(s *session.Session, r *session.LocalCall) {
	if reason := s.Server.Loading.Err(); reason != "" { // the catalog is not available yet
		r.Out.Error(reason)
		return
	}
	clusterWide, _, _ := h.settings.Split(r.Args[2:]) // setConfig reports an error.
	url := ""
	for pair := range slices.Chunk(clusterWide, 2) {
		if err := checkBackupAccess(s, r.Cmd, pair[0]); err != "" {
			r.Out.Error(err)
			return
		}
		if pair[0] == config.BackupURL {
			url = pair[1]
		}
	}
	if url == "" {
		h.setConfig(s, r, r.Args[2:], "OK")
	} else {
		h.setBackupURL(s, r, url)
	}
}

// checkBackupAccess returns an error if the named setting concerns backups and the user may not read all keys.
// That permission is required because backup-url can send a copy of all keys to another location, and the other
// backup settings can delay backups or expire restore points.
func checkBackupAccess(s *session.Session, cmd *command.Info, name string) reply.Error {
	if !strings.HasPrefix(name, "backup-") || s.User.ValueScope(s.Server.Table, cmd).MayReadAll() {
		return ""
	}
	return reply.Error("NOPERM User " + s.User.Name + " may not change " + name + ", because that requires " +
		"permission to read all keys")
}

// setBackupURL runs a CONFIG SET that includes backup-url, once the store has proved usable.
func (h *handlers) setBackupURL(s *session.Session, r *session.LocalCall, url string) {
	check := func(done func(any)) { go func() { done(h.backups.CheckURL(url)) }() }
	r.Async(s, check, func(r *session.LocalCall, v any) {
		if err, failed := v.(error); failed {
			r.Out.Error(config.SetError(config.BackupURL, handler.OneLine([]byte(err.Error()))))
			return
		}
		h.setConfig(s, r, r.Args[2:], "OK")
	})
}

// setConfig commits cluster-wide settings to the catalog and waits for the other nodes to apply them. It then applies
// the node-local settings and replies with status.
func (h *handlers) setConfig(s *session.Session, r *session.LocalCall, pairs [][]byte, status string) {
	catalog, ok := handler.Cluster(s, r)
	if !ok {
		return
	}
	clusterWide, local, err := h.settings.Split(pairs)
	switch {
	case err != "":
		r.Out.Error(err)
		return
	case len(clusterWide) == 0:
		h.setLocalConfig(s, r, local, status)
		return
	}
	local = toByteSlices(handler.ToStrings(local)) // The buffer of the arguments is reused while the call waits.
	set := func(ctx context.Context) error { return catalog.SetSettings(ctx, clusterWide...) }
	handler.RunCatalogOp(s, r, handler.CatalogTimeout, set, func(r *session.LocalCall, err error) {
		if err != nil {
			r.Out.Error(handler.ClientError(s.Server, err))
			return
		}
		applied := func(replies peer.Replies) bool {
			// Like changes to ACL users and functions, CONFIG SET waits for an unresponsive node until that node's
			// lease has expired.
			allApplied := h.configApplied(clusterWide) && s.Server.Unresponsive(replies) == ""
			replies.Each(func(_ topology.MemberNumber, v reply.Value) { allApplied = allApplied && v.Int == 1 })
			return allApplied
		}
		r.QueryUntil(s, toByteSlices(clusterWide), applied, func(r *session.LocalCall, _ peer.Replies) {
			h.setLocalConfig(s, r, local, status)
		})
	})
}

// setLocalConfig applies settings to this node only and writes the reply.
func (h *handlers) setLocalConfig(s *session.Session, r *session.LocalCall, pairs [][]byte, status string) {
	if err := h.settings.Set(pairs); err != "" {
		r.Out.Error(err)
		return
	}
	s.Refresh()
	r.Out.Simple(status)
}

// configSetForPeer replies with 1 if this node has applied the given settings, and 0 otherwise. The settings themselves
// are distributed through the catalog.
func (h *handlers) configSetForPeer(_ *session.Server, args [][]byte, w *reply.Writer) {
	if h.configApplied(handler.ToStrings(args)) {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

func (h *handlers) configApplied(clusterWide []string) bool {
	for i := 0; i+1 < len(clusterWide); i += 2 {
		for _, p := range h.settings.Get([][]byte{[]byte(clusterWide[i])}) {
			if p.Value != clusterWide[i+1] {
				return false
			}
		}
	}
	return true
}

func toByteSlices(values []string) [][]byte {
	out := make([][]byte, len(values))
	for i := range values {
		out[i] = []byte(values[i])
	}
	return out
}

// configResetstat implements CONFIG RESETSTAT. It resets the counters on all nodes.
func (h *handlers) configResetstat(s *session.Session, r *session.LocalCall) {
	s.FlushStats()
	h.resetLocalStats(s.Server) // as in Redis, this call is counted after the reset
	r.QueryPeers(s, func(r *session.LocalCall, replies peer.Replies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its counters may not have been reset"))
			return
		}
		r.Out.OK()
	})
}

func (h *handlers) configResetstatForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	h.resetLocalStats(srv)
	w.OK()
}

func (h *handlers) resetLocalStats(srv *session.Server) {
	srv.Stats.Reset()
	srv.SagaCounters().Reset()
	srv.Metrics.Reset()
	srv.Scripts.ResetStats()
	srv.Shards.ResetCounters()
	h.info.ResetKeyCounters()
}
