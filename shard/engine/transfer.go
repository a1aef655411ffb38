package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// arrived tells where the shard's data has come from.
type dataOrigin struct {
	from changelog.Origin
	move uint64
}

// held tells whether a saga that has changed something, and may still undo it, has locked the key;
// if k is nil, all keys.
func (e *Engine) hasUncommittedChanges(k *keyspace.Key) bool {
	if e.locks.Len() == 0 {
		return false
	}
	key, all := locks.Key{All: true}, e.locks.Locked(locks.Key{All: true})
	switch {
	case k != nil && !all:
		key = lockOf(k)
	case k != nil || !all:
		return false
	}
	e.branches.holders = e.locks.Holders(e.branches.holders[:0], key, sealOwner)
	return slices.ContainsFunc(e.branches.holders, func(saga uint64) bool {
		b := e.branches.live.Get(SagaID(saga))
		return b != nil && !b.journal.Empty()
	})
}

// release releases the locks of a saga that has ended. Before another saga can change its keys, walks
// take them as they are.
func (e *Engine) releaseLocks(saga SagaID) {
	if len(e.scans) > 0 {
		e.locks.Keys(uint64(saga), func(key locks.Key) {
			var k keyspace.Key
			e.KS.Key(&k, int(key.DB), []byte(key.Name))
			for _, w := range e.scans {
				w.KeyUnlocked(&k)
			}
		})
	}
	e.locks.Release(uint64(saga))
}

// sealHeld tells whether the seal has its lock on all keys. Then no saga has locked any.
func (e *Engine) sealHeld() bool { return e.sealing && e.locks.WaitingFor(sealOwner) == nil }

// retire replaces the shard's data by fresh. Tick frees the old data bit by bit.
func (e *Engine) retire(fresh *keyspace.Keyspace) { e.discard(e.replaceKeyspace(fresh)) }

// Part takes its data away from a closed shard. It returns nil while that is being copied.
func (e *Engine) DetachKeyspace() *keyspace.Keyspace {
	if !e.closed || len(e.scans) > 0 {
		return nil
	}
	_, _, seed := e.KS.Params()
	old := e.replaceKeyspace(e.newEmptyKeyspace(seed))
	old.Events = nil
	return old
}

// replaceData replaces the shard's data by fresh, and returns what it had.
func (e *Engine) replaceKeyspace(fresh *keyspace.Keyspace) (old *keyspace.Keyspace) {
	e.markCountsDirty()
	e.breakFeed()
	e.origin = dataOrigin{}
	e.tracking.invalidateAll()
	e.tracking.updateObserver(fresh)
	old = e.KS
	fresh.InheritCounters(old)
	e.KS, e.ctx.KS = fresh, fresh
	fresh.Events = e
	e.attach(fresh)
	fresh.DirtyCounts, fresh.BeforeCountChange, old.BeforeCountChange = 1<<keyspace.Databases-1, old.BeforeCountChange, nil
	return old
}

func (e *Engine) discard(ks *keyspace.Keyspace) {
	ks.Events = nil
	for db := range keyspace.Databases {
		ks.Flush(db)
	}
	e.retired = append(e.retired, ks)
}

// collectRetired frees a bounded part of retired data, and tells whether there is more.
func (e *Engine) collectRetired() (more bool) {
	if len(e.retired) == 0 {
		return false
	}
	ks := e.retired[0]
	ks.Collect(collectPerTick)
	if !ks.HasGarbage() {
		ks.Close()
		e.retired[0] = nil
		e.retired = e.retired[1:]
	}
	return len(e.retired) > 0
}
