package commands

import (
	"context"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// configSet gives the catalog what holds for the cluster, and answers when the nodes
// that can be asked obey it.
func configSet(s *session.Session, r *session.LocalCall) {
	if reason := s.Server.Loading(); reason != "" { // the catalog is not there yet
		r.Out.Error(reason)
		return
	}
	catalog, ok := s.Server.Cluster.(session.ClusterSettings)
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
	runCatalogOp(s, r, catalogTimeout, set, func(r *session.LocalCall, err error) {
		if err != nil {
			r.Out.Error(clientError(s.Server, err))
			return
		}
		applied := func(a session.PeerReplies) bool {
			// A node that does not answer is waited for until its lease has run out, as for users and functions.
			all := configApplied(s.Server, clusterWide) && s.Server.Unresponsive(a) == ""
			a.Each(func(_ topology.MemberNumber, v reply.Value) { all = all && v.Int == 1 })
			return all
		}
		r.QueryUntil(s, toByteSlices(clusterWide), applied, func(r *session.LocalCall, _ session.PeerReplies) {
			_, local, err := s.Server.Config.Split(r.Args[2:]) // words of the first call are gone
			if err != "" {
				r.Out.Error(err)
				return
			}
			setLocalConfig(s, r, local)
		})
	})
}

// setHere sets what is this node's.
func setLocalConfig(s *session.Session, r *session.LocalCall, pairs [][]byte) {
	if err := s.Server.Config.Set(pairs); err != "" {
		r.Out.Error(err)
		return
	}
	s.Refresh()
	r.Out.OK()
}

// configSetHere tells whether the node obeys settings yet: it is the catalog that
// gives them to it.
func configSetForPeer(srv *session.Server, args [][]byte, w *reply.Writer) {
	if configApplied(srv, toStrings(args)) {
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

// configResetstat clears the counters of all nodes.
func configResetstat(s *session.Session, r *session.LocalCall) {
	s.FlushStats()
	resetLocalStats(s.Server) // before this call is counted, which stays as in Redis
	r.QueryPeers(s, func(r *session.LocalCall, a session.PeerReplies) {
		if unresponsive := s.Server.Unresponsive(a); unresponsive != "" {
			r.Out.Error(errUnresponsive(unresponsive, "its counters go on"))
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
	srv.ResetStats()
	srv.Env.Scripts.ResetStats()
	resets := srv.Env.KeyCounters.Reset()
	srv.EachShard(func(e *engine.Engine) { e.ResetCounters(resets) })
	srv.Memory.NodeHistory.Reset()
	srv.Memory.ClusterHistory.Reset()
}
