package engine

import (
	"slices"

	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
)

// How sagas wait for each other's locks: the older wins (wound-wait), but a younger one
// gives way only if it waits too.

// stuck tells younger sagas that they stand in the way of b, and b's that it waits: one
// that is both may be part of a circle, and gives way.
func (e *Engine) reportBlocked(b *branch) {
	b.lastNotified = e.resendClock()
	for _, key := range e.locks.WaitingFor(uint64(b.saga)) {
		e.woundHolders(key, uint64(b.saga))
	}
	if e.locks.WaitingFor(uint64(b.saga)) != nil {
		e.notifyCoordinator(&SagaResponse{Kind: ResponseWaiting, Saga: b.saga, Attempt: b.attempt})
	}
}

// woundHolders tells the sagas that hold a key and are younger than the one that waits for
// it.
func (e *Engine) woundHolders(key locks.Key, waiter uint64) {
	e.branches.holders = e.locks.Holders(e.branches.holders[:0], key, waiter)
	for _, holder := range e.branches.holders {
		if holder > waiter {
			e.wound(SagaID(holder))
		}
	}
}

func (e *Engine) wound(saga SagaID) {
	if b := e.branches.live.Get(saga); b != nil {
		e.notifyCoordinator(&SagaResponse{Kind: ResponseWound, Saga: saga, Attempt: b.attempt})
	}
}

func (e *Engine) notifyCoordinator(a *SagaResponse) {
	a.Shard = e.branches.shard
	e.branches.coordinators.Respond(a)
}

// grant makes the waiter's saga the holder of a key that no saga holds.
func (e *Engine) grantKey(saga SagaID, k *keyspace.Key) *branch {
	key := *k
	key.Name = slices.Clone(k.Name)
	b := e.newBranch(saga, 0, false)
	b.recheck = append(b.recheck, key)
	e.locks.ForceAcquire(lockOf(k), uint64(saga))
	return b
}

// yield wounds a saga that was given a key before an older one that waits.
func (e *Engine) woundIfOlderWaits(saga SagaID, key locks.Key) {
	if e.locks.HasOlderWaiter(key, uint64(saga)) {
		e.wound(saga)
	}
}

// pump lets go on whoever waited for locks that are free now. Nobody waits on because
// a command before him has panicked.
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
			if len(e.ready) > 0 {
				e.ServeReady()
			}
			continue
		}
		if b := e.branches.live.Get(SagaID(w.Owner)); e.locks.WaitingFor(w.Owner) == nil && b.waitingTask != nil {
			e.runTask(b, b.waitingTask)
		}
	}
}

// remindAfter is after how many milliseconds a coordinator is told once more that its saga
// waits here, or is offered a key: the message before may have been lost.
const resendAfter = 1000

// stamp is the time for reminders, by this node's clock.
func (e *Engine) resendClock() int64 {
	if e.branches.lastTick == 0 {
		return e.KS.Now()
	}
	return e.branches.lastTick
}

// silent tells whether nothing was heard since at for too long, or the clock was set
// back.
func overdue(now, at, timeout int64) bool { return now-at >= timeout || at > now }

// remind tells coordinators again what they have not reacted to for a while.
func (e *Engine) resendNotifications(now int64) {
	if e.sealing {
		e.woundForSeal()
	}
	if e.SagaCount() == 0 {
		return
	}
	e.runUnblocked() // in case that a defect ended the last one early
	for _, id := range e.sagaIDs() {
		switch b := e.branches.live.Get(id); {
		case !overdue(now, b.lastNotified, resendAfter):
		case b.offer != nil:
			b.lastNotified = now
			e.notifyCoordinator(b.offer)
		case b.waitingTask != nil:
			e.reportBlocked(b)
		}
	}
}
