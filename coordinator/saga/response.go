package saga

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// HandleResponse processes a participant's response.
func (c *Coordinator) HandleResponse(resp *engine.SagaResponse) {
	if resp.Attempt != c.attempt && resp.Attempt != 0 || c.phase == ended {
		return
	}
	if resp.Kind == engine.ResponseWound {
		c.wounded = true
	} else if i := c.participants.indexOfIncarnation(resp.From, c.env); i >= 0 {
		c.recordResponse(i, resp)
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

// recordResponse records a participant's response, or the reason why there will be none. The caller must then call
// proceed to act on it.
func (c *Coordinator) recordResponse(i int, resp *engine.SagaResponse) {
	p := &c.participants[i]
	switch resp.Kind {
	case engine.ResponseWaiting:
		p.waitsForLocks = p.waiting && p.kind == engine.RequestRun
	case engine.ResponseRan:
		if resp.Round == p.round && c.markResponded(p, engine.RequestRun) {
			p.wrote, c.errs = p.wrote || resp.Wrote, c.errs+resp.Errs
			p.out, p.ends = c.saveReplies(resp)
		}
	case engine.ResponseFailed:
		if resp.Round == p.round && c.markResponded(p, engine.RequestRun) {
			c.stepFailed()
		}
	case engine.ResponseWrongNode:
		if resp.Round == p.round && c.markResponded(p, engine.RequestRun) {
			c.moved, c.mustAbort = true, true
		}
	case engine.ResponseInDoubt:
		if resp.Round == p.round && c.markResponded(p, engine.RequestRun) {
			c.failure, c.mustAbort = ErrDown, true
		}
	case engine.ResponseTooLarge:
		if resp.Round == p.round && c.markResponded(p, engine.RequestRun) {
			c.onRoundTooLarge()
		}
	case engine.ResponseAborted:
		c.onAborted(p)
	case engine.ResponseCommitted:
		c.onCommitted(p, resp.OutcomeRetained)
	case engine.ResponseLost, engine.ResponseDown, engine.ResponseUnreachable, engine.ResponsePartitioned:
		c.onUndelivered(p, resp.Kind)
	}
}

// stepFailed aborts an attempt in which a step has failed. If the step was a deferred write from a script's workspace,
// the script runs again without a workspace, so that it sees the error at the command that causes it.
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
func (c *Coordinator) markResponded(p *participantState, kind engine.RequestKind) bool {
	if !p.waiting || p.kind != kind {
		return false
	}
	p.waiting, p.waitsForLocks = false, false
	p.releaseEraHold(c.env, c.era)
	c.waiting--
	return true
}

// onUndelivered handles a request that could not reach its participant.
func (c *Coordinator) onUndelivered(p *participantState, reason engine.ResponseKind) {
	switch {
	case c.phase < committing:
		c.markResponded(p, p.kind)
		p.lost = true
		if c.failure == "" {
			c.failure = ErrDown
		}
		c.mustAbort = true
	case reason != engine.ResponseLost && c.phase == committing:
		c.retainOutcomeFor(p)
	case reason == engine.ResponseUnreachable:
		// Wait until the participant responds or is declared down or partitioned.
	default: // Stop waiting. The participant is gone, or will be told to abort when it returns and contacts this node.
		c.markResponded(p, p.kind)
	}
}

// retainOutcomeFor handles a participant that cannot be told to commit. That participant may ask the others for the
// outcome long after they would normally have forgotten it, so they are told to retain it. Once they have acknowledged,
// the saga leaves its era (see participant.Eras), so that the outcomes of other sagas can be forgotten.
func (c *Coordinator) retainOutcomeFor(unreachable *participantState) {
	if unreachable.heldFor == 0 && unreachable.waiting {
		_, successor := c.env.topology().Successor(unreachable.incarnation)
		unreachable.heldFor = cmp.Or(successor, unreachable.incarnation)
		c.env.Eras.Hold(unreachable.heldFor, c.era)
	}
	if !c.retainOutcome {
		c.retainOutcome = true
		for i := range c.participants {
			if p := &c.participants[i]; p != unreachable && p.mayHaveArrived {
				c.sendDecision(i, engine.RequestCommit)
			}
		}
	}
}

// RetainOutcome tells the participants of a committed saga to retain the outcome. It is called before a coordinator is
// abandoned, because a participant that missed the commit will ask the others. One request is sent to each participant,
// even if an earlier send panics.
func (c *Coordinator) RetainOutcome() {
	if c.phase != committing {
		return
	}
	for i := range c.participants {
		func() {
			defer func() { _ = recover() }()
			req := c.newRequest(engine.RequestCommit)
			req.RetainOutcome = true
			c.port.SendRequest(c.participants[i].member, c.participants[i].incarnation, req)
		}()
	}
}

// onAborted handles a participant that will never prepare the attempt.
func (c *Coordinator) onAborted(p *participantState) {
	c.refused = c.refused || p.member != c.topo.Self
	if c.phase < committing {
		c.markResponded(p, p.kind)
		c.mustAbort = true
		return
	}
	if c.phase == aborting && c.markResponded(p, engine.RequestAbort) && c.refused && c.failure != "" {
		c.replyWithError(c.failure)
	}
}

// onCommitted handles a participant that has committed, either on request or because the participants decided the
// outcome while they could not reach this node. Once the participants have been asked to retain the outcome, a response
// with retained set to false is ignored. Such a response answers an earlier request, and the request to retain may have
// been lost.
func (c *Coordinator) onCommitted(p *participantState, retained bool) {
	if c.phase == committing {
		if retained || !c.retainOutcome {
			c.markResponded(p, engine.RequestCommit)
		}
		return
	}
	c.run.stop()
	c.replyWithError(ErrUnknown) // The results of its steps are unknown.
	c.phase.to(committing)
	c.broadcastDecision(engine.RequestCommit)
}

// replyWithError replies to the client with an error, unless it already has a reply.
func (c *Coordinator) replyWithError(reason reply.Error) {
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
		c.replyWithError(c.failure)
	}
	for i := range c.participants {
		// A participant that failed over to this node may have reported a commit during the previous sendDecision.
		if c.phase != aborting {
			return
		}
		p := &c.participants[i]
		if p.waiting {
			p.waiting = false
			c.waiting--
		}
		if p.mayHaveArrived && (!voting || p.member != c.topo.Self) {
			c.sendDecision(i, engine.RequestAbort)
		}
	}
}

// mayBePreparedRemotely reports whether a participant on another node may be prepared while none has refused.
func (c *Coordinator) mayBePreparedRemotely() bool {
	return !c.refused && slices.ContainsFunc(c.participants, func(p participantState) bool {
		return p.prepareSent && p.mayHaveArrived && p.member != c.topo.Self
	})
}

// finishAbort runs once every participant that was told to abort has responded. It fails, escalates or retries the
// call.
func (c *Coordinator) finishAbort() {
	if i := c.participants.indexToAbort(c.topo.Self); i >= 0 {
		if !c.mayBePreparedRemotely() || !c.participants.mayHaveVoted(c.env.topology()) {
			c.sendDecision(i, engine.RequestAbort)
			return
		}
		// Every remote participant that was asked to prepare is down or partitioned, and some may come back with a yes
		// vote. The local participant keeps its locks until then.
		c.port.SendRequest(c.participants[i].member, c.participants[i].incarnation, c.newRequest(engine.RequestResolve))
	}
	switch {
	case c.mayBePreparedRemotely():
		// Every remote participant that was asked to prepare is down or partitioned, and may have committed.
		c.inDoubt = true
		c.replyWithError(ErrUnknown)
		c.phase.to(ended)
	case c.failure != "":
		c.replyWithError(c.failure)
		c.phase.to(ended)
	case c.run.escalated, c.run.diverged && c.call.Batch != nil:
		c.phase.to(ended)
		// A batch of scripts cannot run without its workspace, so it is split instead of being retried.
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

// HandleLeaseLoss fails the call because the node has lost its lease and might never hear from the participants again.
// It does nothing if the saga is already committing or has ended.
func (c *Coordinator) HandleLeaseLoss() {
	if c.phase >= committing && c.phase != aborting && c.phase != awaitingTopology {
		return
	}
	if c.failure == "" {
		c.failure, c.mustAbort = ErrDown, true
	}
	if c.mayBePreparedRemotely() {
		c.replyWithError(ErrUnknown)
	} else if c.phase >= committing {
		c.replyWithError(ErrDown)
	}
	if c.phase == awaitingTopology {
		c.phase.to(ended)
	}
	c.proceed()
}

// HandlePanic handles a panic in the program or the coordinator. It aborts the saga unless it has already committed.
func (c *Coordinator) HandlePanic() {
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
