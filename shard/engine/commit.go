package engine

import (
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/storage/changelog"
	"github.com/troupedb/troupe/shard/txn"
)

// This file connects the state machines of package txn to the shard's locks, keys and log.

// commitRoles holds the shard's roles in two-phase commit for its current epoch.
type commitRoles struct {
	home        *txn.Home
	participant *txn.Participant
	lastTick    int64 // the node's time at the last tick, in units of txn.TickMillis

	// The remaining fields are memory that is reused.
	actions txn.Actions
	locks   []txn.Lock
}

// commitRoles returns the shard's roles, or nil if the shard is closed. The tables of a closed shard may be stale, so
// it must not take part in the protocol.
func (e *Engine) commitRoles() *commitRoles {
	if e.assignment.closed || e.branches.coordinators == nil {
		return nil
	}
	if e.branches.roles == nil {
		self := txn.ShardEpoch{Shard: e.branches.shard, Epoch: e.assignment.epoch}
		e.branches.roles = &commitRoles{
			home:        txn.NewHome(self, e.KS.Txns, e.branches.coordinators, e.Version().Era),
			participant: txn.NewParticipant(self, e.KS.Txns, e.branches.coordinators),
		}
	}
	return e.branches.roles
}

// handleHomeTask executes a coordinator's request to the home of its transaction. The result is Ran if the request
// succeeded, and Rejected otherwise.
func (e *Engine) handleHomeTask(t *Task) {
	roles, ok := e.commitRoles(), false
	switch {
	case roles == nil:
	case t.Kind == TaskBegin && (!e.assignment.sealing || e.branches.live.Get(t.Saga) != nil && !e.sealHeld()):
		// A seal waits for the sagas that hold locks on the shard, so it must let them finish.
		t.Txn, ok = roles.home.Begin(uint64(t.Saga), t.Timeouts)
	case t.Kind == TaskKeepPending:
		roles.home.KeepAlive(t.Txn)
	case t.Kind == TaskCancel:
		roles.home.Cancel(t.Txn)
	case t.Kind == TaskDecide && !e.sealHeld():
		ok = roles.home.Decide(t.Txn, t.Version, t.Participants, &roles.actions)
		if ok && e.outbox.log != nil {
			e.outbox.log.LogDecision(changelog.Saga{ID: uint64(t.Saga), Attempt: t.Attempt}, roles.actions.Log)
		}
		roles.actions.Reset()
	}
	if ok {
		t.finish(Ran)
	} else {
		t.finish(Rejected)
	}
}

// handleMessageTask delivers a message of the commit protocol. If the task runs synchronously and the shard
// acknowledges a Commit, the result is Ran and the caller must send the Ack.
func (e *Engine) handleMessageTask(t *Task) {
	roles := e.commitRoles()
	switch {
	case roles == nil:
		return
	case e.sealHeld(): // The tables of a sealed shard must not change. The sender of any other message tries again.
		if t.Message.Kind == txn.Ask {
			roles.home.AnswerAsk(t.Message, &roles.actions)
		}
	case t.Message.Kind.ToHome():
		roles.home.Step(t.Message, &roles.actions)
	case t.Message.Kind != txn.Commit || t.async:
		roles.participant.Step(t.Message, t.Epoch, &roles.actions)
	case roles.participant.HandleCommit(t.Message, t.Epoch, &roles.actions):
		t.Result = Ran
	}
	e.perform(roles)
}

// tickCommitRoles passes a tick to the state machines if one is due. now is in Unix milliseconds.
func (e *Engine) tickCommitRoles(now int64) {
	roles := e.commitRoles()
	if roles == nil || roles.lastTick == now/txn.TickMillis {
		return
	}
	previous, sealed := roles.lastTick, e.sealHeld()
	roles.lastTick = now / txn.TickMillis
	roles.home.Tick(sealed, &roles.actions)
	if !sealed {
		roles.participant.Tick(&roles.actions)
		e.KS.Txns.DropStaged(e.branches.isRunning, &roles.actions)
		if previous/txn.TrimTicks != roles.lastTick/txn.TrimTicks { // All shards of the node trim on the same tick.
			roles.participant.Trim(&roles.actions)
		}
	}
	e.perform(roles)
}

// perform carries out the actions of the state machines.
func (e *Engine) perform(roles *commitRoles) {
	// Ending a branch resumes other sagas, which may prepare and so produce actions of their own.
	actions := roles.actions
	roles.actions = txn.Actions{}
	position := uint64(0)
	if len(actions.Log) > 0 && e.outbox.log != nil {
		position = e.outbox.log.LogTableChanges(actions.Log)
	}
	for _, update := range actions.Updates {
		b := e.branches.live.Get(SagaID(update.Saga))
		if b == nil || !b.prepared {
			panic(fmt.Sprintf("engine: I8: saga %d is in the prepared table but has no prepared branch", update.Saga))
		}
		switch update.State {
		case txn.Committed:
			e.keyCounts.markDirty()
			b.version = update.Version
			e.commitPrepared(b, position)
		case txn.Aborted:
			e.keyCounts.markDirty()
			e.endBranch(b, TaskAbort)
		case txn.InDoubt, txn.Waiting:
			e.setInDoubt(b, update.State == txn.InDoubt)
		}
	}
	for i := range actions.Send {
		e.branches.coordinators.SendMessage(&actions.Send[i])
	}
	actions.Reset()
	roles.actions = actions
}

// endSteps undoes outbox.beginSaga after a task's steps, and returns the task's result. If the steps have run and the
// task asks for a vote, the branch becomes part of the transaction t.Txn, or the result is Rejected.
func (e *Engine) endSteps(b *branch, t *Task, result TaskResult) TaskResult {
	e.KS.Writer = 0
	switch {
	case result != Ran || t.Txn.IsZero():
		e.outbox.endSaga(b)
	case !e.commitRoles().participant.Accepts(t.Txn):
		e.outbox.endSaga(b)
		return Rejected
	case t.SharesLog:
		e.outbox.endSaga(b)
		b.txn = t.Txn
		if e.outbox.log != nil {
			var buf [32]byte
			e.outbox.log.AddTableChanges(&b.logged, b.logID(), txn.AppendDone(buf[:0], t.Txn))
		}
	case e.outbox.log == nil:
		e.prepare(b, t, nil)
	default:
		e.outbox.log.EndSagaAndPrepare(&b.logged, func(changes []byte) []byte { return e.prepare(b, t, changes) })
	}
	return result
}

// maxReusedLocks limits the capacity of commitRoles.locks.
const maxReusedLocks = 256

// prepare adds a branch to the prepared table, and returns the change that must be logged.
func (e *Engine) prepare(b *branch, t *Task, changes []byte) (tableOps []byte) {
	roles := e.commitRoles()
	entry := txn.Prepared{
		ID: t.Txn, Saga: uint64(b.saga), Attempt: b.attempt, Participants: t.Voters, Shared: b.readOnly,
		Changes: changes, Locks: roles.locks[:0],
	}
	entry.AllKeys = e.branches.locks.Held(uint64(b.saga), func(db uint8, name []byte) {
		entry.Locks = append(entry.Locks, txn.Lock{DB: db, Name: name})
	})
	if cap(entry.Locks) <= maxReusedLocks {
		roles.locks = entry.Locks
	}
	b.txn, b.prepared = t.Txn, true
	tableOps = roles.participant.Prepare(&entry)
	clear(entry.Locks) // The names can be huge.
	return tableOps
}

// abortPrepared rolls back a prepared branch at its coordinator's request. It returns false if the outcome is no longer
// up to the coordinator (see txn.Participant.Abort), or if the shard is sealed.
func (e *Engine) abortPrepared(b *branch) (aborted bool) {
	if e.sealHeld() {
		return false
	}
	roles := e.commitRoles()
	aborted = roles.participant.Abort(b.txn, &roles.actions)
	e.perform(roles)
	return aborted
}

// setInDoubt records whether the home of a prepared branch has stopped responding. The keys then stay locked until the
// home returns, which may take a long time, so nothing is allowed to wait for them: commands are rejected, and the
// tasks of other sagas finish with InDoubt.
func (e *Engine) setInDoubt(b *branch, inDoubt bool) {
	b.inDoubt = inDoubt
	if e.KS.Indexed {
		e.KS.IndexSource.SetInDoubt(uint64(b.saga), inDoubt)
	}
	if !inDoubt {
		e.branches.inDoubt--
		return
	}
	e.branches.inDoubt++
	if !b.suspended && !b.unlogged {
		e.suspend(b)
	}
	e.RejectWaiters() // also rejects commands waiting for other sagas; those are retried
	if t := b.nextAttempt; t != nil {
		b.nextAttempt = nil
		t.finish(InDoubt)
	}
	e.branches.finishTasksInDoubt()
}

// HasInDoubt reports whether any transaction on the shard is in doubt.
func (e *Engine) HasInDoubt() bool { return e.branches.inDoubt > 0 }

// RestorePrepared recreates the locks and changes of the transactions in the prepared table, after Adopt or
// EndImport and before Open. After an error the shard must not be opened.
func (e *Engine) RestorePrepared() error {
	prepared, err := e.KS.Txns.Prepared()
	for i := 0; i < len(prepared) && err == nil; i++ {
		err = e.restoreBranch(&prepared[i])
	}
	return err
}

func (e *Engine) restoreBranch(p *txn.Prepared) error {
	e.keyCounts.markDirty()
	b := e.branches.add(SagaID(p.Saga), p.Attempt, p.Shared)
	b.txn, b.prepared = p.ID, true
	acquire, granted := e.branches.locks.Acquire, !p.AllKeys || e.branches.locks.Acquire(locks.Key{All: true}, p.Saga)
	if p.Shared {
		acquire = e.branches.locks.AcquireShared
	}
	for _, l := range p.Locks {
		granted = granted && acquire(locks.KeyOf(int(l.DB), l.Name), p.Saga)
	}
	if !granted {
		return fmt.Errorf("engine: prepared transaction %v needs a lock that another one holds", p.ID)
	}
	return e.applyPrepared(b, p.Changes)
}

// applyPrepared applies a prepared branch's changes to the keyspace, under its journal.
func (e *Engine) applyPrepared(b *branch, changes []byte) (err error) {
	e.changeUnlogged(b, func() {
		e.KS.SetJournal(&b.journal)
		in := keyspace.NewImport(e.KS, e.branches.makers)
		err = in.Apply(changes)
		in.Finish()
		e.KS.SetJournal(nil)
	})
	return err
}

// changeUnlogged calls change, which makes or undoes the changes of a prepared branch. They are not logged, because the
// prepared table already has them.
func (e *Engine) changeUnlogged(b *branch, change func()) {
	e.outbox.beginSaga(b)
	change()
	e.outbox.endSaga(b)
	if e.outbox.log != nil {
		e.outbox.log.TakeChanges(nil, &b.logged)
	}
	e.notifyShadowAndScans()
}

// suspend takes the changes of a prepared branch out of the keyspace, and keeps its locks. The shard's data is then the
// same as a replica's, so snapshots and seals need not wait for the branch to end. The branch must have been logged,
// because its prepared entry has no changes otherwise.
func (e *Engine) suspend(b *branch) {
	b.suspended = true
	if b.journal.Empty() {
		return
	}
	b.changes = e.KS.Txns.Changes(b.txn)
	e.changeUnlogged(b, func() { e.KS.Suspend(&b.journal) })
	e.copyLockedKeys(b.saga)
	// A commit will apply only the changes to the data, as it does after a failover. Feeds, watches and client tracking
	// would not see them, so they are reset.
	e.breakFeed()
	e.watches.clear()
	e.tracking.invalidateAll()
}

// commitPrepared ends a prepared branch whose commit has been logged at the given position.
func (e *Engine) commitPrepared(b *branch, position uint64) {
	b.appliedAt = position
	if len(b.changes) > 0 {
		if err := e.applyPrepared(b, b.changes); err != nil {
			panic(fmt.Sprintf("engine: cannot apply the changes of transaction %v again: %v", b.txn, err))
		}
	}
	e.endBranch(b, TaskCommit)
}

// assertPreparedLocks panics unless the shard holds the locks of its prepared transactions (transactions.md,
// invariant I8).
func (e *Engine) assertPreparedLocks() {
	if !invariants.Enabled || e.assignment.closed {
		return
	}
	prepared, err := e.KS.Txns.Prepared()
	if err != nil {
		panic(err)
	}
	for _, p := range prepared {
		held := 0
		allKeys := e.branches.locks.Held(p.Saga, func(uint8, []byte) { held++ })
		if p.AllKeys != allKeys || !allKeys && held != len(p.Locks) {
			panic(fmt.Sprintf("engine: I8: prepared transaction %v does not hold its locks", p.ID))
		}
	}
}
