package commit

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Cause says why an attempt has aborted. If there are several causes, the one that is listed last counts.
type Cause uint8

const (
	notAborted Cause = iota

	// After the following causes, the saga is retried at once.

	// Restarted means that the caller wants to run the saga in another way.
	Restarted
	// Wounded means that the attempt was waiting for a lock while it held one that an older saga was waiting for.
	Wounded
	// TimedOut means that a node or the home has been silent for too long.
	TimedOut
	// ShardMoved means that a shard lost the attempt's unprepared branch when its epoch changed.
	ShardMoved
	// StepFailed and TooLarge stand for engine.ResponseFailed and engine.ResponseTooLarge. Only the caller knows
	// whether a retry can succeed; see Stop.
	StepFailed
	TooLarge

	// NotReady means that a shard, a home or a connection is not ready. The saga is retried later, or at once if the
	// topology has changed.
	NotReady

	// After the following causes, the saga fails.

	// NoLocalHome means that Config.LocalHome is set, and that no shard of this node can be the home.
	NoLocalHome
	// Unavailable means that a node is down or unreachable, a key is in doubt, or no shard can be the home.
	Unavailable
	// CallerFailed means that the caller has failed the saga.
	CallerFailed
	// LeaseLost means that this node has lost its lease.
	LeaseLost
)

func (c Cause) allowsRetry() bool { return c <= NotReady }

// Cause returns the reason why the attempt has aborted.
func (a *Attempt) Cause() Cause { return a.cause }

// Abort aborts the attempt, or adds a cause if it has already aborted. It does nothing if the attempt may have
// committed (I11).
func (a *Attempt) Abort(cause Cause) {
	switch {
	case a.state.mayAbort():
		a.beginAbort(cause)
	case a.state == stopping, a.state == aborting:
		a.cause = max(a.cause, cause)
	}
}

// beginAbort tells the home and every node that may hold locks. The home logs nothing, because it presumes that an
// undecided transaction aborts.
func (a *Attempt) beginAbort(cause Cause) {
	a.moveTo(stopping)
	a.cause, a.home.due = cause, nothingDue
	if !a.id.IsZero() {
		a.home.due = cancelDue
	}
	for i := range a.nodes {
		n := &a.nodes[i]
		n.state = nodeIdle
		if n.holds != holdsNothing {
			n.state = nodeAbortDue
		}
	}
}

// nextWhileAborting returns the next action once all due requests have been sent. A failure is reported as soon as it
// is certain. A retry waits until every node has confirmed the abort or has become unavailable.
func (a *Attempt) nextWhileAborting() Action {
	settled := a.allNodesIdle()
	if a.outcome == Wait {
		switch doubtful := a.mayStillCommit(); {
		case doubtful && (settled || a.cause == LeaseLost):
			return a.report(ReportUnknown)
		case !doubtful && !a.cause.allowsRetry():
			return a.report(ReportFailed)
		}
	}
	switch {
	case !settled:
		return Action{Kind: Wait}
	case a.outcome != Wait:
		return a.end(End)
	case a.cause == NotReady && !a.topologyChanged():
		return a.end(RetryLater)
	}
	return a.end(Retry)
}

// mayStillCommit reports whether an aborted attempt could be committed by the sweep of a home that has lost its data. A
// home with a replica or a disk is trusted not to lose it. Otherwise every node must have confirmed the abort.
func (a *Attempt) mayStillCommit() bool {
	if most := a.mostHeld(); most != holdsPrepared {
		return most == holdsPreparedAfterAbort
	}
	topo := a.cfg.Env.Topology()
	home := topo.AssignmentOf(a.id.Home)
	primary := topo.Member(home.Primary)
	durable := primary != nil && (primary.DiskID != 0 || topo.CanFailOver(home.Primary))
	return !durable || a.id.Epoch < home.LostBefore
}

func (a *Attempt) topologyChanged() bool { return a.cfg.Env.Topology().Epoch != a.topo.Epoch }

// WaitsForLocks reports whether one of the attempt's rounds is waiting for another saga's locks.
func (a *Attempt) WaitsForLocks() bool { return a.anyNodeIs(nodeBlocked) }

// Contended reports whether the attempt is waiting for locks, or is aborting after it was wounded.
func (a *Attempt) Contended() bool { return a.WaitsForLocks() || a.state == aborting && a.wounded }

func (a *Attempt) abortIfDeadlockIsPossible() {
	if a.wounded && a.WaitsForLocks() {
		a.Abort(Wounded)
	}
}

// isUndelivered reports whether a response comes from the coordinator's own node, which could not send the request.
func isUndelivered(kind engine.ResponseKind) bool { return kind >= engine.ResponseLost }

// handleUndelivered handles a request that could not reach its node.
func (a *Attempt) handleUndelivered(n *node, reason engine.ResponseKind) {
	switch {
	case a.state.mayAbort():
		n.lost = reason != engine.ResponseUnsent
		a.Abort(a.causeOfUndelivered(reason))
	case reason == engine.ResponseUnreachable, reason == engine.ResponseUnsent:
		// Wait until the node responds or is declared down or partitioned.
	case n.state == nodeAborting:
		n.state = nodeIdle // Stop waiting. A prepared participant learns of the abort from the home.
	}
}

// causeOfUndelivered returns NotReady if a request that could not be delivered may succeed soon, and Unavailable
// otherwise.
func (a *Attempt) causeOfUndelivered(reason engine.ResponseKind) Cause {
	if reason == engine.ResponseUnsent || reason == engine.ResponseRejected ||
		reason == engine.ResponseLost && a.topologyChanged() {
		return NotReady
	}
	return Unavailable
}

// giveUp stops waiting for a RequestDecide that may or may not have been executed. The attempt must not abort the
// participants (I11), which learn the outcome from the home.
func (a *Attempt) giveUp() {
	a.moveTo(givingUp)
	a.home.due = nothingDue
}

// HandleLeaseLoss makes the attempt report an outcome without waiting for other nodes, because this node has lost its
// lease and might never hear from them again. It does nothing if the outcome is about to be settled on this node.
func (a *Attempt) HandleLeaseLoss() {
	if a.state == deciding && a.homeIsRemote() {
		a.giveUp()
	} else {
		a.Abort(LeaseLost)
	}
}

// HandlePanic tells the attempt that its caller has panicked, so the latest action may not have been carried out. The
// attempt fails unless it may have committed. If it is already telling the nodes its outcome, it tells them again.
func (a *Attempt) HandlePanic() {
	switch a.state {
	case deciding:
		a.giveUp()
	case committing, releasing:
		a.setAllNodes(nodeCommitDue)
	case aborting:
		a.beginAbort(a.cause)
	default:
		a.Abort(CallerFailed)
	}
}

// MayHaveCrashedNode reports whether another node has failed after it was sent steps of this attempt, which may
// therefore have caused the failure.
func (a *Attempt) MayHaveCrashedNode() bool {
	for i := range a.nodes {
		n, topo := &a.nodes[i], a.cfg.Env.Topology()
		if m := topo.Member(n.member); n.stepsSent && n.member != topo.Self &&
			(n.lost || m == nil || m.IncarnationID != n.incarnation || m.State == topology.Down) {
			return true
		}
	}
	return false
}
