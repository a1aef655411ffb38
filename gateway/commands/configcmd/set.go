package configcmd

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/commands/internal/handler"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/reply"
)

// configSet implements CONFIG SET. It commits cluster-wide settings to the catalog and replies once all reachable nodes
// have applied them.
func configSet(s *session.Session, r *session.LocalCall) {
	if reason := s.Server.Loading(); reason != "" { // the catalog is not available yet
		r.Out.Error(reason)
		return
	}
	catalog, ok := s.Server.Cluster.(control.ClusterSettings)
	if !ok || r.Tx != nil {
		setLocalConfig(s, r, r.Args[2:])
		return
	}
	clusterWide, local, err := s.Server.Config.Split(r.Args[2:])
	switch {
	case err != "":
		r.Out.Error(err)
		return
	case len(clusterWide) == 0:
		setLocalConfig(s, r, local)
		return
	}
	set := func(ctx context.Context) error { return catalog.SetSettings(ctx, clusterWide...) }
	handler.RunCatalogOp(s, r, handler.CatalogTimeout, set, func(r *session.LocalCall, err error) {
		if err != nil {
			r.Out.Error(handler.ClientError(s.Server, err))
			return
		}
		applied := func(replies session.PeerReplies) bool {
			// Keep waiting for an unresponsive node until its lease has expired, as changes to ACL users and functions
			// do.
			allApplied := configApplied(s.Server, clusterWide) && s.Server.Unresponsive(replies) == ""
			replies.Each(func(_ topology.MemberNumber, v reply.Value) { allApplied = allApplied && v.Int == 1 })
			return allApplied
		}
		r.QueryUntil(s, toByteSlices(clusterWide), applied, func(r *session.LocalCall, _ session.PeerReplies) {
			_, local, err := s.Server.Config.Split(r.Args[2:]) // the original arguments are no longer valid
			if err != "" {
				r.Out.Error(err)
				return
			}
			setLocalConfig(s, r, local)
		})
	})
}

// setLocalConfig applies settings to this node only and writes the reply.
func setLocalConfig(s *session.Session, r *session.LocalCall, pairs [][]byte) {
	if err := s.Server.Config.Set(pairs); err != "" {
		r.Out.Error(err)
		return
	}
	s.Refresh()
	r.Out.OK()
}

// configSetForPeer replies with 1 if this node has applied the given settings, and 0 otherwise. The settings themselves
// are distributed through the catalog.
func configSetForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	if configApplied(srv, handler.ToStrings(args)) {
		w.Int(1)
	} else {
		w.Int(0)
	}
}

func configApplied(srv *session.Server, clusterWide []string) bool {
	for i := 0; i+1 < len(clusterWide); i += 2 {
		for _, p := range srv.Config.Get([][]byte{[]byte(clusterWide[i])}) {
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
func configResetstat(s *session.Session, r *session.LocalCall) {
	s.FlushStats()
	resetLocalStats(s.Server) // as in Redis, this call is counted after the reset
	r.QueryPeers(s, func(r *session.LocalCall, replies session.PeerReplies) {
		if unresponsive := s.Server.Unresponsive(replies); unresponsive != "" {
			r.Out.Error(handler.ErrUnresponsive(unresponsive, "its counters may not have been reset"))
			return
		}
		r.Out.OK()
	})
}

func configResetstatForPeer(srv *session.Server, _ [][]byte, w *reply.Writer) {
	resetLocalStats(srv)
	w.OK()
}

func resetLocalStats(srv *session.Server) {
	srv.Stats.Reset()
	srv.Metrics.Reset()
	srv.Env.Scripts.ResetStats()
	resets := srv.Env.KeyCounters.Reset()
	for _, h := range srv.Env.Shards {
		h.ResetCounters(resets)
	}
	srv.Memory.NodeHistory.Reset()
	srv.Memory.ClusterHistory.Reset()
}
