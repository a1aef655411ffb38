package engine

import (
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// Task is an instruction from a saga's participant to one shard on its node, either to run steps or to end the saga.
type Task struct {
	Saga    SagaID
	Attempt uint64
	Now     int64 // this node's clock, in Unix milliseconds
	Kind    TaskKind

	// Fields of TaskRun.
	Work
	Round          uint32 // round number, for the participant's use
	Index          int    // index of the task in its round, for the participant's use
	First          bool   // this is the attempt's first task on this shard
	Proto          uint8
	ReadOnly       bool
	DiscardReplies bool
	// Limits selects the limit on the replies. The task shares that limit with earlier tasks through Outcome.Budget.
	Limits LimitClass
	// Done is called under the shard's mailbox lock when a task finishes asynchronously, for example after Waiting.
	Done func(*Task)

	Outcome
	async bool // the task finishes after its sender has returned, so Done reports the outcome
}

// Outcome holds the result and the replies of a task.
type Outcome struct {
	Result TaskResult
	// The steps' replies are appended to Out, and their end offsets to Ends.
	Out   []byte
	Ends  []int
	Errs  uint64 // number of error replies in Out
	Wrote bool   // the saga has changed data on this shard
	// Budget is the remaining allowance for replies in Out. If it is the zero value, the task starts with the full
	// limit.
	Budget reply.Budget
}

// TaskKind is the type of a Task.
type TaskKind uint8

const (
	TaskRun      TaskKind = iota // locks keys and runs steps
	TaskCommit                   // makes the saga's changes final and unlocks its keys
	TaskAbort                    // rolls back the saga's changes and unlocks its keys
	TaskRetry                    // like TaskAbort, for a saga that is retried immediately
	TaskInDoubt                  // marks the saga as in doubt, so that nothing waits for its keys
	TaskWithdraw                 // unlocks a key that was offered to a waiter on an unreachable node
)

// TaskResult is the result of a task.
type TaskResult uint8

const (
	// Failed means that a step panicked or did not meet its Expectation.
	Failed TaskResult = iota
	Ran
	// Waiting means that the task is blocked on locks. The shard has kept a copy, which will finish later and call
	// Done.
	Waiting
	// WrongNode means that the shard is not on this node, has a different epoch, or has lost the attempt's changes.
	WrongNode
	// InDoubt means that a key is locked by a saga whose outcome will not be known until another node returns.
	InDoubt
	// TooLarge means that the steps exceeded the task's limits. The saga must abort.
	TooLarge
)

// CloneForSend returns a copy of the task that owns its memory, so that it can be executed later.
func (t *Task) CloneForSend() *Task {
	clone := *t
	clone.Work, clone.Out, clone.Ends, clone.async = t.clone(), nil, nil, true
	clone.Budget = reply.Budget{}
	return &clone
}

func (t *Task) finish(r TaskResult) {
	if t.Result = r; t.async && t.Kind == TaskRun {
		t.Done(t)
	}
}

// locksAllKeys reports whether the work needs a lock on all keys of the shard.
func (w *Work) locksAllKeys() bool {
	for i := range w.Locks {
		if w.Locks[i].All {
			return true
		}
	}
	for i := range w.Steps {
		if w.Steps[i].Key == 0 {
			return true
		}
	}
	return false
}

// eachKey calls f with each key that the steps need.
func (w *Work) eachKey(f func(*SagaStep, locks.Key)) {
	for i := range w.Steps {
		s := &w.Steps[i]
		s.eachLock(func(key locks.Key) { f(s, key) })
	}
}

// EachLock calls f with each lock that the work needs. The key names point into the work's memory.
func (w *Work) EachLock(f func(locks.Key)) {
	if w.locksAllKeys() {
		f(locks.Key{All: true})
		return
	}
	for i := range w.Locks {
		f(w.Locks[i].Key)
	}
	w.eachKey(func(_ *SagaStep, key locks.Key) { f(key) })
}
