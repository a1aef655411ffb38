package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/locks"
)

// SagaID is the identity of a saga and its age: the smaller, the older. It is
// never 0, and a saga that runs again keeps it.
type SagaID uint64

// Order is a message to a saga's participant at a node. It comes from the coordinator or, if that
// cannot be reached, from another participant. Orders may be lost, doubled and reordered. The
// coordinator repeats an order until it is answered. An order and its contents are valid during the
// call that takes it.
type SagaRequest struct {
	Kind RequestKind
	Saga SagaID
	// Attempt is the number of the saga's run. It grows with every run of any saga that the
	// coordinator's process begins.
	Attempt uint64
	// Era is the coordinator's, see coordinator/participant.
	Era uint32
	// Now is the time by this node's clock, in Unix milliseconds. It is not sent to other nodes.
	Now int64

	// Of OrderRun.
	Round uint32 // counts the attempt's OrderRun to this participant, from 1 on
	Proto uint8  // protocol version of the replies
	// Shares tells that all orders of the saga only read keys, so that they can share locks.
	ReadOnly       bool
	DiscardReplies bool   // the replies are not needed
	Work           []Work // on different shards
	// Allowance selects the limit on the replies.
	Limits LimitClass
	// Prepare, if not empty, asks the participant to prepare: after the round it must neither commit
	// nor abort before it knows the decision. It has the processes of all participants.
	Participants []topology.IncarnationID

	EndOptions
	// From, of OrderAsk, OrderYes and OrderNo, is the participant that asks or answers.
	From topology.IncarnationID
	// To is the process for which the participant has promised, if its node has taken it over; 0: the node's own.
	To topology.IncarnationID
}

// Ending tells how an OrderCommit or OrderAbort ends a saga.
type EndOptions struct {
	// Quiet, of OrderCommit and OrderAbort, asks for no answer: the saga has only read, or its
	// coordinator has ended.
	NoResponse bool
	// Keep, of OrderCommit, tells that a participant is out of reach, which will ask the others for
	// the outcome. They remember it until the order comes again without Keep.
	RetainOutcome bool
	// Again, of OrderAbort, tells that the saga will run again.
	WillRetry bool
}

// OrderKind tells what an Order asks for.
type RequestKind uint8

const (
	// OrderRun asks for locks and then for steps. Answer: AnswerRan, AnswerFailed, AnswerElsewhere or
	// AnswerDoubt.
	RequestRun RequestKind = iota
	// OrderCommit makes the changes final. Answer: AnswerCommitted.
	RequestCommit
	// OrderAbort undoes the changes. Answer: AnswerAborted, or AnswerCommitted if the
	// participants have committed by themselves.
	RequestAbort
	// OrderResolve tells that the coordinator has failed: the participants are to decide among
	// themselves how the saga ends.
	RequestResolve
	// OrderAsk comes from a prepared participant, and asks whether this one is prepared too.
	RequestQueryVote
	// OrderYes and OrderNo answer OrderAsk, or OrderCommit if the saga has committed already. After a
	// No the attempt will never commit.
	RequestVoteYes
	RequestVoteNo
	// OrderDecline unlocks the key of Work's only lock, which was offered to a blocked call.
	RequestDecline
)

// Work is the part of an order for one shard.
type Work struct {
	Shard int
	// Epoch is the shard's epoch as the coordinator knows it. Under another one the shard does
	// nothing.
	Epoch uint64
	Locks []Lock // besides those of the keys in Steps
	Steps []SagaStep
}

// Lock is a key for a saga to lock. Serve tells that the key was handed to a waiter: when the saga
// ends, the key's other waiters are to be served.
type Lock struct {
	locks.Key
	Serve bool
}

// SagaStep is one engine command of a saga. On the wire, Cmd is the command's number.
type SagaStep struct {
	Cmd  *command.Info
	DB   int
	Key  int // position of the key in Args, 0: the whole shard
	Args [][]byte
	// Each, if not nil, has the keys on which Cmd runs, see StepEach.
	Each argbuf.Packed
	// Wait, if not nil, is added to the key's queue, at Position if that is not 0, and Cmd does not
	// run. The gateway has the same Waiter.
	Wait     *Waiter
	Position uint64
	Client   Client // who sends the command, if that matters
	Expect   Expectation
}

// Expectation is what a coordinator has assumed about a step whose reply it did not wait for. The shard checks it,
// because prepared participants may commit without their coordinator. If it is wrong, the task fails, and so the
// participant does not prepare.
type Expectation uint8

// The expectations.
const (
	ExpectAny     Expectation = iota // The coordinator has assumed nothing.
	ExpectSuccess                    // The reply must not be an error.
	ExpectError                      // The reply must be an error.
)

// MetBy reports whether a step's reply, which may be empty, is as expected.
func (e Expectation) MetBy(reply []byte) bool {
	return e == ExpectAny || e == ExpectationOf(reply)
}

// ExpectationOf returns the expectation that a step succeeds or fails as it did when it gave this reply.
func ExpectationOf(reply []byte) Expectation {
	if len(reply) > 0 && reply[0] == '-' {
		return ExpectError
	}
	return ExpectSuccess
}

// own returns a copy that shares no memory with w but strings and waiters.
func (w *Work) clone() Work {
	clone := *w
	clone.Locks, clone.Steps = slices.Clone(w.Locks), slices.Clone(w.Steps)
	for i := range clone.Steps {
		clone.Steps[i].Args, clone.Steps[i].Each = argbuf.Clone(clone.Steps[i].Args), slices.Clone(clone.Steps[i].Each)
	}
	return clone
}

// Answer is a message to the coordinator of a saga. It is valid during the call that takes it.
type SagaResponse struct {
	Kind    ResponseKind
	Saga    SagaID
	Attempt uint64
	From    topology.IncarnationID // the participant's

	// Kept, of AnswerCommitted: the participant remembers the outcome until it is told that the saga has ended everywhere.
	OutcomeRetained bool

	// Of AnswerRan.
	Round uint32
	Wrote bool   // the saga has changed something there
	Out   []byte // the replies of the steps, work by work
	Ends  []int  // where each ends in Out
	Errs  uint64 // error replies in Out

	// Of AnswerHanded: the key that was locked for a waiter, the waiter's position in its queue,
	// and the key's shard.
	Shard    int
	DB       int
	Key      []byte
	Position uint64
}

// Own returns a copy that shares no memory with a.
func (a *SagaResponse) Clone() *SagaResponse {
	clone := *a
	clone.Out, clone.Ends, clone.Key = slices.Clone(a.Out), slices.Clone(a.Ends), slices.Clone(a.Key)
	return &clone
}

// AnswerKind tells what an Answer says.
type ResponseKind uint8

const (
	// AnswerRan: the locks are there and the steps have run.
	ResponseRan ResponseKind = iota
	// AnswerFailed: a step has panicked, or has not met its Expectation. The saga must abort.
	ResponseFailed
	// AnswerElsewhere: a shard is not on that node, or not under the order's epoch, or has lost the
	// saga's locks. The saga must abort.
	ResponseWrongNode
	// AnswerCommitted: the changes are final.
	ResponseCommitted
	// AnswerAborted: the attempt is undone, and none of its orders will be carried out.
	ResponseAborted
	// AnswerWound: an older saga waits for a lock of this one. This one must abort and run again if it
	// waits for a lock itself.
	ResponseWound
	// AnswerWaits: the participant waits for locks that others have.
	ResponseWaiting
	// AnswerHanded: a key is locked for a waiter of the saga, which is on another node.
	ResponseKeyOffered
	// AnswerDoubt: another saga has locked a key, and its outcome is only known once a node is back that is down.
	// This one must abort.
	ResponseInDoubt
	// AnswerTooLarge means that the steps exceeded the order's allowance. The saga must abort.
	ResponseTooLarge

	// Not from a participant, but from the coordinator's own node, which did not send the order:

	// AnswerLost: the participant's process is gone.
	ResponseLost
	// AnswerDown: its node is down. It may come back with its data.
	ResponseDown
	// AnswerUnreachable: its node does not answer now.
	ResponseUnreachable
	// AnswerCut: there has been no way to its node for seconds. That is not down: it goes on, and others may reach it.
	ResponsePartitioned
	// AnswerUnsent: there may be a way with the next tick.
	ResponseUnsent
)

// Coordinators takes answers of shards that are not the result of a task. Answer is called while the
// shard runs, and must not block or call back.
type Coordinators interface {
	Respond(a *SagaResponse)
}
