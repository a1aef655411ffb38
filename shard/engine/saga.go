package engine

import (
	"slices"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/locks"
	"github.com/troupedb/troupe/shard/txn"
)

// SagaID identifies a saga and encodes its age: a smaller ID is older. It is never 0, and a saga keeps its ID when it
// is retried.
type SagaID uint64

// SagaRequest is a message from a saga's coordinator to the dispatcher of a node. The dispatcher passes it to the
// participating shards on that node, or to the home, which is the shard that stores the decision. Requests may be lost
// or reordered. They are duplicated only if the comment on their RequestKind says that they are resent. A request and
// its contents are valid only during the call that receives it.
type SagaRequest struct {
	Kind RequestKind
	Saga SagaID
	// Attempt identifies this run of the saga. It comes from a counter that the coordinator's process shares between
	// all its sagas, so a later run always has a higher number.
	Attempt uint64
	// Now is this node's clock in Unix milliseconds. It is not sent to other nodes.
	Now int64
	// Time, in a RequestRun or a RequestCommit, is the time at which the call runs, in Unix milliseconds. It is 0 until
	// the coordinator has chosen it, and does not change during an attempt.
	Time int64

	// Fields of RequestRun.
	Round uint32 // numbers the attempt's RequestRun messages to this node, starting at 1
	Proto uint8  // RESP version of the replies
	// ReadOnly means that all requests of the saga only read keys, so that it can use shared locks.
	ReadOnly       bool
	DiscardReplies bool   // the coordinator does not need the replies
	Work           []Work // one entry per shard
	// Limits selects the limit on the replies.
	Limits LimitClass
	// TimeSlice is that of the connection on which the request has arrived, if any. It is not sent to other nodes.
	TimeSlice timeslice.Slice

	// Txn identifies the attempt at its home; see package txn. In a RequestRun, it asks the shards to vote after their
	// steps. In a RequestBegin, only Txn.Home is set.
	Txn txn.ID
	// Version, in a RequestDecide or a RequestCommit, is the latest version in the attempt's responses.
	Version txn.Version
	// Participants depends on Kind. In a RequestRun that asks for votes, it lists all shards of the saga. In a
	// RequestDecide, it lists the shards that have prepared. In a RequestAbort, it lists those on the receiving node.
	Participants []txn.ShardEpoch
	// SharesLog means that the coordinator, the home and the receiving shards are on one node, so those shards need
	// not prepare. It is not sent to other nodes.
	SharesLog bool
	// Timeouts, in a RequestBegin, is passed to txn.Home.Begin. It is at most txn.MaxTimeouts.
	Timeouts int
	// WillRetry, in a RequestAbort, means that the saga will run again.
	WillRetry bool
	// OnCommit, in a RequestCommit, is called after the saga's changes have been logged and before its locks are
	// released. It may be nil, and is not sent to other nodes.
	OnCommit func()
}

// RequestKind is the type of a SagaRequest.
type RequestKind uint8

const (
	// RequestRun acquires locks and then runs steps. The response is ResponseRan, ResponseFailed, ResponseRejected,
	// ResponseInDoubt or ResponseTooLarge.
	RequestRun RequestKind = iota
	// RequestProbe asks what has become of the RequestRun of the given round. The response is ResponseWaiting, the
	// response to that request, or ResponseRejected if the node does not know the round.
	RequestProbe
	// RequestCommit makes the changes of the unprepared branches final. There is no response. Prepared branches are
	// committed by a txn.Message instead.
	RequestCommit
	// RequestAbort rolls back all branches. It is resent until the response arrives, which is ResponseAborted or
	// ResponseStillPrepared.
	RequestAbort
	// RequestCoordinatorGone reports that the saga's coordinator no longer exists. It rolls back only the unprepared
	// branches, because the saga may have committed. There is no response.
	RequestCoordinatorGone
	// RequestKeepLocks answers ResponseIdle: the saga is still running and needs its locks. There is no response.
	RequestKeepLocks
	// RequestDecline releases a key that was offered to a blocked client. The key is the only lock in Work.
	RequestDecline

	// The remaining kinds go to the home, and call the methods of txn.Home.

	// RequestBegin asks for a transaction ID. The response is ResponseBegun or ResponseHomeRefused.
	RequestBegin
	// RequestKeepPending keeps the ID pending, and RequestCancel aborts it. There is no response.
	RequestKeepPending
	RequestCancel
	// RequestDecide commits the transaction. The response is ResponseDecided or ResponseHomeRefused.
	RequestDecide
)

// WholeNode is the Shard of a Work whose steps run once for the node instead of on a shard. They take no locks. See
// package nodestep.
const WholeNode = topology.MaxShards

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
	// Wait, if not nil, makes the step add this waiter to the key's queue instead of running Cmd; see
	// Engine.WaitStep, which also describes Position. The gateway holds a pointer to the same Waiter.
	Wait     *Waiter
	Position uint64
	Client   Client // see Request.Client
	Seed     uint64 // see Request.Seed; only for a Nondeterministic command
	Sequence uint64 // increases with each step of the saga; only for a Sequenced command
	Expect   Expectation
}

// IsSequenced reports whether the step has a Sequence.
func (s *SagaStep) IsSequenced() bool { return s.Wait == nil && s.Cmd.Flags&command.Sequenced != 0 }

// readsIndex reports whether the step needs only the lock locks.Intent.
func (s *SagaStep) readsIndex() bool { return s.Key == 0 && s.Cmd.Flags&command.ReadsIndex != 0 }

// Expectation is the outcome that a coordinator assumed for a step without waiting for its reply. The shard must check
// the assumption before it votes, because a sweep may commit a transaction on the strength of its votes alone. If the
// assumption is wrong, the task fails.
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
	var args argbuf.List
	count, size := 0, 0
	for i := range w.Steps {
		count, size = count+len(w.Steps[i].Args), size+argbuf.Size(w.Steps[i].Args)
	}
	args.Grow(count, size)
	for i := range clone.Steps {
		clone.Steps[i].Args, clone.Steps[i].Each = args.Clone(clone.Steps[i].Args), slices.Clone(clone.Steps[i].Each)
	}
	return clone
}

// SagaResponse is a message to a saga's coordinator. It is valid only during the call that receives it.
type SagaResponse struct {
	Kind    ResponseKind
	Saga    SagaID
	Attempt uint64
	From    topology.IncarnationID // the responding node

	Txn txn.ID // in a ResponseBegun

	// Fields of ResponseRan.
	Round uint32
	Wrote bool   // the saga has changed data on this node
	Out   []byte // the replies of the steps, in the order of Work
	Ends  []int  // end offset of each reply in Out
	Errs  uint64 // number of error replies in Out
	// Timing is merged from the round's tasks.
	Timing Timing
	// Version is the node's version after the last of those tasks.
	Version txn.Version

	// Fields of ResponseKeyOffered: the key that was locked for a waiter, and its shard.
	Shard int
	DB    int
	Key   []byte
}

// Clone returns a copy that stays valid when the memory of r is reused. A huge r.Out (see bulk.IsHuge) is shared
// instead of copied, which is safe because such a buffer is never reused or modified.
func (r *SagaResponse) Clone() *SagaResponse {
	clone := *r
	clone.Out, clone.Ends, clone.Key = bulk.Adopt(nil, r.Out), slices.Clone(r.Ends), slices.Clone(r.Key)
	return &clone
}

// ResponseKind is the type of a SagaResponse.
type ResponseKind uint8

const (
	// ResponseRan means that the locks were acquired and the steps have run. If the request asked for
	// votes, they are all yes.
	ResponseRan ResponseKind = iota
	// ResponseFailed means that a step panicked or did not meet its Expectation. The saga must abort.
	ResponseFailed
	// ResponseRejected means that a shard's result was Rejected, or that the round is unknown, out of sequence or
	// already aborted. The attempt must abort, but a new one may succeed.
	ResponseRejected
	// ResponseAborted means that the attempt has been rolled back.
	ResponseAborted
	// ResponseStillPrepared means that a prepared branch ignored the abort, because its home has lost data or its shard
	// is sealed.
	ResponseStillPrepared
	// ResponseBegun, ResponseDecided and ResponseHomeRefused come from the home. A refusal means that the request had
	// no effect.
	ResponseBegun
	ResponseDecided
	ResponseHomeRefused
	// ResponseIdle means that the node has not heard from the coordinator for a while. It rolls back the saga's
	// unprepared branches unless it gets an answer.
	ResponseIdle
	// ResponseWound means that an older saga is waiting for one of this saga's locks. This saga must abort and retry if
	// it is itself waiting for a lock.
	ResponseWound
	// ResponseWaiting means that a participant is waiting for locks that other sagas hold, or that a probed round is
	// still running.
	ResponseWaiting
	// ResponseKeyOffered means that a key has been locked for the saga's waiter, which is on another node.
	ResponseKeyOffered
	// ResponseInDoubt means that a key is locked by another saga whose home is not responding. This saga must abort.
	ResponseInDoubt
	// ResponseTooLarge means that the steps exceeded the request's limits. The saga must abort. Out holds the
	// error reply, or nothing if the error is that of LimitClass.LimitError.
	ResponseTooLarge

	// The coordinator's own node generates the remaining kinds when it cannot send a request. They describe the state
	// of the destination node.

	// ResponseLost means that the destination's incarnation has ended.
	ResponseLost
	// ResponseDown means that the destination is down, but may return with its data.
	ResponseDown
	// ResponseUnreachable means that the destination is temporarily not responding.
	ResponseUnreachable
	// ResponsePartitioned means that there has been no connection to the destination for several seconds, although it
	// is still running. Other nodes may be able to reach it.
	ResponsePartitioned
	// ResponseUnsent means that the connection to the destination is not open yet. A retry at the next tick may
	// succeed.
	ResponseUnsent
)

// Coordinators connects a shard to the rest of the cluster's transactions. Its methods are called under the shard's
// mailbox lock, so they must not block or call back into the shard.
type Coordinators interface {
	txn.Catalog
	// Respond sends an unsolicited response, such as a wound or a key offer, to a saga's coordinator.
	Respond(resp *SagaResponse)
	// SendMessage sends a message of the commit protocol. It does not retain m.
	SendMessage(m *txn.Message)
}
