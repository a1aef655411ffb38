package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/timeslice"
)

// An engine usually runs on the goroutine of an event loop. This file moves slow work to the shard's own goroutine, and
// lets the shard's other messages run between its commands. See docs/internals/budgets.md.

// Scheduler tells an engine how long it may run. Its methods are called under the shard's mailbox lock.
type Scheduler interface {
	// Spent is timeslice.Timer.Spent.
	Spent(*timeslice.Slice) bool
	// OnOwnGoroutine reports whether a slow command would delay only this shard.
	OnOwnGoroutine() bool
	// ResumeLater calls Engine.Resume on the shard's own goroutine, after the messages that are waiting.
	ResumeLater()
	// MarkSlow announces a command that is too slow for an event loop.
	MarkSlow()
}

// InlineElements is the usual value of Request.MaxElements. It corresponds to a few milliseconds.
const InlineElements = 1 << 14

// yieldedWork is the work that waits for Engine.Resume.
type yieldedWork struct {
	scheduler Scheduler // nil if the engine never yields
	sagas     []SagaID  // the branches whose tasks have yielded, in the order of their next turns
	scheduled bool      // a call of Resume is pending
}

// SetScheduler makes the engine yield. It must precede the first command.
func (e *Engine) SetScheduler(s Scheduler) { e.yielded.scheduler = s }

func (y *yieldedWork) spent(s *timeslice.Slice) bool {
	return y.scheduler != nil && y.scheduler.Spent(s)
}

// maxElements returns Request.MaxElements for the current goroutine.
func (y *yieldedWork) maxElements() int {
	if y.scheduler == nil || y.scheduler.OnOwnGoroutine() {
		return 0
	}
	return InlineElements
}

func (y *yieldedWork) markSlow() {
	if y.scheduler != nil {
		y.scheduler.MarkSlow()
	}
}

func (y *yieldedWork) schedule() {
	if !y.scheduled {
		y.scheduled = true
		y.scheduler.ResumeLater()
	}
}

// Resume gives a time slice to the next task that has yielded, and another to the waiters for locks.
func (e *Engine) Resume() {
	y := &e.yielded
	y.scheduled = false
	defer e.runUnblocked()
	if len(y.sagas) == 0 {
		return
	}
	saga := y.sagas[0]
	if y.sagas = y.sagas[1:]; len(y.sagas) > 0 {
		y.schedule()
	}
	e.resumeTask(saga)
}

// yieldTask keeps a task that has steps left for Resume. The replies and ends that it has added so far begin at the
// given indexes. The branch keeps its locks, as it does between two rounds.
func (e *Engine) yieldTask(b *branch, t *Task, firstByte, firstEnd int) {
	kept := t.retain()
	if kept != t {
		kept.Out = slices.Clone(t.Out[firstByte:])
		for _, end := range t.Ends[firstEnd:] {
			kept.Ends = append(kept.Ends, end-firstByte)
		}
	}
	kept.TimeSlice, b.waitingTask = timeslice.Slice{}, kept
	e.yielded.sagas = append(e.yielded.sagas, b.saga)
	e.yielded.schedule()
}

// TooSlowHere reports whether a task must be handled on the shard's own goroutine, because it locks, unlocks, indexes
// or undoes too much. That work cannot yield.
func (e *Engine) TooSlowHere(t *Task) bool {
	const elementsPerKey = 8 // One request can have tasks for many shards.
	keys, saga := len(t.Steps)+len(t.Locks), t.Saga
	if t.Kind == TaskMessage {
		saga = SagaID(t.Message.Saga)
	}
	if ends := t.Kind != TaskRun || !t.Txn.IsZero(); ends && t.Kind < TaskBegin && saga != 0 {
		if b := e.branches.live.Get(saga); b != nil {
			keys += b.time.locks + b.journal.Len() + e.IndexingWork(saga)
		}
	}
	if keys*elementsPerKey <= InlineElements {
		return false
	}
	e.yielded.markSlow()
	return e.yielded.maxElements() > 0
}
