package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// dataOrigin records where the shard's data came from.
type dataOrigin struct {
	from changelog.Origin
	move uint64
}

// hasUncommittedChanges reports whether k is locked by a saga that has made changes and may still roll them back. If k
// is nil, it reports whether such a saga has locked all keys.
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

// releaseLocks releases the locks of a saga that has ended. Snapshot scans copy the keys first, before another saga can
// change them.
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

// sealHeld reports whether the seal holds its lock on all keys, which implies that no saga holds any lock.
func (e *Engine) sealHeld() bool { return e.sealing && e.locks.WaitingFor(sealOwner) == nil }

// retire replaces the shard's keyspace with fresh. Tick frees the old one incrementally.
func (e *Engine) retire(fresh *keyspace.Keyspace) { e.discard(e.replaceKeyspace(fresh)) }

// DetachKeyspace removes and returns the keyspace of a closed shard. It returns nil if the shard is open or is being
// scanned.
func (e *Engine) DetachKeyspace() *keyspace.Keyspace {
	if !e.closed || len(e.scans) > 0 {
		return nil
	}
	_, _, seed := e.KS.Params()
	old := e.replaceKeyspace(e.newEmptyKeyspace(seed))
	old.Events = nil
	return old
}

// replaceKeyspace replaces the shard's keyspace with fresh and returns the old one.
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

// collectRetired frees a bounded part of the retired keyspaces and reports whether more remains.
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
