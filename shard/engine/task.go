package engine

import (
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
)

// Task is an order of a saga's participant to one shard of its node: to run steps, or to end
// the saga.
type Task struct {
	Saga    SagaID
	Attempt uint64
	Now     int64 // by this node's clock, Unix milliseconds
	Kind    TaskKind

	// Of TaskRun.
	Work
	Round          uint32 // the participant's number of the round
	Index          int    // the task's index in the round, for the participant
	First          bool   // the attempt has done nothing on this shard yet
	Proto          uint8
	ReadOnly       bool
	DiscardReplies bool
	// Allowance selects the limit on the replies, which is shared with earlier tasks through Outcome.Budget.
	Limits LimitClass
	// Done is called, while the shard runs, at the end of a task that was Waiting.
	Done func(*Task)

	Outcome
	async bool // it was sent as a message, so the caller does not see the outcome
}

// Outcome is how a task has ended.
type Outcome struct {
	Result TaskResult
	// The steps' replies are appended to Out, and the end of each in Out to Ends.
	Out   []byte
	Ends  []int
	Errs  uint64 // error replies among them
	Wrote bool   // the saga has changed something here
	// Budget is what remains of the limit on Out. If it is the zero value, the task starts a new limit.
	Budget reply.Budget
}

// TaskKind tells what a Task asks for.
type TaskKind uint8

const (
	TaskRun      TaskKind = iota // locks keys and runs steps
	TaskCommit                   // makes the saga's changes final and unlocks its keys
	TaskAbort                    // undoes the changes and unlocks the keys
	TaskRetry                    // is TaskAbort for a saga that runs again at once
	TaskInDoubt                  // tells that the saga is in doubt, and nobody should wait for its keys
	TaskWithdraw                 // unlocks a key that was offered to a waiter, whose node is out of reach
)

// TaskResult is the result of a task.
type TaskResult uint8

const (
	// Failed: a step has panicked, or has not met its Expectation.
	Failed TaskResult = iota
	Ran
	// Waiting: a copy of the task, with its own memory, goes on later.
	Waiting
	// Elsewhere: the shard is not on this node, or not under that epoch, or has lost the
	// changes of the attempt.
	WrongNode
	// Doubtful: a saga has locked a key, and its outcome is only known once another node is back.
	InDoubt
	// TooLarge means that the steps exceeded the task's allowance. The saga must abort.
	TooLarge
)

// Post returns a copy with its own memory, which can be carried out later.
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

// wantsAll tells whether the work needs a lock on all keys of the shard.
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

// EachLock calls f with each lock that the work needs. Their names are the work's memory.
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
