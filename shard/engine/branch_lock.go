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
func (e *Engine) reportBlocked(b *branch) {
	b.lastNotified = e.clock.resendTime(e.KS)
	for _, key := range e.locks.WaitingFor(uint64(b.saga)) {
		e.woundHolders(key, uint64(b.saga))
	}
	if e.locks.WaitingFor(uint64(b.saga)) != nil {
		e.branches.notifyCoordinator(&SagaResponse{Kind: ResponseWaiting, Saga: b.saga, Attempt: b.attempt})
	}
}

// woundHolders wounds the sagas that hold key and are younger than waiter.
func (e *Engine) woundHolders(key locks.Key, waiter uint64) {
	e.branches.scratch.holders = e.locks.Holders(e.branches.scratch.holders[:0], key, waiter)
	for _, holder := range e.branches.scratch.holders {
		if holder > waiter {
			e.branches.wound(SagaID(holder))
		}
	}
}

// grantKey creates a branch for a blocked client's saga and locks k for it, ahead of any lock waiters. The key must not
// be locked by any saga.
func (e *Engine) grantKey(saga SagaID, k *keyspace.Key) *branch {
	key := *k
	key.Name = slices.Clone(k.Name)
	b := e.branches.add(saga, 0, false)
	b.recheck = append(b.recheck, key)
	e.locks.ForceAcquire(lockOf(k), uint64(saga))
	return b
}

// woundIfOlderWaits wounds saga if an older saga is waiting for key. That can happen because grantKey bypasses the lock
// queue.
func (e *Engine) woundIfOlderWaits(saga SagaID, key locks.Key) {
	if e.locks.HasOlderWaiter(key, uint64(saga)) {
		e.branches.wound(saga)
	}
}

// runUnblocked resumes the commands and sagas whose locks have become available. If one of them panics, the rest are
// still resumed.
func (e *Engine) runUnblocked() {
	if !e.locks.MayHaveRunnable() {
		return
	}
	done := false
	defer func() {
		if !done {
			e.runUnblocked()
		}
	}()
	for {
		w, ok := e.locks.Next()
		if !ok {
			done = true
			return
		}
		if w.Owner == sealOwner {
			continue
		}
		if w.Run != nil {
			w.Run()
			if len(e.blocked.ready) > 0 {
				e.ServeReady()
			}
			continue
		}
		if b := e.branches.live.Get(SagaID(w.Owner)); e.locks.WaitingFor(w.Owner) == nil && b.waitingTask != nil {
			e.resumeTask(b)
		}
	}
}

// resumeTask runs the task that has been waiting for b's locks, unless the key patterns have since ruled out its keys.
func (e *Engine) resumeTask(b *branch) {
	if t := b.waitingTask; e.servesKeysOf(t) {
		e.runTask(b, t)
	} else {
		b.waitingTask = nil
		t.finish(Rejected)
	}
}

// resendAfter is the interval, in milliseconds, at which the shard reminds a coordinator that its saga is waiting or
// has been offered a key. The reminder covers for lost notifications.
const resendAfter = 1000

// overdue reports whether now is at least timeout later than since, or the clock has been set back.
func overdue(now, since, timeout int64) bool { return now-since >= timeout || since > now }

// resendNotifications resends every notification that its coordinator has not acted on within resendAfter.
func (e *Engine) resendNotifications(now int64) {
	if e.assignment.sealing {
		e.woundForSeal()
	}
	if e.SagaCount() == 0 {
		return
	}
	e.runUnblocked() // in case a bug cut the previous call short
	for _, id := range e.branches.sagaIDs() {
		switch b := e.branches.live.Get(id); {
		case !overdue(now, b.lastNotified, resendAfter):
		case b.offer != nil:
			b.lastNotified = now
			e.branches.notifyCoordinator(b.offer)
		case b.waitingTask != nil:
			e.reportBlocked(b)
		}
	}
}
