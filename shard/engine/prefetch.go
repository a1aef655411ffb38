package engine

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// A task reads some sixty cache lines of its shard besides its keys. On a node with many shards, each of which a saga
// visits for one key, few of them are in the processor's cache. So who hands out tasks prefetches for several shards
// together: first their engines, then what these point to, and so on.

// Prefetch begins to load the engine's own fields. The caller need not own the shard.
func (e *Engine) PrefetchFields() { data.PrefetchFields(e, &e.keyCounts.keys) }

// PrefetchTask begins to load what the next task of a saga needs that is so many pointers away from the engine, from 1 to
// 3. The caller owns the shard, and has prefetched what is nearer.
func (e *Engine) PrefetchTask(saga SagaID, depth int) {
	e.locks.Prefetch(uint64(saga), depth)
	b := e.branches.live.Get(saga)
	begins := b == nil
	if begins {
		b = e.branches.spare
	}
	var logged *changelog.Branch
	switch {
	case b == nil:
	case depth == 1:
		data.PrefetchAll(b)
	case depth == 2 && begins:
		b.journal.Prefetch()
		e.KS.PrefetchWrite()
		fallthrough
	default:
		logged = &b.logged
	}
	if e.changes != nil {
		logged.Prefetch(e.changes, depth)
	}
}
