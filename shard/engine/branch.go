package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/keyspace"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// branches are the sagas that have a part on this shard.
type branches struct {
	coordinators Coordinators
	shard        int
	live         locks.SagaMap[SagaID, branch]
	writers      int          // of them, those that do not only read
	running      *branch      // whose steps run just now
	request      Request      // scratch, as is
	writer       reply.Writer // this
	discarded    []byte       // replies that nobody wants
	spare        *branch      // a chain
	spares       int
	inDoubt      int   // branches in doubt
	lastTick     int64 // when Tick was called last, by this node's clock
	*scratch
}

// scratch is memory that few tasks need.
type scratch struct {
	each       [][]byte                     // for StepEach
	slots      [keyspace.MaxPrefetch]uint16 // of the names of a StepEach that come next
	holders    []uint64
	prefetcher keyspace.Prefetcher
}

// branch is what a saga has on this shard: the keys that it has locked here and what it has
// changed, until it commits or aborts.
type branch struct {
	saga          SagaID
	attempt       uint64                 // 0: it was made by a lock handed over, and has no task yet
	inheritedFrom topology.IncarnationID // see changelog.Saga
	waitingTask   *Task                  // that waits for locks, nil: none does
	startTime     int64                  // when its first task ran: no key ends for it later
	offer         *SagaResponse          // of a lock handed to a waiter of another node, until it has a task
	inDoubt       bool                   // see beginDoubt
	readOnly      bool                   // all of its tasks only read
	lastNotified  int64                  // when the coordinator was last told that it waits, or of the offer
	next          *branch                // among the spare ones
	logged        changelog.Branch
	journal       keyspace.Journal

	ready         []keyspace.Key // keys its steps made ready
	recheck       []keyspace.Key // keys that are to be looked at however it ends
	deferredReady []keyspace.Key // ready keys whose waiters wait until it ends, see ahead
	events        []pendingEvent
	expired       []keyspace.Key // keys whose time had come

}

// note is a keyspace event that is held back until the saga commits.
type pendingEvent struct {
	db    int
	class Class
	event string
	key   []byte
}

// Join gives the shard its number and the way to coordinators, once, before
// sagas come.
func (e *Engine) SetCoordinators(shard int, c Coordinators) {
	e.branches.shard, e.branches.coordinators = shard, c
}

// Sagas returns how many sagas have a part here.
func (e *Engine) SagaCount() int { return e.branches.live.Len() }

// Do carries out a task of a saga.
func (e *Engine) HandleTask(t *Task) {
	b := e.branches.live.Get(t.Saga)
	if reads := t.Kind == TaskRun && t.ReadOnly; !reads && (b == nil || !b.readOnly) {
		e.markCountsDirty() // before anybody hears of it
	}
	e.advance(t.Now)
	switch {
	case t.Kind == TaskRun:
		e.startTask(b, t)
	case b == nil || b.attempt != t.Attempt:
	case t.Kind == TaskWithdraw:
		e.withdrawOffer(b)
	case t.Kind == TaskInDoubt:
		e.markInDoubt(b)
	default:
		e.endBranch(b, t.Kind)
	}
	e.runUnblocked()
}

// begin begins a task that runs steps. An attempt that is over gives way to the next.
func (e *Engine) startTask(b *branch, t *Task) {
	switch {
	case !e.serves(t.Epoch), b != nil && b.attempt > t.Attempt:
		t.finish(WrongNode)
		return
	case b != nil && b.attempt == 0:
		b.attempt, b.offer = t.Attempt, nil
	case b != nil && b.attempt < t.Attempt:
		e.endBranch(b, TaskRetry)
		b = nil
	}
	if b == nil {
		if !t.First {
			t.finish(WrongNode)
			return
		}
		b = e.newBranch(t.Saga, t.Attempt, t.ReadOnly)
	}
	if b.readOnly && !t.ReadOnly {
		b.readOnly = false
		e.branches.writers++
	}
	e.lockAndRun(b, t)
}

// enter makes a branch.
func (e *Engine) newBranch(saga SagaID, attempt uint64, readOnly bool) *branch {
	b := e.branches.spare
	if b != nil {
		e.branches.spare, b.next = b.next, nil
		e.branches.spares--
	} else {
		b = &branch{}
	}
	b.saga, b.attempt, b.readOnly = saga, attempt, readOnly
	e.branches.live.Put(saga, b)
	if !readOnly {
		e.branches.writers++
	}
	return b
}

// leave removes a branch that ends.
func (s *branches) remove(b *branch) {
	s.live.Delete(b.saga)
	if !b.readOnly {
		s.writers--
	}
	if b.inDoubt {
		s.inDoubt--
	}
}

// maxSpare bounds how many branches are kept to be used again.
const maxSpare = 256

// lock asks for the locks of a task and runs it once they are there. A lock
// on all keys contains every other.
func (e *Engine) lockAndRun(b *branch, t *Task) {
	owner, acquire := uint64(b.saga), e.locks.Acquire
	if t.ReadOnly {
		acquire = e.locks.AcquireShared
	}
	if t.locksAllKeys() {
		e.locks.Acquire(locks.Key{All: true}, owner)
	} else {
		for i := range t.Locks {
			acquire(t.Locks[i].Key, owner)
		}
		t.eachKey(func(_ *SagaStep, key locks.Key) { acquire(key, owner) })
	}
	for _, l := range t.Locks {
		if l.Serve {
			var k keyspace.Key
			e.KS.Key(&k, int(l.DB), []byte(l.Name))
			b.recheck = append(b.recheck, k)
		}
	}
	switch waits := e.locks.WaitingFor(owner); {
	case slices.ContainsFunc(waits, e.branches.lockedInDoubt(&e.locks)):
		t.finish(InDoubt)
	case waits != nil:
		e.parkTask(b, t)
	default:
		e.runTask(b, t)
	}
}

// hold keeps a task whose locks are not all there.
func (e *Engine) parkTask(b *branch, t *Task) {
	if !t.async {
		t.Result = Waiting
		t = t.CloneForSend()
	}
	b.waitingTask = t
	e.reportBlocked(b)
}

// expires tells whether b, which shares its keys, must have some of them alone, and
// waits for that: a key whose time has come ends with the first who sees it, but others
// have read it, and have not ended.
func (e *Engine) upgradeExpiredLocks(b *branch, t *Task) (waits bool) {
	if !t.ReadOnly || !e.locks.HasSharedKeys() {
		return false
	}
	t.eachKey(func(s *SagaStep, key locks.Key) {
		if e.KS.Volatile(s.DB) == 0 {
			return
		}
		var k keyspace.Key
		e.KS.Key(&k, s.DB, []byte(key.Name))
		if e.KS.IsExpired(&k) && !e.locks.Upgrade(key, uint64(b.saga)) {
			waits = true
		}
	})
	return waits
}

// expireShared removes the expired keys of a task that only reads, before its steps and as a record of its own. As a change of the
// saga it would be in the log only when that ends: others who share the key could say that it is gone, and a copy that takes
// over have it still.
func (e *Engine) expireSharedKeys(t *Task) {
	before := e.KS.ExpiredTotal()
	expire := func(db int, name []byte) {
		var k keyspace.Key
		if e.KS.Key(&k, db, name); e.KS.IsExpired(&k) {
			e.KS.Peek(new(k)) // so that k itself is not on the heap
		}
	}
	for i := range t.Steps {
		s := &t.Steps[i]
		if e.KS.Volatile(s.DB) == 0 {
			continue
		}
		if s.Each == nil {
			expire(s.DB, s.Args[s.Key])
		}
		for name, rest := []byte(nil), s.Each; len(rest) > 0; {
			name, rest = rest.Next()
			expire(s.DB, name)
		}
	}
	if e.KS.ExpiredTotal() != before {
		e.notifyRecorders()
		e.appendLog()
	}
}

// runTask runs the steps of a task whose locks are all there. If one panics the task
// fails, and the panic goes on to the shard's supervisor. It also fails if a step does not meet its expectation.
func (e *Engine) runTask(b *branch, t *Task) {
	if b.startTime == 0 {
		b.startTime = e.KS.Now()
	} else {
		defer e.KS.FreezeExpiry(b.startTime)()
	}
	if e.upgradeExpiredLocks(b, t) {
		e.LockUpgradeWaits++
		e.parkTask(b, t)
		return
	}
	if b.readOnly && !t.locksAllKeys() {
		e.expireSharedKeys(t)
	}
	result, ready := Failed, len(e.ready)
	e.branches.running, b.waitingTask = b, nil
	defer func() {
		e.branches.running = nil
		b.ready = append(b.ready, e.ready[ready:]...)
		e.ready = e.ready[:ready]
		t.finish(result)
	}()
	e.beginSaga()
	defer e.endSaga(b) // first, as the saga may be prepared with this task, and its changes be in the log then
	if e.feed != nil {
		e.feed.BeginSagaTask()
		defer e.feed.EndSagaTask(b.feedID(), b.readOnly)
	}
	w := &e.branches.writer
	*w = reply.Writer{Proto: t.Proto, Buf: t.Out, Budget: t.Budget}
	if t.DiscardReplies {
		w.Buf = e.branches.discarded[:0]
	} else if !w.Limited() {
		w.Limit(e.cfg.ReplyLimit(t.Limits))
	}
	for i := range t.Steps {
		if i%keyspace.MaxPrefetch == 0 && len(t.Steps) > SmallTaskSteps {
			e.prefetch(t.Steps[i:])
		}
		if t.DiscardReplies { // nobody reads the replies, so they need not add up
			w.Buf = w.Buf[:0]
			w.Limit(e.cfg.ReplyLimit(t.Limits))
		}
		step, from := &t.Steps[i], len(w.Buf)
		e.ctx.abandoned = false
		if e.runSagaStep(b, step, w, t); e.ctx.abandoned || w.Exceeded() {
			w.Exceed() // so that the round's remaining tasks stop at their first step
			w.Buf, t.Budget, result = nil, w.Budget, TooLarge
			return
		}
		if !step.Expect.MetBy(w.Buf[from:]) {
			w.Buf = nil
			return
		}
		if !t.DiscardReplies {
			t.Ends = append(t.Ends, len(w.Buf))
		}
	}
	if !t.DiscardReplies {
		t.Out, t.Errs, t.Budget = w.Buf, w.Errs, w.Budget
	} else if cap(w.Buf) <= maxDiscardBuffer {
		e.branches.discarded = w.Buf
	}
	w.Buf, t.Wrote, result = nil, !b.journal.Empty(), Ran
}

// FewSteps is up to how many steps a task does not prefetch for by itself: who hands out the tasks does that for
// several shards together.
const SmallTaskSteps = 6

// maxWaste bounds the memory that is kept for replies that nobody wants.
const maxDiscardBuffer = 16 << 10

// prefetch prepares the lookups of the next steps.
func (e *Engine) prefetch(steps []SagaStep) {
	for i := range steps[:min(len(steps), keyspace.MaxPrefetch)] {
		if s := &steps[i]; s.Key > 0 && s.Each == nil {
			e.branches.prefetcher.Add(e.KS, s.DB, slot.Of(s.Args[s.Key]), s.Args[s.Key])
		}
	}
	e.branches.prefetcher.Fetch()
}

func (e *Engine) runSagaStep(b *branch, s *SagaStep, w *reply.Writer, t *Task) {
	r := &e.branches.request
	*r = Request{Cmd: s.Cmd, DB: s.DB, Key: s.Key, Args: s.Args, Out: w, Now: t.Now, Client: s.Client}
	if t.Limits == Probation && s.Each == nil {
		r.MaxElements = probationElements
	}
	if s.Each != nil {
		e.StepEach(r, s.Each, &b.journal)
		return
	}
	if s.Key > 0 {
		r.Slot = slot.Of(s.Args[s.Key])
	}
	if s.Wait == nil {
		e.Step(r, &b.journal)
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
	if s.Position > 0 {
		e.WaitAt(&k, s.Wait, s.Position)
	} else {
		e.Wait(&k, s.Wait)
	}
	e.KS.SetJournal(&b.journal)
	e.KS.AddUndo(func() { e.RemoveWaiter(&k, s.Wait) })
	e.KS.SetJournal(nil)
}

// end finishes a branch. Blocked clients are served before those who wait
// for the locks, as they would be after a single command; not if the saga runs
// again and may be in the way of the first of them.
func (e *Engine) endBranch(b *branch, kind TaskKind) {
	e.branches.remove(b)
	if kind == TaskCommit {
		e.KS.Commit(&b.journal)
		e.commitBranch(b)
		e.ready = append(e.ready, b.ready...)
	} else {
		e.rollbackBranch(e.KS, b)
		for i := range b.expired { // others who share it may have seen that it had ended
			e.KS.Peek(&b.expired[i])
		}
		e.notifyRecorders()
	}
	e.releaseLocks(b.saga)
	if kind != TaskRetry {
		e.ready = append(e.ready, b.recheck...)
	}
	e.ready = append(e.ready, b.deferredReady...)
	if e.branches.spares < maxSpare {
		*b = branch{journal: b.journal, logged: b.logged, next: e.branches.spare}
		e.branches.spare = b
		e.branches.spares++
	}
	if len(e.ready) > 0 {
		e.ServeReady()
	}
}

// dropBranches ends all branches of a shard that is closed: what they have changed is
// gone, or elsewhere.
func (e *Engine) dropBranches() {
	for _, id := range e.sagaIDs() {
		b := e.branches.live.Get(id)
		e.branches.remove(b)
		e.locks.Release(uint64(id))
		e.KS.Commit(&b.journal)
		if b.waitingTask != nil {
			b.waitingTask.finish(WrongNode)
		}
	}
}

// sagaIDs returns the sagas that have a part here, in order: that of a map must not be seen.
func (e *Engine) sagaIDs() (ids []SagaID) {
	for id := range e.branches.live.All() {
		ids = append(ids, id)
	}
	slices.Sort(ids)
	return ids
}
