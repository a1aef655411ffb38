package info

import (
	"errors"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/admin"
	"github.com/troupedb/troupe/shard/reply"
)

// Monitoring tools send INFO to every node. If each node then asked all others, the traffic would grow with the square
// of the cluster's size. In a large cluster, one node therefore collects the statistics of the shards, and the others
// ask this aggregator for the sum. Both steps are cached, and nothing is sent while no client asks.

const (
	// maxExactNodes is the size of the largest cluster in which INFO asks every node. Nodes that are down do not count.
	maxExactNodes = 8
	// maxCacheAge is how long a statsCache reuses a sum. INFO uses two caches, so it lags by up to maxStatsLag.
	maxCacheAge = 500 * time.Millisecond
	maxStatsLag = 2 * maxCacheAge
)

// topicStats is the peer topic on which a node asks the aggregator for the statistics of all shards. The query is
// empty. The response is in the format of admin.Stats.Write, or empty if the statistics are unavailable.
const topicStats peer.Topic = 'N'

var errStatsQuery = errors.New("malformed query for shard statistics")

// Listen lets other nodes use this node as their aggregator. It must be called before peer connections are opened.
func (rp *Reporter) Listen(peers *peer.Network) { peers.Listen(topicStats, rp.handleStatsQuery) }

func (rp *Reporter) handleStatsQuery(_ topology.MemberNumber, content []byte, respond func([]byte)) error {
	if len(content) > 0 || respond == nil {
		return errStatsQuery
	}
	rp.collected.get(rp.collectStats, func(sum *admin.Stats) {
		var w reply.Writer
		if sum != nil {
			sum.Write(&w)
		}
		respond(w.Buf)
	})
	return nil
}

// recentStats is the statsSource for large clusters.
func (rp *Reporter) recentStats(done func(*admin.Stats)) { rp.received.get(rp.askAggregator, done) }

// askAggregator is the statsSource that asks the first member that appears to be running. Nodes need not agree on the
// aggregator, because any node can act as one.
func (rp *Reporter) askAggregator(done func(*admin.Stats)) {
	topo, net := rp.Server.Topology.Load(), rp.Server.PeerNet
	for i := range topo.Members {
		m := &topo.Members[i]
		if m.Number == topo.Self {
			break
		}
		if m.State == topology.Down || net.Suspected(m.Number) || !net.Reachable(m.Number) {
			continue
		}
		net.Query(m.Number, topicStats, nil, func(response []byte, ok bool) {
			if !ok || len(response) == 0 {
				done(nil)
				return
			}
			var sum admin.Stats
			sum.AddReply(response)
			done(&sum)
		})
		return
	}
	rp.collected.get(rp.collectStats, done)
}

// statsCache holds the latest result of a statsSource, and combines concurrent requests into one call of the source. It
// is safe for concurrent use, and the zero value is empty.
type statsCache struct {
	mu          sync.Mutex
	sum         *admin.Stats // nil if the last call failed
	requestedAt time.Time    // when the call that returned sum began
	// waiters is empty unless a call is running. It has at most one entry for each client and for each peer's query.
	waiters []func(*admin.Stats)
}

// get is a statsSource that calls source only if the cached sum is older than maxCacheAge.
func (c *statsCache) get(source statsSource, done func(*admin.Stats)) {
	now := time.Now()
	c.mu.Lock()
	if sum := c.sum; sum != nil && now.Sub(c.requestedAt) < maxCacheAge {
		c.mu.Unlock()
		done(sum)
		return
	}
	running := len(c.waiters) > 0
	c.waiters = append(c.waiters, done)
	c.mu.Unlock()
	if running {
		return
	}
	source(func(sum *admin.Stats) {
		c.mu.Lock()
		waiters := c.waiters
		c.sum, c.requestedAt, c.waiters = sum, now, nil
		c.mu.Unlock()
		for _, waiter := range waiters {
			waiter(sum)
		}
	})
}
