package engine

import (
	"fmt"
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// transfers holds the shard's data that is being exported, imported, scanned or freed.
type transfers struct {
	export   *export              // nil unless the shard is moving away
	incoming *importState         // nil unless the shard is arriving
	origin   changelog.OpenInfo   // where the shard's current data came from
	scans    []*SnapshotScan      // scans in progress, including the export's
	retired  []*keyspace.Keyspace // replaced keyspaces that have yet to be freed
}

// discard queues a keyspace that is no longer needed, for collectRetired to free.
func (t *transfers) discard(ks *keyspace.Keyspace) {
	ks.Events = nil
	ks.DetachIndexes()
	for db := range keyspace.Databases {
		ks.Flush(db)
	}
	t.retired = append(t.retired, ks)
}

// endScans ends all scans, which invalidates them.
func (t *transfers) endScans() {
	for len(t.scans) > 0 {
		t.scans[0].End()
	}
}

// endOverflowingScans ends the scans that exceed their MaxPendingBytes.
func (t *transfers) endOverflowingScans() {
	for i := len(t.scans) - 1; i >= 0; i-- {
		if s := t.scans[i]; s.MaxPendingBytes > 0 && s.PendingBytes() > s.MaxPendingBytes {
			s.Overflowed = true
			s.End()
		}
	}
}

// collectRetired frees a bounded part of the retired keyspaces and reports whether more remains.
func (t *transfers) collectRetired() (hasMore bool) {
	if len(t.retired) == 0 {
		return false
	}
	ks := t.retired[0]
	ks.Collect(collectPerTick)
	if !ks.HasGarbage() {
		ks.Close()
		t.retired[0] = nil
		t.retired = t.retired[1:]
	}
	return len(t.retired) > 0
}

// releaseLocks releases the locks of a saga that has ended. It first lets the snapshot scans copy the locked keys,
// before another saga can change them.
func (e *Engine) releaseLocks(saga SagaID) {
	e.copyLockedKeys(saga)
	e.branches.locks.Release(uint64(saga))
}

// copyLockedKeys lets the snapshot scans copy the keys of a saga that has no uncommitted changes any more.
func (e *Engine) copyLockedKeys(saga SagaID) {
	if len(e.transfers.scans) == 0 {
		return
	}
	e.branches.locks.Keys(uint64(saga), func(key locks.Key) {
		var k keyspace.Key
		e.KS.Key(&k, int(key.DB), []byte(key.Name))
		for _, scan := range e.transfers.scans {
			scan.KeyUnlocked(&k)
		}
	})
}

// sealHeld reports whether the seal is complete. That is the case if it holds its lock on all keys, or if it waits only
// for suspended branches. Those cannot end until the shard is unsealed, and the waiting seal holds back everything
// else.
func (e *Engine) sealHeld() bool {
	if !e.assignment.sealing {
		return false
	}
	return !slices.ContainsFunc(e.branches.locks.Holders(nil, locks.Key{All: true}, sealOwner), func(saga uint64) bool {
		b := e.branches.live.Get(SagaID(saga))
		return b == nil || !b.suspended
	})
}

// newEmptyKeyspace returns an empty keyspace that continues the shard's time. It must not be used for a move's imported
// data, which takes its time from the source node.
func (e *Engine) newEmptyKeyspace(seed uint64) *keyspace.Keyspace {
	ks := e.KS.NewReplacement(seed)
	ks.Advance(e.KS.Now())
	return ks
}

// installKeyspace replaces the shard's keyspace with fresh and queues the old keyspace for Tick to free incrementally.
func (e *Engine) installKeyspace(fresh *keyspace.Keyspace) {
	e.transfers.discard(e.replaceKeyspace(fresh))
}

// DetachKeyspace removes and returns the keyspace of a closed shard, and ends its scans. It returns nil if the shard is
// open.
func (e *Engine) DetachKeyspace() *keyspace.Keyspace {
	if !e.assignment.closed {
		return nil
	}
	e.transfers.endScans()
	_, _, seed := e.KS.Params()
	old := e.replaceKeyspace(e.newEmptyKeyspace(seed))
	old.Events = nil
	return old
}

// replaceKeyspace replaces the shard's keyspace with fresh and returns the old one.
func (e *Engine) replaceKeyspace(fresh *keyspace.Keyspace) (old *keyspace.Keyspace) {
	// A keyspace's time only advances, so this is the one place at which an open shard's time could decrease
	// (actors.md, invariant 5; time.md, invariant 4).
	if invariants.Enabled && !e.assignment.closed && fresh.Now() < e.KS.Now() {
		panic(fmt.Sprintf("engine: the time of an open shard moves from %d back to %d", e.KS.Now(), fresh.Now()))
	}
	e.keyCounts.markDirty()
	e.breakFeed()
	e.transfers.origin = changelog.OpenInfo{}
	e.tracking.invalidateAll()
	e.tracking.updateObserver(fresh)
	old = e.KS
	fresh.InheritCounters(old)
	e.KS, e.ctx.KS = fresh, nil
	fresh.Events = e
	e.outbox.attach(fresh)
	e.memory.chargeBacklog(fresh)
	fresh.DirtyCounts = 1<<keyspace.Databases - 1
	fresh.BeforeCountChange, old.BeforeCountChange = old.BeforeCountChange, nil
	return old
}
