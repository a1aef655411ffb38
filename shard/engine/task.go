package engine

import (
	"slices"
	"sync/atomic"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// Task is an instruction from a node's dispatcher to one of its shards, for example to run steps or to end a saga.
type Task struct {
	Saga    SagaID
	Attempt uint64
	Now     int64 // this node's clock, in Unix milliseconds
	Time    int64 // see SagaRequest.Time
	Kind    TaskKind

	// Txn identifies the transaction. In a TaskRun it asks for a vote after the steps, and in a TaskAbort or TaskRetry
	// it allows a prepared branch to be rolled back. TaskBegin sets it.
	Txn txn.ID
	// Version, in a TaskDecide or a TaskCommit, is that of the transaction. A TaskRun sets it to the node's version
	// after
	// its steps.
	Version txn.Version
	// Participants, in a TaskDecide, lists the shards that have prepared. Voters, in a TaskRun that prepares, holds all
	// shards of the saga.
	Participants []txn.ShardEpoch
	Voters       txn.ShardSet
	// SharesLog means that the coordinator, the home and this shard are all on one node, so the branch commits in the
	// same record as the decision and need not prepare.
	SharesLog bool
	Timeouts  int          // for TaskBegin; see txn.Home.Begin
	Message   *txn.Message // for TaskMessage

	// Fields of TaskRun.
	Work
	Round          uint32 // round number, for the dispatcher's use
	Index          int    // index of the task in its round, for the dispatcher's use
	First          bool   // this is the attempt's first task on this shard
	Proto          uint8
	ReadOnly       bool
	DiscardReplies bool
	// Limits selects the limit on the replies. The task shares that limit with earlier tasks through Outcome.Budget.
	Limits LimitClass
	// LateReplyBytes, if not nil, adds up the replies of the round's tasks that finish asynchronously, and that
	// therefore cannot share a Budget.
	LateReplyBytes *atomic.Int64
	// TimeSlice is the time after which the task yields. The tasks of a round share it while they run synchronously.
	TimeSlice timeslice.Slice
	// Done, if not nil, is called under the shard's mailbox lock when a task finishes asynchronously, for example after
	// Waiting.
	Done func(*Task)

	Outcome
	async bool // the task finishes after its sender has returned, so Done reports the outcome
}

// Outcome holds the result and the replies of a task.
type Outcome struct {
	Result TaskResult
	// The steps' replies are appended to Out, and their end offsets to Ends.
	Out    []byte
	Ends   []int
	Errs   uint64 // number of error replies in Out
	Wrote  bool   // the saga has changed data on this shard
	Timing Timing
	// LimitError is the reason for the result TooLarge, unless it is that of LimitClass.LimitError.
	LimitError reply.Error
	// Budget is the remaining allowance for replies in Out. If it is the zero value, the task starts with the full
	// limit.
	Budget reply.Budget
}

// TaskKind is the type of a Task.
type TaskKind uint8

const (
	TaskRun      TaskKind = iota // locks keys and runs steps
	TaskCommit                   // makes the changes of an unprepared branch final and unlocks its keys
	TaskAbort                    // rolls back the saga's changes and unlocks its keys
	TaskRetry                    // like TaskAbort, for a saga that is retried immediately
	TaskWithdraw                 // unlocks a key that was offered to a waiter on an unreachable node
	TaskMessage                  // delivers a message of the commit protocol
	// The remaining kinds call the methods of txn.Home.
	TaskBegin
	TaskKeepPending
	TaskCancel
	TaskDecide
)

// TaskResult is the result of a task.
type TaskResult uint8

const (
	// Failed means that a step panicked or did not meet its Expectation.
	Failed TaskResult = iota
	Ran
	// Waiting means that the task is blocked on locks or has yielded. The shard has kept a copy, which will finish
	// later and call Done.
	Waiting
	// Rejected means that the shard cannot run the task for this attempt, although a new attempt may succeed. For
	// example, the shard is not on this node, has a different epoch, has lost the attempt's changes, or is a home that
	// refuses a TaskBegin or a TaskDecide.
	Rejected
	// InDoubt means that a key is locked by a saga whose outcome will not be known until another node returns. For an
	// abort, it means that the branch stays prepared.
	InDoubt
	// TooLarge means that the steps exceeded the task's limits. The saga must abort.
	TooLarge
)

// CloneForSend returns a copy of the task that owns its memory, so that it can be executed later.
func (t *Task) CloneForSend() *Task {
	clone := *t
	clone.Work, clone.Out, clone.Ends, clone.async = t.clone(), nil, nil, true
	clone.Budget, clone.TimeSlice = reply.Budget{}, timeslice.Slice{}
	clone.Participants, clone.Voters = slices.Clone(t.Participants), slices.Clone(t.Voters)
	if t.Message != nil {
		clone.Message = t.Message.Clone()
	}
	return &clone
}

// retain returns a task that the shard can finish later. If the sender still owns t, retain returns a copy and sets
// t.Result to Waiting.
func (t *Task) retain() *Task {
	if t.async {
		return t
	}
	t.Result = Waiting
	return t.CloneForSend()
}

func (t *Task) finish(r TaskResult) {
	t.Result = r
	if t.async && t.Done != nil {
		t.Done(t)
	}
}

// FinishWithoutShard gives a task the result that a closed shard would, on a node that does not know the shard yet.
func (t *Task) FinishWithoutShard() {
	if t.Kind == TaskAbort || t.Kind == TaskRetry {
		t.finish(Ran)
	} else {
		t.finish(Rejected)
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
		if s := &w.Steps[i]; s.Key == 0 && !s.readsIndex() {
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
