package info

import (
	"runtime"
	"slices"
	"time"

	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/reply"
)

// shardStatsArg is the sole argument of an INFO peer query that asks for the peer's shard statistics.
const shardStatsArg = "~stats"

func needsShardStats(wanted func(*section) bool) bool {
	return slices.ContainsFunc(sections, func(c section) bool { return c.needsShards && wanted(&c) })
}

// infoFromPeers implements INFO without cluster totals. If the shards are spread over several nodes, it adds up each
// node's sum of its shards' statistics. The result is not a point-in-time view across nodes. It reflects all earlier
// commands, unless the cluster has more than maxExactNodes nodes. It omits the shards that are unavailable.
//
// The sums need no key locks. INFO falls back to a saga only after it has failed to get them for maxStatsWait, because
// a saga that waits for a slow transaction makes all other commands on that shard wait too.
func (rp *Reporter) infoFromPeers(s *session.Session, r *session.LocalCall) {
	srv := s.Server
	if len(srv.Topology.Load().Members) < 2 || srv.PeerNet == nil || s.Port.ClusterMode || srv.Lease.Fenced() ||
		!needsShardStats(wantedSections(r.Args[1:])) {
		rp.infoWithTotals(s, r, nil)
		return
	}
	rp.tryInfoFromPeers(s, r, time.Now().Add(maxStatsWait))
}

const (
	// maxStatsWait is how long INFO keeps asking for the sums, which fails while a shard is busy or is moving.
	maxStatsWait = time.Second
	// statsRetryDelay is the pause between those attempts.
	statsRetryDelay = 5 * time.Millisecond
)

func (rp *Reporter) tryInfoFromPeers(s *session.Session, r *session.LocalCall, deadline time.Time) {
	srv := s.Server
	shardsDown := len(unavailableShards(srv))
	// The cache is bypassed while shards are unavailable, because it may still count them.
	fetch, cached := statsSource(rp.collectStats), 1+len(srv.Peers()) > maxExactNodes && shardsDown == 0
	if cached {
		fetch = rp.recentStats
	}
	r.Async(s, func(done func(any)) {
		fetch(func(sum *admin.Stats) { done(sum) })
	}, func(r *session.LocalCall, v any) {
		sum := v.(*admin.Stats)
		switch local, _, ok := localShardStats(srv); {
		case sum != nil && ok:
			s.FlushStats()
			w := infoReport{
				node: rp, srv: srv, port: s.Port, log: s.Conn.Log(), out: make([]byte, 0, typicalInfoBytes),
				clusterStats: *sum, portStats: *sum, nodeStats: local, statsCached: cached, shardsDown: shardsDown,
			}
			w.writeSections(wantedSections(r.Args[1:]))
			r.Out.Verbatim("txt", w.out)
		case srv.Lease.Fenced() || time.Now().After(deadline):
			rp.infoWithTotals(s, r, nil)
		default:
			r.Async(s, func(done func(any)) {
				time.AfterFunc(statsRetryDelay, func() { done(nil) })
			}, func(r *session.LocalCall, _ any) { rp.tryInfoFromPeers(s, r, deadline) })
		}
	})
}

// statsSource obtains the statistics of all shards without blocking. It calls done exactly once, on any goroutine, with
// the sum or with nil if the sum is unavailable. done must not modify the sum.
type statsSource func(done func(sum *admin.Stats))

// collectStats is the statsSource that asks every node that appears to be running.
func (rp *Reporter) collectStats(done func(*admin.Stats)) {
	srv, args := rp.Server, [][]byte{[]byte(shardStatsArg)}
	peers := slices.DeleteFunc(srv.Peers(), srv.PeerNet.Suspected)
	srv.Query(peers, srv.Table.Find(infoSpec.Name), args, nil, func(replies peer.Replies) {
		sum, epoch, ok := localShardStats(srv)
		for i := range replies {
			ok = ok && replies[i].Reply != nil && addNode(&sum, replies[i].Reply, epoch)
		}
		if !ok {
			done(nil)
			return
		}
		done(&sum)
	})
}

// addNode adds a peer's shard statistics to sum. It returns false if the response contains no statistics or refers to a
// different topology epoch.
func addNode(sum *admin.Stats, response []byte, epoch uint64) bool {
	v, rest := reply.Parse(response)
	if v.Len != 2 {
		return false
	}
	peerEpoch, encoded := reply.Parse(rest)
	if uint64(peerEpoch.Int) != epoch {
		return false
	}
	sum.AddReply(encoded)
	return true
}

// shardLockAttempts is how many times localShardStats tries to lock a busy shard.
const shardLockAttempts = 16

// localShardStats returns the summed statistics of this node's shards, and the epoch of the topology that assigns those
// shards to it. ok is false if a shard is busy or has just moved, or if the node is fenced.
func localShardStats(srv *session.Server) (sum admin.Stats, epoch uint64, ok bool) {
	topo := srv.Topology.Load()
	sum.AddReport(srv.Shards.Counters.Report()) // added directly, because the node may have no shard to report them
	for i, h := range srv.Shards.All() {
		if !topo.IsLocal(i) {
			continue
		}
		locked := false
		for try := 0; !locked && try < shardLockAttempts; try++ {
			if locked = h.TryLockWait(); !locked {
				runtime.Gosched()
			}
		}
		if !locked {
			return sum, 0, false
		}
		closed := h.View().Closed() // true if the shard has just moved
		h.View().AddStatsTo(&sum)
		h.Unlock()
		if closed {
			return sum, 0, false
		}
	}
	return sum, topo.Epoch, !srv.Lease.Fenced()
}

// writeShardStats replies to a peer query that carries shardStatsArg.
func writeShardStats(srv *session.Server, w *reply.Writer) {
	sum, epoch, ok := localShardStats(srv)
	if !ok {
		w.Array(0)
		return
	}
	w.Array(2)
	w.Int(int64(epoch))
	sum.Write(w)
}
