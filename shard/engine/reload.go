package engine

import (
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Reload makes ks, which has the same keys, the data of an open shard. It does nothing, and returns false, while the
// shard is elsewhere or being copied, or sagas have locks here.
func (e *Engine) Reload(ks *keyspace.Keyspace) bool {
	if e.closed || len(e.scans) > 0 || e.locks.Len() > 0 {
		return false
	}
	ks.Advance(e.KS.Now())
	from := e.origin
	old := e.replaceKeyspace(ks)
	keyspace.ReportRepacked(old, ks)
	e.discard(old)
	if e.origin = from; e.cfg != nil {
		e.KS.SetAccessPolicy(e.cfg.AccessPolicy)
	}
	e.notifyRecorders()
	return true
}

// Adopt makes ks the data of a closed shard, which an earlier process had, of this node or of another one whose log it has
// copied: changelog.Kept or changelog.Taken. now is in Unix milliseconds. Unlike after a move, the time while there was no process counts.
func (e *Engine) Adopt(ks *keyspace.Keyspace, from changelog.Origin, now int64) {
	if !e.closed {
		panic("engine: an open shard is to get other data")
	}
	ks.Advance(now)
	e.retire(ks)
	e.origin.from = from
	e.rebaseClock(now)
	if e.cfg != nil {
		e.KS.SetAccessPolicy(e.cfg.AccessPolicy)
	}
}
