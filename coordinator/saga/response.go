package saga

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// HandleResponse processes a participant's response.
func (c *Coordinator) HandleResponse(a *engine.SagaResponse) {
	if a.Attempt != c.attempt && a.Attempt != 0 || c.phase == ended {
		return
	}
	if a.Kind == engine.ResponseWound {
		c.wounded = true
	} else if i := c.links.indexOfIncarnation(a.From, c.env); i >= 0 {
		c.recordResponse(i, a)
	}
	c.abortIfWounded()
	c.proceed()
}

// abortIfWounded marks the attempt for abort if it may be part of a deadlock.
func (c *Coordinator) abortIfWounded() {
	if c.wounded && c.WaitsForLocks() {
		c.mustAbort = true
	}
}

// recordResponse records a participant's response, or the reason why there will be none. It leaves the consequences to
// proceed.
func (c *Coordinator) recordResponse(i int, a *engine.SagaResponse) {
	l := &c.links[i]
	switch a.Kind {
	case engine.ResponseWaiting:
		l.waitsForLocks = l.waiting && l.kind == engine.RequestRun
	case engine.ResponseRan:
		if a.Round == l.round && c.markResponded(l, engine.RequestRun) {
			l.wrote, c.errs = l.wrote || a.Wrote, c.errs+a.Errs
			l.out, l.ends = c.saveReplies(a)
		}
	case engine.ResponseFailed:
		if a.Round == l.round && c.markResponded(l, engine.RequestRun) {
			c.stepFailed()
		}
	case engine.ResponseWrongNode:
		if a.Round == l.round && c.markResponded(l, engine.RequestRun) {
			c.moved, c.mustAbort = true, true
		}
	case engine.ResponseInDoubt:
		if a.Round == l.round && c.markResponded(l, engine.RequestRun) {
			c.failure, c.mustAbort = ErrDown, true
		}
	case engine.ResponseTooLarge:
		if a.Round == l.round && c.markResponded(l, engine.RequestRun) {
			c.onRoundTooLarge()
		}
	case engine.ResponseAborted:
		c.onAborted(l)
	case engine.ResponseCommitted:
		c.onCommitted(l, a.OutcomeRetained)
	case engine.ResponseLost, engine.ResponseDown, engine.ResponseUnreachable, engine.ResponsePartitioned:
		c.onUndelivered(l, a.Kind)
	}
}

// stepFailed aborts an attempt in which a step has failed. If a script with a workspace had deferred that step, the
// script runs again without a workspace, so that it sees the error at the command that causes it.
func (c *Coordinator) stepFailed() {
	if c.phase == concluding && c.run.useWorkspace {
		c.run.diverged = true
	} else {
		c.failure = ErrRolledBack
	}
	c.mustAbort = true
}

// markResponded ends the wait for the response to a request of the given kind. It returns false if no such response was
// awaited.
func (c *Coordinator) markResponded(l *link, kind engine.RequestKind) bool {
	if !l.waiting || l.kind != kind {
		return false
	}
	l.waiting, l.waitsForLocks = false, false
	l.releaseEraHold(c.env, c.era)
	c.waiting--
	return true
}

// onUndelivered handles a request that could not reach its participant.
func (c *Coordinator) onUndelivered(l *link, reason engine.ResponseKind) {
	switch {
	case c.phase < committing:
		c.markResponded(l, l.kind)
		l.lost = true
		if c.failure == "" {
			c.failure = ErrDown
		}
		c.mustAbort = true
	case reason != engine.ResponseLost && c.phase == committing:
		c.retainOutcomeFor(l)
	case reason == engine.ResponseUnreachable:
		// Wait until the participant responds or is declared down or partitioned.
	default: // Stop waiting. The participant is gone, or will be told to abort when it returns and contacts this node.
		c.markResponded(l, l.kind)
	}
}

// retainOutcomeFor handles a participant that cannot be told to commit. It may ask the other participants for the
// outcome long after they would normally have forgotten it, so they are told to retain it. Once they have confirmed
// that, the saga leaves its era (see participant.Eras), so that the outcomes of other sagas can be forgotten.
func (c *Coordinator) retainOutcomeFor(unreachable *link) {
	if unreachable.heldFor == 0 && unreachable.waiting {
		_, as := c.env.topology().Successor(unreachable.incarnation)
		unreachable.heldFor = cmp.Or(as, unreachable.incarnation)
		c.env.Eras.Hold(unreachable.heldFor, c.era)
	}
	if !c.retainOutcome {
		c.retainOutcome = true
		for i := range c.links {
			if l := &c.links[i]; l != unreachable && l.mayHaveArrived {
				c.sendDecision(i, engine.RequestCommit)
			}
		}
	}
}

// RetainOutcome tells the participants of a committed saga to retain the outcome. It is called before a coordinator is
// abandoned, because a participant that missed the commit will ask the others. Each participant is tried once, even if
// sending to another one panics.
func (c *Coordinator) RetainOutcome() {
	if c.phase != committing {
		return
	}
	for i := range c.links {
		func() {
			defer func() { _ = recover() }()
			o := c.newRequest(engine.RequestCommit)
			o.RetainOutcome = true
			c.port.SendRequest(c.links[i].to, c.links[i].incarnation, o)
		}()
	}
}

// onAborted handles a participant that will never prepare the attempt.
func (c *Coordinator) onAborted(l *link) {
	c.refused = c.refused || l.to != c.topo.Self
	if c.phase < committing {
		c.markResponded(l, l.kind)
		c.mustAbort = true
		return
	}
	if c.phase == aborting && c.markResponded(l, engine.RequestAbort) && c.refused && c.failure != "" {
		c.fail(c.failure)
	}
}

// onCommitted handles a participant that has committed, either on request or because the participants decided so while
// they could not reach this node. Once the participants have been asked to retain the outcome, a response with retained
// set to false is ignored: it answers an earlier request, and the latest one may have been lost.
func (c *Coordinator) onCommitted(l *link, retained bool) {
	if c.phase == committing {
		if retained || !c.retainOutcome {
			c.markResponded(l, engine.RequestCommit)
		}
		return
	}
	c.run.stop()
	c.fail(ErrUnknown) // The results of its steps are unknown.
	c.phase.to(committing)
	c.broadcastDecision(engine.RequestCommit)
}

// replyWithError replies to the client with an error, unless it already has a reply.
func (c *Coordinator) fail(reason reply.Error) {
	if c.replied {
		return
	}
	c.replied, c.failed = true, true
	c.noteFailedParticipants()
	out := reply.Writer{Proto: c.run.out.Proto}
	out.Error(reason)
	c.port.Reply(&out, nil)
}

// abort aborts the current attempt. If remote participants may be prepared, the abort is not certain until one of them
// has confirmed that it will never commit. The local participant is aborted only after that confirmation, because the
// others count it as a yes vote if this node goes down.
func (c *Coordinator) abort() {
	c.run.stop()
	c.phase.to(aborting)
	c.mustAbort = false
	voting := c.mayBePreparedRemotely()
	if c.failure != "" && !voting {
		c.fail(c.failure)
	}
	for i := range c.links {
		// A participant that failed over to this node may have reported a commit during the previous sendDecision.
		if c.phase != aborting {
			return
		}
		l := &c.links[i]
		if l.waiting {
			l.waiting = false
			c.waiting--
		}
		if l.mayHaveArrived && (!voting || l.to != c.topo.Self) {
			c.sendDecision(i, engine.RequestAbort)
		}
	}
}

// mayBePreparedRemotely reports whether a participant on another node may be prepared while none has refused.
func (c *Coordinator) mayBePreparedRemotely() bool {
	return !c.refused && slices.ContainsFunc(c.links, func(l link) bool {
		return l.prepareSent && l.mayHaveArrived && l.to != c.topo.Self
	})
}

// finishAbort runs once every participant that was told to abort has responded. It fails, escalates or retries the
// call.
func (c *Coordinator) finishAbort() {
	if i := c.links.indexToAbort(c.topo.Self); i >= 0 {
		if !c.mayBePreparedRemotely() || !c.links.mayHaveVoted(c.env.topology()) {
			c.sendDecision(i, engine.RequestAbort)
			return
		}
		// All remote participants that were asked to prepare are down or partitioned, and some may return with their
		// votes. The local participant keeps its locks until then.
		c.port.SendRequest(c.links[i].to, c.links[i].incarnation, c.newRequest(engine.RequestResolve))
	}
	switch {
	case c.mayBePreparedRemotely():
		// All remote participants that were asked are down or partitioned, and may have committed.
		c.inDoubt = true
		c.fail(ErrUnknown)
		c.phase.to(ended)
	case c.failure != "":
		c.fail(c.failure)
		c.phase.to(ended)
	case c.run.escalated, c.run.diverged && c.call.Batch != nil:
		c.phase.to(ended)
		c.escalator.Escalate()
	case c.blockReported: // The client is already blocked, and may even have been unblocked since.
		c.run.out = reply.Writer{Proto: c.run.out.Proto}
		c.reply()
		c.phase.to(ended)
		c.run.blocked.Retry()
	case c.moved && c.env.topology().Epoch == c.topo.Epoch:
		c.phase.to(awaitingTopology)
	default:
		c.noWorkspace = c.noWorkspace || c.run.diverged
		c.beginAttempt()
	}
}

// HandleLeaseLoss fails the call because the node may no longer serve and may never hear from the participants again.
func (c *Coordinator) Fence() {
	if c.phase >= committing && c.phase != aborting && c.phase != awaitingTopology {
		return
	}
	if c.failure == "" {
		c.failure, c.mustAbort = ErrDown, true
	}
	if c.mayBePreparedRemotely() {
		c.fail(ErrUnknown)
	} else if c.phase >= committing {
		c.fail(ErrDown)
	}
	if c.phase == awaitingTopology {
		c.phase.to(ended)
	}
	c.proceed()
}

// HandlePanic handles a panic in the program or the coordinator. It aborts the saga unless it has already committed.
func (c *Coordinator) Fail() {
	c.posted = false
	switch {
	case c.phase == concluding && c.replied && !c.writes(): // Some participants have already been released.
		c.release()
	case c.phase < committing:
		c.failure, c.mustAbort = ErrRolledBack, true
	case c.phase == committing:
		c.reply()
		c.broadcastDecision(engine.RequestCommit)
	case c.phase == aborting:
		c.abort()
	}
	c.proceed()
}
