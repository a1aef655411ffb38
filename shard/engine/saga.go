package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/locks"
)

// SagaID identifies a saga and encodes its age: a smaller ID is older. It is never 0, and a saga keeps its ID when it
// is retried.
type SagaID uint64

// SagaRequest is a message to a saga's participant on a node. It comes from the coordinator or, if the coordinator is
// unreachable, from another participant. Requests may be lost, duplicated or reordered, and the coordinator resends
// each request until it gets a response. A request and its contents are valid only during the call that receives it.
type SagaRequest struct {
	Kind RequestKind
	Saga SagaID
	// Attempt identifies this run of the saga. It comes from a counter that the coordinator's process shares between
	// all its sagas, so a later run always has a higher number.
	Attempt uint64
	// Era is the coordinator's current era; see package participant.
	Era uint32
	// Now is this node's clock in Unix milliseconds. It is not sent to other nodes.
	Now int64

	// Fields of RequestRun.
	Round uint32 // numbers the attempt's RequestRun messages to this participant, starting at 1
	Proto uint8  // RESP version of the replies
	// ReadOnly means that all requests of the saga only read keys, so that it can use shared locks.
	ReadOnly       bool
	DiscardReplies bool   // the coordinator does not need the replies
	Work           []Work // one entry per shard
	// Limits selects the limit on the replies.
	Limits LimitClass
	// Participants, if not empty, lists the incarnations of all participants and asks the receiver to prepare. After
	// this round, the receiver must neither commit nor abort until it learns the decision.
	Participants []topology.IncarnationID

	EndOptions
	// From is the sender of a RequestQueryVote, RequestVoteYes or RequestVoteNo.
	From topology.IncarnationID
	// To is the incarnation that originally prepared the saga, if the receiving node has since replaced it in a
	// failover. Zero addresses the node's own participant.
	To topology.IncarnationID
}

// EndOptions holds the options of RequestCommit and RequestAbort.
type EndOptions struct {
	// NoResponse asks the participant not to respond, because the saga only read or its coordinator has finished.
	NoResponse bool
	// RetainOutcome, in a RequestCommit, means that some participant is unreachable and will later query the others for
	// the outcome. The receiver must remember the outcome until the request is repeated without RetainOutcome.
	RetainOutcome bool
	// WillRetry, in a RequestAbort, means that the saga will run again.
	WillRetry bool
}

// RequestKind is the type of a SagaRequest.
type RequestKind uint8

const (
	// RequestRun acquires locks and then runs steps. The response is ResponseRan, ResponseFailed, ResponseWrongNode,
	// ResponseInDoubt or ResponseTooLarge.
	RequestRun RequestKind = iota
	// RequestCommit makes the changes final. The response is ResponseCommitted.
	RequestCommit
	// RequestAbort rolls back the changes. The response is ResponseAborted, or ResponseCommitted if the participants
	// have already committed on their own.
	RequestAbort
	// RequestResolve reports that the coordinator has failed, so the participants must decide the outcome among
	// themselves.
	RequestResolve
	// RequestQueryVote is sent by a prepared participant to ask whether the receiver is prepared too.
	RequestQueryVote
	// RequestVoteYes and RequestVoteNo answer RequestQueryVote. If the saga has already committed, the answer is
	// RequestCommit instead. After RequestVoteNo, the attempt can never commit.
	RequestVoteYes
	RequestVoteNo
	// RequestDecline releases a key that was offered to a blocked client. The key is the only lock in Work.
	RequestDecline
)

// Work is the part of a SagaRequest that is addressed to one shard.
type Work struct {
	Shard int
	// Epoch is the shard's epoch as known to the coordinator. The shard does nothing if its own epoch differs.
	Epoch uint64
	Locks []Lock // keys to lock in addition to those in Steps
	Steps []SagaStep
}

// Lock is a key that a saga must lock. Serve means that the key was handed to a blocked client, so the key's other
// waiters must be served when the saga ends.
type Lock struct {
	locks.Key
	Serve bool
}

// SagaStep is one engine command of a saga. On the wire, Cmd is encoded as the command's number.
type SagaStep struct {
	Cmd  *command.Info
	DB   int
	Key  int // position of the key in Args, or 0 for the whole shard
	Args [][]byte
	// Each, if not nil, lists the keys on which Cmd runs; see Engine.StepEach.
	Each argbuf.Packed
	// Wait, if not nil, makes the step add this waiter to the key's queue instead of running Cmd. The waiter is
	// inserted at Position, or at the end if Position is 0. The gateway holds a pointer to the same Waiter.
	Wait     *Waiter
	Position uint64
	Client   Client // see Request.Client
	Expect   Expectation
}

// Expectation is the outcome that a coordinator assumed for a step without waiting for its reply. The shard must check
// the assumption, because prepared participants may commit without their coordinator. If the assumption is wrong, the
// task fails and the participant does not prepare.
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

// ExpectationOf returns ExpectError if reply is an error, and ExpectSuccess otherwise.
func ExpectationOf(reply []byte) Expectation {
	if len(reply) > 0 && reply[0] == '-' {
		return ExpectError
	}
	return ExpectSuccess
}

// clone returns a copy that shares no memory with w, except for strings and waiters.
func (w *Work) clone() Work {
	clone := *w
	clone.Locks, clone.Steps = slices.Clone(w.Locks), slices.Clone(w.Steps)
	for i := range clone.Steps {
		clone.Steps[i].Args, clone.Steps[i].Each = argbuf.Clone(clone.Steps[i].Args), slices.Clone(clone.Steps[i].Each)
	}
	return clone
}

// SagaResponse is a message to a saga's coordinator. It is valid only during the call that receives it.
type SagaResponse struct {
	Kind    ResponseKind
	Saga    SagaID
	Attempt uint64
	From    topology.IncarnationID // the responding participant

	// OutcomeRetained, in a ResponseCommitted, means that the participant remembers the outcome until it is notified
	// that the saga has ended everywhere.
	OutcomeRetained bool

	// Fields of ResponseRan.
	Round uint32
	Wrote bool   // the saga has changed data at this participant
	Out   []byte // the replies of the steps, in the order of Work
	Ends  []int  // end offset of each reply in Out
	Errs  uint64 // number of error replies in Out

	// Fields of ResponseKeyOffered: the key that was locked for a waiter, its shard, and the waiter's position in the
	// key's queue.
	Shard    int
	DB       int
	Key      []byte
	Position uint64
}

// Clone returns a copy that shares no memory with r.
func (r *SagaResponse) Clone() *SagaResponse {
	clone := *r
	clone.Out, clone.Ends, clone.Key = slices.Clone(r.Out), slices.Clone(r.Ends), slices.Clone(r.Key)
	return &clone
}

// ResponseKind is the type of a SagaResponse.
type ResponseKind uint8

const (
	// ResponseRan means that the locks were acquired and the steps have run.
	ResponseRan ResponseKind = iota
	// ResponseFailed means that a step panicked or did not meet its Expectation. The saga must abort.
	ResponseFailed
	// ResponseWrongNode means that a shard is not on the participant's node, has a different epoch than the request, or
	// has lost the saga's locks. The saga must abort.
	ResponseWrongNode
	// ResponseCommitted means that the changes are final.
	ResponseCommitted
	// ResponseAborted means that the attempt has been rolled back and that none of its requests will be executed.
	ResponseAborted
	// ResponseWound means that an older saga is waiting for one of this saga's locks. This saga must abort and retry if
	// it is itself waiting for a lock.
	ResponseWound
	// ResponseWaiting means that the participant is waiting for locks that other sagas hold.
	ResponseWaiting
	// ResponseKeyOffered means that a key has been locked for the saga's waiter, which is on another node.
	ResponseKeyOffered
	// ResponseInDoubt means that a key is locked by another saga whose outcome will not be known until a failed node
	// returns. This saga must abort.
	ResponseInDoubt
	// ResponseTooLarge means that the steps exceeded the request's limits. The saga must abort.
	ResponseTooLarge

	// The remaining kinds do not come from a participant. The coordinator's own node generates them when it cannot send
	// a request.

	// ResponseLost means that the participant's incarnation no longer exists.
	ResponseLost
	// ResponseDown means that the participant's node is down. It may return with its data.
	ResponseDown
	// ResponseUnreachable means that the participant's node is not responding at the moment.
	ResponseUnreachable
	// ResponsePartitioned means that there has been no connection to the participant's node for several seconds. Unlike
	// with ResponseDown, the node is still running, and other nodes may be able to reach it.
	ResponsePartitioned
	// ResponseUnsent means that there is no connection to the participant's node yet. A retry at the next tick may
	// succeed.
	ResponseUnsent
)

// Coordinators receives a shard's unsolicited responses, such as wounds and key offers. Respond is called under the
// shard's mailbox lock, so it must not block or call back into the shard.
type Coordinators interface {
	Respond(resp *SagaResponse)
}
