package commit

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// Action is an output of an Attempt. Its request and its message are valid until the next call to Attempt.Next.
type Action struct {
	Kind ActionKind
	// To and Incarnation identify the node that receives the Request.
	To          topology.MemberNumber
	Incarnation topology.IncarnationID
	Request     *engine.SagaRequest
	Message     *txn.Message
}

// ActionKind says what the caller of an Attempt must do next.
type ActionKind uint8

const (
	// Wait means that there is nothing to do until the next input.
	Wait ActionKind = iota

	// SendRequest means that the caller must send the Request and then call Sent.
	SendRequest
	// SendRound is like SendRequest, except that the caller must first add the node's share of the round; see Work.
	SendRound
	// SendMessage means that the caller must send the Message through the output gate.
	SendMessage

	// Continue means that no round is in progress, and the caller must call Run, Prepare or Abort.
	Continue
	// Ready means that the attempt can commit, and the caller must call Commit or Abort.
	Ready
	// Stop means that the attempt has aborted and will run no more steps; see Attempt.Cause. No node has been told yet,
	// so a caller that does not want a retry can still call Abort with the cause CallerFailed.
	Stop

	// An attempt reports at most one of the following three outcomes, and may have more to do afterward.

	// ReportCommitted means that the client can have its reply.
	ReportCommitted
	// ReportFailed means that the attempt has had no effect and must not be retried.
	ReportFailed
	// ReportUnknown means that the attempt may or may not take effect, and must therefore not be retried.
	ReportUnknown

	// An attempt ends with one of the following three actions, which Next repeats from then on.

	// End follows the report of an outcome.
	End
	// Retry means that the attempt has had no effect, and that the next attempt may start at once.
	Retry
	// RetryLater is like Retry, except that another attempt would probably abort too before the next tick.
	RetryLater
)
