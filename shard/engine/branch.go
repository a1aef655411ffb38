package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// branch is the state of one saga on this shard: the keys that it has locked and the changes that it has made. It
// exists until the saga commits or aborts.
type branch struct {
	saga    SagaID
	attempt uint64      // 0 if grantKey created the branch and it has had no task yet
	txn     txn.ID      // set once the branch has voted yes
	version txn.Version // set when the branch is told to commit
	// prepared is set if the vote is in the shard's prepared table. From then on only the home, or an abort from the
	// coordinator, can end the branch. A branch that shares the home's log votes without preparing.
	prepared     bool
	suspended    bool          // see Engine.suspend
	changes      []byte        // the changes that suspend has taken out of the keyspace
	appliedAt    uint64        // the log position at which a prepared branch committed
	unlogged     bool          // the branch began while the shard had no log
	stages       bool          // the running task has called Ctx.StageChanges
	nextAttempt  *Task         // a task of the saga's next attempt, which waits for this prepared branch to end
	waitingTask  *Task         // the task that is waiting for locks or has yielded, or nil
	offer        *SagaResponse // key offer to a remote waiter; resent until a task arrives
	inDoubt      bool          // see setInDoubt
	readOnly     bool          // all tasks so far were read-only, or the offer was withdrawn
	lastNotified int64         // when the coordinator was last notified of the wait or the offer
	next         *branch       // link in the free list
	time         branchTime
	logged       changelog.Branch
	memory       branchMemory
	journal      keyspace.Journal

	ready         []keyspace.Key // keys that the saga's steps made ready
	recheck       []keyspace.Key // keys whose waiters must be checked on commit and on abort
	deferredReady []keyspace.Key // ready keys whose waiters are served after this saga ends; see precedingSaga
	events        Events
	held          *heldValue     // see Engine.heldSlot
	waiters       []addedWaiter  // removed again if the saga aborts
	expired       []keyspace.Key // keys that expired during the saga
}

// addedWaiter is a blocked client that a saga has added to the wait queue of a key.
type addedWaiter struct {
	key    keyspace.Key
	waiter *Waiter
}

// SetCoordinators sets the shard's number and the receiver of its saga responses. It must be called once, before the
// first task.
func (e *Engine) SetCoordinators(shard int, c Coordinators) {
	e.branches.shard, e.branches.coordinators = shard, c
}

// SagaCount returns the number of sagas that are active on the shard.
func (e *Engine) SagaCount() int { return e.branches.live.Len() }

// HasUnloggedSagas reports whether any active saga began on the shard before EnableLog.
func (e *Engine) HasUnloggedSagas() bool {
	for _, b := range e.branches.live.All() {
		if b.unlogged {
			return true
		}
	}
	return false
}

// HandleTask executes a saga task.
func (e *Engine) HandleTask(t *Task) {
	e.clock.advance(e.KS, t.Now)
	switch {
	case t.Kind == TaskMessage:
		e.handleMessageTask(t)
	case t.Kind >= TaskBegin:
		e.handleHomeTask(t)
	default:
		e.handleBranchTask(t)
	}
	e.runUnblocked()
}

func (e *Engine) handleBranchTask(t *Task) {
	b := e.branches.live.Get(t.Saga)
	if reads := t.Kind == TaskRun && t.ReadOnly; !reads && (b == nil || !b.readOnly) {
		e.keyCounts.markDirty() // must happen before any effect of the task becomes visible
	}
	result := Ran
	switch {
	case t.Kind == TaskRun:
		e.startTask(b, t)
		return
	case b == nil:
	case b.nextAttempt != nil && b.nextAttempt.Attempt == t.Attempt:
		b.nextAttempt = nil
	case b.attempt != t.Attempt:
	case t.Kind == TaskWithdraw:
		e.withdrawOffer(b)
	case !b.prepared:
		e.clock.follow(e.KS, t.Time, t.Now) // The keys' stamps must not precede the call's time.
		b.version = t.Version
		e.endBranch(b, t.Kind)
	case t.Txn == b.txn && !e.abortPrepared(b): // Only an abort names the transaction.
		result = InDoubt
	}
	t.finish(result)
}

// startTask starts a TaskRun. If the branch belongs to an earlier attempt, that attempt is rolled back first, or is
// waited for if it is prepared. The task finishes with Rejected if the shard does not serve its epoch or its keys, if
// a later attempt has started, or if the shard has lost the attempt's earlier tasks.
func (e *Engine) startTask(b *branch, t *Task) {
	switch {
	case !e.assignment.serves(t.Epoch), !e.servesKeysOf(t), b != nil && b.attempt > t.Attempt:
		t.finish(Rejected)
		return
	case b != nil && b.prepared:
		e.waitForPrepared(b, t)
		return
	case b != nil && b.attempt == 0:
		b.attempt, b.offer = t.Attempt, nil
	case b != nil && b.attempt < t.Attempt:
		e.endBranch(b, TaskRetry)
		b = nil
	}
	if b == nil {
		if !t.First {
			t.finish(Rejected)
			return
		}
		b = e.branches.add(t.Saga, t.Attempt, t.ReadOnly)
	}
	b.unlogged = b.unlogged || e.outbox.log == nil
	if b.readOnly && !t.ReadOnly {
		b.readOnly = false
		e.branches.writers++
	}
	e.adoptCallTime(b, t)
	e.lockAndRun(b, t)
}

// waitForPrepared makes a task wait until the saga's prepared branch has ended. The task must not take over that
// branch's locks, because the earlier attempt may have committed: a blocked call keeps its saga ID when it is resumed.
func (e *Engine) waitForPrepared(b *branch, t *Task) {
	switch {
	case b.attempt == t.Attempt, b.nextAttempt != nil && b.nextAttempt.Attempt > t.Attempt:
		t.finish(Rejected)
	case b.inDoubt:
		t.finish(InDoubt)
	default:
		b.nextAttempt = t.retain()
	}
}

// lockAndRun requests a task's locks and runs the task once it holds them. The task does not wait for a saga that is in
// doubt, and finishes with InDoubt instead. A lock on all keys subsumes every other lock.
func (e *Engine) lockAndRun(b *branch, t *Task) {
	owner := uint64(b.saga)
	if t.locksAllKeys() {
		e.branches.locks.Acquire(locks.Key{All: true}, owner)
	} else {
		e.branches.lockKeys(e.KS, owner, t)
	}
	for _, l := range t.Locks {
		if l.Serve {
			var k keyspace.Key
			e.KS.Key(&k, int(l.DB), []byte(l.Name))
			b.recheck = append(b.recheck, k)
		}
	}
	switch waits := e.branches.locks.WaitingFor(owner); {
	case slices.ContainsFunc(waits, e.branches.lockedInDoubt):
		t.finish(InDoubt)
	case waits != nil:
		e.parkTask(b, t)
	default:
		e.runTask(b, t)
	}
}

// runUnblocked resumes the commands and sagas whose locks have become available. If one of them panics, the rest are
// still resumed.
func (e *Engine) runUnblocked() {
	if !e.branches.locks.MayHaveRunnable() {
		return
	}
	done := false
	defer func() {
		if !done {
			e.runUnblocked()
		}
	}()
	var slice timeslice.Slice
	for {
		w, ok := e.branches.locks.Next()
		if !ok {
			break
		}
		spent := e.yielded.spent(&slice)
		if !e.runWaiter(w) || spent && !e.assignment.closed {
			e.yielded.schedule()
			break
		}
	}
	done = true
}

// runWaiter resumes a waiter whose turn has come. It returns false if the waiter is a command that is too slow for this
// goroutine. That command stays at the head of its queue.
func (e *Engine) runWaiter(w locks.Waiter) bool {
	if w.Run == nil {
		if w.Owner != sealOwner {
			e.resumeTask(SagaID(w.Owner))
		}
		return true
	}
	e.abandoned = false
	w.Run()
	if e.abandoned {
		e.branches.locks.Requeue(w)
		return false
	}
	if len(e.blocked.ready) > 0 {
		e.ServeReady()
	}
	return true
}

// resumeTask runs the saga's waiting task once the task has all of its locks, unless a change of the key patterns has
// invalidated its keys.
func (e *Engine) resumeTask(saga SagaID) {
	b := e.branches.live.Get(saga)
	if b == nil || b.waitingTask == nil || e.branches.locks.WaitingFor(uint64(saga)) != nil {
		return
	}
	if t := b.waitingTask; e.servesKeysOf(t) {
		e.runTask(b, t)
	} else {
		b.waitingTask = nil
		t.finish(Rejected)
	}
}

// resendNotifications again wounds the sagas that delay a seal, and repeats the notifications of overdue sagas.
func (e *Engine) resendNotifications(now int64) {
	if e.assignment.sealing {
		e.branches.woundForSeal()
	}
	if e.SagaCount() > 0 {
		e.runUnblocked() // in case a bug cut the previous call short
		e.branches.resendOverdue(now)
	}
}

// parkTask stores a task that is waiting for locks.
func (e *Engine) parkTask(b *branch, t *Task) {
	b.waitingTask = t.retain()
	e.branches.reportBlocked(b, e.clock.resendTime(e.KS))
}

// expireSharedKeys removes the expired keys of a read-only task before its steps run, and logs the removals as a
// separate record. If the removals were part of the saga, they would be logged only when the saga ends. Another saga
// with a shared lock on the same key could then report the key as missing before the removal is replicated, and the key
// would reappear after a failover.
func (e *Engine) expireSharedKeys(t *Task) {
	before := e.KS.ExpiredTotal()
	for i := range t.Steps {
		s := &t.Steps[i]
		if !e.KS.MayExpire(s.DB) {
			continue
		}
		s.eachName(func(name []byte) {
			var k keyspace.Key
			e.KS.Key(&k, s.DB, name)
			if e.KS.IsExpired(&k) {
				e.KS.Peek(new(k)) // pass a copy, so that k does not escape to the heap
			}
		})
	}
	if e.KS.ExpiredTotal() != before {
		e.notifyShadowAndScans()
		e.outbox.appendLog()
	}
}

// runTask runs the steps of a task that holds all its locks, and then votes if the task asks for that. The task fails
// if a step panics or its reply does not satisfy SagaStep.Expect, and it finishes with TooLarge if it exceeds its
// limits. A panic propagates to the shard's supervisor.
func (e *Engine) runTask(b *branch, t *Task) {
	e.freezeTime(b)
	defer e.KS.Thaw()
	if e.branches.upgradeExpiredLocks(e.KS, b, t) {
		e.LockUpgradeWaits++
		b.time.locks = 0 // The branch has given up a lock, so it reports all of them again.
		e.parkTask(b, t)
		return
	}
	e.beginTiming(b)
	if b.readOnly && !t.locksAllKeys() {
		e.expireSharedKeys(t)
	}
	result, ready, firstByte, firstEnd := Failed, len(e.blocked.ready), len(t.Out), len(t.Ends)
	e.outbox.beginSaga(b)
	e.branches.running, b.waitingTask = b, nil
	defer func() {
		e.branches.running = nil
		t.Timing.Merge(e.endTiming(b))
		t.Version = e.Version()
		e.KS.Thaw()
		b.ready = append(b.ready, e.blocked.ready[ready:]...)
		e.blocked.ready = e.blocked.ready[:ready]
		if b.stages && result == Ran {
			e.stage(b)
		}
		if result = e.endSteps(b, t, result); result == Waiting {
			e.yieldTask(b, t, firstByte, firstEnd)
		} else {
			t.finish(result)
		}
	}()
	if e.outbox.feed != nil {
		e.outbox.feed.BeginSagaTask()
		defer e.outbox.feed.EndSagaTask(b.feedID(), b.readOnly)
	}
	result = e.runSteps(b, t)
}

// runSteps runs a task's steps. If the task has to yield, the result is Waiting, and t.Steps holds the remaining ones.
func (e *Engine) runSteps(b *branch, t *Task) TaskResult {
	w := &e.branches.writer
	*w = reply.Writer{Proto: t.Proto, Buf: t.Out, Errs: t.Errs, Budget: t.Budget}
	if t.DiscardReplies {
		w.Buf = e.branches.discarded[:0]
	} else if !w.Limited() {
		e.limitReply(w, t.Limits)
	}
	result := Ran
	for i := 0; i < len(t.Steps) && result == Ran; i++ {
		if i%keyspace.MaxPrefetch == 0 && len(t.Steps) > SmallTaskSteps {
			e.branches.prefetch(e.KS, t.Steps[i:])
		}
		if t.DiscardReplies { // discarded replies do not count toward a combined limit
			w.Buf = w.Buf[:0]
			e.limitReply(w, t.Limits)
		}
		if result = e.tryStep(b, &t.Steps[i], w, t); result == Waiting {
			t.Steps = t.Steps[i:]
		}
	}
	switch {
	case result == TooLarge:
		w.MarkExceeded() // so that the round's remaining tasks stop at their first step
		t.Budget = w.Budget
	case result == Failed:
	case !t.DiscardReplies:
		t.Out, t.Errs, t.Budget = w.Buf, w.Errs, w.Budget
	case cap(w.Buf) <= maxDiscardBuffer:
		e.branches.discarded = w.Buf
	}
	w.Buf, t.Wrote = nil, !b.journal.Empty() || len(b.waiters) > 0
	return result
}

// tryStep runs a step and checks its limits. The result is Waiting if the step has had no effect and must run later.
func (e *Engine) tryStep(b *branch, s *SagaStep, w *reply.Writer, t *Task) TaskResult {
	// A synchronous task shares its time slice, so it may not be the one that is slow.
	switch spent := e.yielded.spent(&t.TimeSlice); {
	case w.Exceeded(), spent && t.async && t.Limits == Batched:
		return TooLarge
	case spent:
		return Waiting
	}
	if e.memory.limited {
		e.memory.node.ShareWithReply(w)
	}
	from, before := len(w.Buf), e.markMemory(b)
	e.abandoned = false
	changes, expired := e.Changes, e.KS.ExpiredTotal()
	e.runSagaStep(b, s, w, t)
	switch out := w.Buf[from:]; {
	case e.abandoned && !t.Limits.refusesSlowSteps():
		if invariants.Enabled && e.Changes != changes && e.KS.ExpiredTotal() == expired { // budgets.md, invariant 1
			panic("engine: " + s.Cmd.Name + " was abandoned after a change")
		}
		w.Buf = w.Buf[:from]
		return Waiting
	case e.abandoned, w.Exceeded(), t.async && !e.admitLateReply(t, len(out)):
		return TooLarge
	case reply.LimitError(out) != "":
		t.LimitError = reply.LimitError(out)
		return TooLarge
	case e.memory.limited && !e.chargeStep(b, s, before, from) && t.Limits != Unlimited:
		t.LimitError = reply.ErrCallMemory
		return TooLarge
	case !s.Expect.MetBy(out):
		return Failed
	case !t.DiscardReplies:
		t.Ends = append(t.Ends, len(w.Buf))
	}
	return Ran
}

// SmallTaskSteps is the maximum number of steps in a small task. A small task does not prefetch its own keys; its
// dispatcher prefetches them for several shards at once.
const SmallTaskSteps = 6

// maxDiscardBuffer limits the size of the buffer that is kept for discarded replies.
const maxDiscardBuffer = 16 << 10

func (e *Engine) runSagaStep(b *branch, s *SagaStep, w *reply.Writer, t *Task) {
	r := &e.branches.request
	*r = Request{Cmd: s.Cmd, DB: s.DB, Key: s.Key, Args: s.Args, Out: w, Now: t.Now, Client: s.Client, Seed: s.Seed}
	switch {
	case s.Each != nil:
	case t.Limits.refusesSlowSteps():
		r.MaxElements, r.Limits = InlineElements, t.Limits
	default:
		r.MaxElements = e.yielded.maxElements()
	}
	e.noteExpiries(s)
	if e.outbox.feed != nil && s.IsSequenced() {
		e.outbox.feed.SetSequence(s.Sequence)
	}
	if s.Each != nil {
		e.StepEach(r, s.Each, &b.journal)
		return
	}
	if s.Key > 0 {
		r.Slot = e.KS.SlotOf(s.Args[s.Key])
	}
	if s.Wait == nil {
		e.Step(r, &b.journal)
		if s.Cmd.Flags&command.ReadOnly == 0 {
			e.noteExpiries(s)
		}
		return
	}
	var k keyspace.Key
	e.KS.KeyInSlot(&k, s.DB, r.Slot, slices.Clone(s.Args[s.Key]))
	if s.Wait.Remote && s.Wait.Probe != nil {
		args := make([][]byte, len(s.Args))
		for i := range args {
			args[i] = slices.Clone(s.Args[i])
		}
		s.Wait.Args = func([]byte) [][]byte { return args }
	}
	e.WaitStep(&k, s.Wait, s.Position, w)
	b.waiters = append(b.waiters, addedWaiter{k, s.Wait})
}

// endBranch commits or rolls back a branch and releases its locks. Blocked clients are served before lock waiters, just
// as they would be after a single command. If the saga will retry, the waiters on the keys in b.recheck are not served,
// because the retry may conflict with the first of them.
func (e *Engine) endBranch(b *branch, kind TaskKind) {
	e.branches.remove(b)
	if kind == TaskCommit {
		e.KS.Commit(&b.journal)
		if !b.txn.IsZero() && !b.prepared {
			e.commitRoles().participant.AddDone(b.txn)
		}
		e.outbox.commitBranch(b)
		e.indexBranch(b, true)
		e.blocked.ready = append(e.blocked.ready, b.ready...)
	} else {
		e.outbox.rollbackBranch(e.KS, b)
		e.indexBranch(b, false)
		for i := range b.waiters {
			e.RemoveWaiter(&b.waiters[i].key, b.waiters[i].waiter)
		}
		for i := range b.expired { // other sagas that share the key may have seen it expire
			e.KS.Peek(&b.expired[i])
		}
		e.notifyShadowAndScans()
	}
	e.unstage(b)
	// If its commit message is lost, a saga can end here with TaskAbort although its client has received a reply.
	if kind != TaskRetry && !b.readOnly {
		e.stampLockedKeys(b.saga)
	}
	e.releaseLocks(b.saga)
	if kind != TaskRetry {
		e.blocked.ready = append(e.blocked.ready, b.recheck...)
	}
	e.blocked.ready = append(e.blocked.ready, b.deferredReady...)
	next := b.nextAttempt
	e.branches.recycle(b)
	if len(e.blocked.ready) > 0 {
		e.ServeReady()
	}
	if next != nil {
		e.handleBranchTask(next)
	}
}
