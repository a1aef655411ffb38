package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
)

// Lock conflicts between sagas are resolved by wound-wait: the older saga wins. A younger saga aborts only if it is
// itself waiting for a lock.

// reportBlocked wounds the younger sagas that block b, and notifies b's coordinator that b is waiting. A saga that is
// both wounded and waiting may be part of a deadlock, and aborts.
func (bt *branchTable) reportBlocked(b *branch, now int64) {
	b.lastNotified = now
	for _, key := range bt.locks.WaitingFor(uint64(b.saga)) {
		bt.woundHolders(key, uint64(b.saga))
	}
	if bt.locks.WaitingFor(uint64(b.saga)) != nil {
		bt.notifyCoordinator(&SagaResponse{Kind: ResponseWaiting, Saga: b.saga, Attempt: b.attempt})
	}
}

// woundHolders wounds the sagas that hold key and are younger than waiter.
func (bt *branchTable) woundHolders(key locks.Key, waiter uint64) {
	bt.scratch.holders = bt.locks.Holders(bt.scratch.holders[:0], key, waiter)
	for _, holder := range bt.scratch.holders {
		if holder > waiter {
			bt.wound(SagaID(holder))
		}
	}
}

// grantKey creates a branch for a blocked client's saga and locks k for it, ahead of any lock waiters. The key must not
// be locked by any saga.
func (bt *branchTable) grantKey(saga SagaID, k *keyspace.Key) *branch {
	key := *k
	key.Name = slices.Clone(k.Name)
	b := bt.add(saga, 0, false)
	b.recheck = append(b.recheck, key)
	bt.locks.ForceAcquire(lockOf(k), uint64(saga))
	return b
}

// woundIfOlderWaits wounds saga if an older saga is waiting for key. That can happen because grantKey bypasses the lock
// queue.
func (bt *branchTable) woundIfOlderWaits(saga SagaID, key locks.Key) {
	if bt.locks.HasOlderWaiter(key, uint64(saga)) {
		bt.wound(saga)
	}
}

// lockKeys requests the locks on a task's individual keys.
func (bt *branchTable) lockKeys(ks *keyspace.Keyspace, owner uint64, t *Task) {
	bt.locks.SetSeed(ks.Seed())
	for i := range t.Locks {
		bt.locks.AcquireKey(t.Locks[i].Key, owner, t.ReadOnly)
	}
	for i := range t.Steps {
		switch s := &t.Steps[i]; {
		case s.readsIndex():
			bt.locks.AcquireShared(locks.Intent, owner)
		case s.Each == nil:
			bt.locks.AcquireKey(locks.KeyOf(s.DB, s.Args[s.Key]), owner, t.ReadOnly)
		default:
			s.eachLock(func(key locks.Key) { bt.locks.AcquireKey(key, owner, t.ReadOnly) })
		}
	}
}

// upgradeExpiredLocks upgrades b's shared locks on expired keys to exclusive locks, and reports whether b must wait for
// an upgrade. The upgrade is needed because the first access to an expired key removes it. That must not happen while
// another saga that has read the key still holds a shared lock on it.
func (bt *branchTable) upgradeExpiredLocks(ks *keyspace.Keyspace, b *branch, t *Task) (waits bool) {
	if !t.ReadOnly || !bt.locks.HasSharedKeys() {
		return false
	}
	t.eachKey(func(s *SagaStep, key locks.Key) {
		if !ks.MayExpire(s.DB) {
			return
		}
		var k keyspace.Key
		ks.Key(&k, s.DB, []byte(key.Name))
		if ks.IsExpired(&k) && !bt.locks.Upgrade(key, uint64(b.saga)) {
			waits = true
		}
	})
	return waits
}

// woundForSeal wounds the sagas that a seal is waiting for.
func (bt *branchTable) woundForSeal() {
	for _, key := range bt.locks.WaitingFor(sealOwner) {
		bt.woundHolders(key, sealOwner)
	}
}

// hasUncommittedChanges reports whether k is locked by a saga that has made changes and may still roll them back. If k
// is nil, it reports whether such a saga has locked all keys. While the lock on all keys is held, the result for any
// individual key is false, so callers must ask both questions.
func (bt *branchTable) hasUncommittedChanges(k *keyspace.Key) bool {
	if bt.locks.Len() == 0 {
		return false
	}
	key, allLocked := locks.Key{All: true}, bt.locks.Locked(locks.Key{All: true})
	switch {
	case k != nil && !allLocked:
		key = lockOf(k)
	case k != nil || !allLocked:
		return false
	}
	bt.scratch.holders = bt.locks.Holders(bt.scratch.holders[:0], key, sealOwner)
	return slices.ContainsFunc(bt.scratch.holders, func(saga uint64) bool {
		b := bt.live.Get(SagaID(saga))
		return b != nil && !b.journal.Empty()
	})
}

// unsealable reports whether a seal would wait for a branch that is in doubt and could not be suspended.
func (bt *branchTable) unsealable() bool {
	if bt.inDoubt == 0 {
		return false
	}
	return slices.ContainsFunc(bt.locks.Holders(nil, locks.Key{All: true}, sealOwner), func(saga uint64) bool {
		b := bt.live.Get(SagaID(saga))
		return b != nil && b.inDoubt && !b.suspended
	})
}

// resendAfter is the interval, in milliseconds, at which the shard reminds a coordinator that its saga is waiting or
// has been offered a key. The reminder covers for lost notifications.
const resendAfter = 1000

// overdue reports whether now is at least timeout later than since, or the clock has been set back.
func overdue(now, since, timeout int64) bool { return now-since >= timeout || since > now }

// resendOverdue resends every notification that its coordinator has not acted on within resendAfter.
func (bt *branchTable) resendOverdue(now int64) {
	for _, id := range bt.sagaIDs() {
		switch b := bt.live.Get(id); {
		case !overdue(now, b.lastNotified, resendAfter):
		case b.offer != nil:
			b.lastNotified = now
			bt.notifyCoordinator(b.offer)
		case b.waitingTask != nil:
			bt.reportBlocked(b, now)
		}
	}
}

// lockedInDoubt reports whether a key is locked by a saga in doubt.
func (bt *branchTable) lockedInDoubt(key locks.Key) bool {
	if bt.inDoubt == 0 {
		return false
	}
	bt.scratch.holders = bt.locks.Holders(bt.scratch.holders[:0], key, 0)
	return slices.ContainsFunc(bt.scratch.holders, func(saga uint64) bool {
		b := bt.live.Get(SagaID(saga))
		return b != nil && b.inDoubt
	})
}

// finishTasksInDoubt finishes the tasks that are waiting for the lock of a saga in doubt.
func (bt *branchTable) finishTasksInDoubt() {
	for _, id := range bt.sagaIDs() {
		b := bt.live.Get(id)
		if t := b.waitingTask; t != nil && slices.ContainsFunc(bt.locks.WaitingFor(uint64(id)), bt.lockedInDoubt) {
			b.waitingTask = nil
			t.finish(InDoubt)
		}
	}
}
