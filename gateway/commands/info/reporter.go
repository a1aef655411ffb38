package info

import (
	"github.com/troupedb/troupe/gateway/backup/archiver"
	"github.com/troupedb/troupe/gateway/backup/snapshot"
	"github.com/troupedb/troupe/gateway/backup/standby"
	"github.com/troupedb/troupe/gateway/node/audit"
	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/memory"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/pubsub"
	"github.com/troupedb/troupe/gateway/redisync/downstream"
	"github.com/troupedb/troupe/gateway/redisync/upstream"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/tracking"
	"github.com/troupedb/troupe/shard/admin"
)

// Reporter gathers the state of a node's components for INFO, MEMORY and TROUPE STATS, and for the console and its
// metrics. It is safe for concurrent use.
type Reporter struct {
	Server    *session.Server
	Settings  *config.Store
	Saver     *snapshot.Saver
	Archiver  *archiver.Service
	Standby   *standby.Service
	Importer  *upstream.Importer
	Exporter  *downstream.Exporter
	Hub       *pubsub.Hub
	Tracker   *tracking.Tracker
	Memory    *memory.Meter
	Audit     *audit.Log
	RecentLog *stats.LogBuffer // recent lines of the node's log, or nil if they are not retained

	// These histories keep the key counters of INFO from decreasing, for this node and for all nodes.
	nodeHistory, clusterHistory admin.History
	// In a large cluster, these caches hold the sum that this node has collected as the aggregator, and the sum that it
	// has received from the aggregator.
	collected, received statsCache
}

// ResetKeyCounters lets the key counters of INFO start again from zero.
func (rp *Reporter) ResetKeyCounters() {
	rp.nodeHistory.Reset()
	rp.clusterHistory.Reset()
}
