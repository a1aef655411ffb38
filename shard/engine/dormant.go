package engine

import "github.com/troupedb/troupe/shard/keyspace"

// A shard is dormant while it has no background work and nobody uses it. It then gets one Tick a second instead of ten,
// so that the cost of an idle node hardly depends on its number of shards.

// maxDormantMillis is how long a shard stays dormant. It then gets a Tick for the work that depends only on time, such
// as compaction.
const maxDormantMillis = 1000

// CheckDormant makes the shard dormant until the next FlushEffects, unless it has background work. It must be called
// after a Tick that has left no work, and after that Tick's FlushEffects. now is in Unix milliseconds.
func (e *Engine) CheckDormant(now int64) {
	t, roles := &e.transfers, e.branches.roles
	if e.assignment.closed || e.assignment.sealing || e.SagaCount() > 0 || e.KS.Txns.Len() > 0 ||
		roles != nil && !roles.home.Idle() || len(t.scans) > 0 {
		return
	}
	for db := range keyspace.Databases {
		if e.KS.MayExpire(db) {
			return
		}
	}
	e.dormant, e.dormantSince = true, now
}

// TickIfDormant replaces Tick for a dormant shard, and reports whether it has done so. It only advances the shard's
// time, and needs no FlushEffects.
func (e *Engine) TickIfDormant(now int64) bool {
	if !e.dormant || now < e.dormantSince || now >= e.dormantSince+maxDormantMillis {
		return false
	}
	e.clock.slew(e.KS, now)
	e.clock.advance(e.KS, now)
	return true
}
