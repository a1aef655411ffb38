package engine

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Reload replaces the keyspace of an open shard with ks, which must have the same keys and hash seed. It does nothing
// and returns false if the shard is closed, is being scanned, or has any saga locks.
func (e *Engine) Reload(ks *keyspace.Keyspace) bool {
	if e.assignment.closed || len(e.transfers.scans) > 0 || e.branches.locks.Len() > 0 {
		return false
	}
	ks.Advance(e.KS.Now())
	ks.Txns = e.KS.Txns
	ks.SetStandbyPosition(e.KS.StandbyPosition())
	ks.SetDefinitions(e.KS.Definitions())
	ks.Backlog, e.KS.Backlog = e.KS.Backlog, ks.Backlog
	origin := e.transfers.origin
	old := e.replaceKeyspace(ks)
	keyspace.ReportRepacked(old, ks)
	e.transfers.discard(old)
	e.transfers.origin = origin
	e.updateAvailability()
	if e.cfg != nil {
		e.KS.SetAccessPolicy(e.cfg.AccessPolicy)
	}
	e.notifyShadowAndScans()
	return true
}

// Adopt installs ks as the keyspace of a closed shard. base is where the data ends in another primary's log, or zero if
// it comes from a previous incarnation of this node. now is in Unix milliseconds.
// The shard's time jumps forward to now, so the downtime counts toward TTLs.
func (e *Engine) Adopt(ks *keyspace.Keyspace, base topology.Base, now int64) {
	if !e.assignment.closed {
		panic("engine: cannot replace the data of an open shard")
	}
	ks.Advance(now)
	e.installKeyspace(ks)
	e.transfers.origin.From = changelog.Retained
	if base != (topology.Base{}) {
		e.transfers.origin = changelog.OpenInfo{From: changelog.Promoted, Base: base}
	}
	e.clock.rebase(e.KS, now)
	if e.cfg != nil {
		e.KS.SetAccessPolicy(e.cfg.AccessPolicy)
	}
}
