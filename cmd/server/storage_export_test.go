package server

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/storage/replay"
)

// Log returns the node's log, or nil if it has none.
func (g *Gateway) Log() *changelog.Log { return g.storage.log }

// PromoteReplica stops the node's replica of another incarnation and returns its state.
func (g *Gateway) PromoteReplica(of topology.IncarnationID) (*replay.State, error) {
	return g.storage.replication.Promote(of)
}

// RememberedOutcomes returns the number of finished transactions that a node remembers.
func RememberedOutcomes(g *Gateway) int { return len(g.sagas.Outcomes()) }

// HasExpiredOutcomes reports whether a node has begun to expire the outcomes in its log.
func HasExpiredOutcomes(g *Gateway) bool { return g.storage.nextExpiry.Load() != 0 }
