package commands

import (
	"runtime"
	"slices"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/reply"
)

// figuresWord asks a node for the figures of its shards, in place of INFO's words.
const shardStatsArg = "~stats"

func needsShardStats(wanted func(*section) bool) bool {
	return slices.ContainsFunc(sections, func(c section) bool { return c.needsShards && wanted(&c) })
}

// infoOfNodes is INFO without totals. Where shards are on several nodes each is asked once for the sum of its shards. So
// INFO shows all that was done before it, though not all nodes at one moment. If a node cannot tell, a saga asks the shards.
func infoFromPeers(s *session.Session, r *session.LocalCall) {
	srv := s.Server
	peers := srv.Peers()
	if len(peers) == 0 || s.Port.ClusterMode || srv.Fenced() || !needsShardStats(wantedSections(r.Args[1:])) || len(unavailableShards(srv)) > 0 {
		infoWithTotals(s, r, nil)
		return
	}
	r.QueryNodes(s, peers, [][]byte{[]byte(shardStatsArg)}, func(r *session.LocalCall, a session.PeerReplies) {
		local, epoch, ok := localShardStats(srv)
		w := infoReport{srv: srv, port: s.Port, log: s.Conn.Log(), out: make([]byte, 0, typicalInfoBytes), clusterStats: local.Clone(), nodeStats: local}
		for i := range a {
			ok = ok && a[i].Reply != nil && w.addNode(a[i].Reply, epoch)
		}
		if !ok {
			infoWithTotals(s, r, nil)
			return
		}
		s.FlushStats()
		w.portStats = w.clusterStats
		w.writeSections(wantedSections(r.Args[1:]))
		r.Out.Verbatim("txt", w.out)
	})
}

// addNode adds the figures that a node has answered with; false: it has none, or another directory.
func (w *infoReport) addNode(response []byte, epoch uint64) bool {
	v, rest := reply.Parse(response)
	if v.Len != 2 {
		return false
	}
	peerEpoch, encoded := reply.Parse(rest)
	if uint64(peerEpoch.Int) != epoch {
		return false
	}
	w.clusterStats.AddReply(encoded)
	return true
}

// shardTries is how often a node tries to own a shard that is busy, to read its figures.
const shardLockAttempts = 16

// figuresHere returns the sum of this node's shards, and the epoch of the directory that says which they are. ok is false if
// one of them is busy, or the node may not serve.
func localShardStats(srv *session.Server) (f admin.Stats, epoch uint64, ok bool) {
	d := srv.Env.Topology.Load()
	f.AddReport(srv.Env.KeyCounters.Report()) // The node may have no shards that could report.
	for i, h := range srv.Env.Shards {
		if !d.IsLocal(i) {
			continue
		}
		locked := false
		for try := 0; !locked && try < shardLockAttempts; try++ {
			if locked = h.Mailbox.TryLockSpin(); !locked {
				runtime.Gosched()
			}
		}
		if !locked {
			return f, 0, false
		}
		closed := h.Engine.Closed() // it has just moved
		f.AddEngine(h.Engine)
		if h.Mailbox.Unlock(); closed {
			return f, 0, false
		}
	}
	return f, d.Epoch, !srv.Fenced()
}

// writeFigures answers another node that asks by figuresWord.
func writeShardStats(srv *session.Server, w *reply.Writer) {
	f, epoch, ok := localShardStats(srv)
	if !ok {
		w.Array(0)
		return
	}
	w.Array(2)
	w.Int(int64(epoch))
	f.Write(w)
}
