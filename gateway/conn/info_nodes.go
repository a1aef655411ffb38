package conn

import (
	"runtime"
	"slices"

	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/reply"
)

// figuresWord asks a node for the figures of its shards, in place of INFO's words.
const shardStatsArg = "~figures"

func asksShards(wanted func(*section) bool) bool {
	return slices.ContainsFunc(sections, func(c section) bool { return c.ofShards && wanted(&c) })
}

// infoOfNodes is INFO without totals. Where shards are on several nodes each is asked once for the sum of its shards. So
// INFO shows all that was done before it, though not all nodes at one moment. If a node cannot tell, a saga asks the shards.
func infoOfNodes(s *session.Session, r *session.LocalCall) {
	srv := s.Server
	others := srv.Others()
	if len(others) == 0 || s.Port.Cluster || srv.Fenced() || !asksShards(wantedSections(r.Args[1:])) || len(lostShards(srv)) > 0 {
		infoWith(s, r, nil)
		return
	}
	r.AskNodes(s, others, [][]byte{[]byte(shardStatsArg)}, func(r *session.LocalCall, a session.Answers) {
		own, epoch, ok := localShardStats(srv)
		w := report{srv: srv, port: s.Port, log: s.Conn.Log(), out: make([]byte, 0, usualReport), all: own.Clone(), own: own}
		for i := range a {
			ok = ok && a[i].Reply != nil && w.addNode(a[i].Reply, epoch)
		}
		if !ok {
			infoWith(s, r, nil)
			return
		}
		s.FlushStats()
		w.portStats = w.all
		w.sections(wantedSections(r.Args[1:]))
		r.Out.Verbatim("txt", w.out)
	})
}

// addNode adds the figures that a node has answered with; false: it has none, or another directory.
func (w *report) addNode(response []byte, epoch uint64) bool {
	v, rest := reply.Parse(response)
	if v.Len != 2 {
		return false
	}
	at, figures := reply.Parse(rest)
	if uint64(at.Int) != epoch {
		return false
	}
	w.all.AddReply(figures)
	return true
}

// shardTries is how often a node tries to own a shard that is busy, to read its figures.
const shardTries = 16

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
		for try := 0; !locked && try < shardTries; try++ {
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
