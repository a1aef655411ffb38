package engine

import (
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Apart from its keys, a task reads about sixty cache lines of shard state. On a node with many shards, a saga often
// visits each shard for a single key, so few of those lines are in the CPU cache. The task dispatcher therefore
// prefetches for several shards together: first their engines, then the memory that the engines point to, and so on.

// PrefetchFields starts loading the engine's own fields. The caller does not need the shard's mailbox lock.
func (e *Engine) PrefetchFields() {
	data.PrefetchForWrite(e)
	data.PrefetchFields(&e.assignment, &e.keyCounts.keys)
}

// PrefetchForCommand starts loading the lines besides the engine's first that a command writes on any key. writes is
// set if the command may change the key. The caller must hold the shard's mailbox lock.
func (e *Engine) PrefetchForCommand(writes bool) {
	data.PrefetchForWrite(e.KS)
	if writes {
		e.stamps.Prefetch()
	}
}

// PrefetchTask starts loading one level of the memory that a saga's next task needs. depth, from 1 to 3, is the number
// of pointers between the engine and that level. The caller must hold the shard's mailbox lock and must already have
// prefetched the lower depths.
func (e *Engine) PrefetchTask(saga SagaID, depth int) {
	e.branches.locks.Prefetch(uint64(saga), depth)
	b := e.branches.live.Get(saga)
	isNew := b == nil
	if isNew {
		b = e.branches.spare
	}
	var logged *changelog.Branch
	switch {
	case b == nil:
	case depth == 1:
		data.PrefetchAll(b)
		data.PrefetchAll(e.branches.roles)
		data.PrefetchAll(e.KS.Txns)
	case depth == 2 && isNew:
		b.journal.Prefetch()
		e.KS.PrefetchWrite()
		fallthrough
	default:
		logged = &b.logged
	}
	if e.outbox.log != nil {
		logged.Prefetch(e.outbox.log, depth)
	}
}
