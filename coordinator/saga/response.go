package saga

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Answer takes an answer of a participant.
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

// yield ends the attempt if it may be part of a circle.
func (c *Coordinator) abortIfWounded() {
	if c.wounded && c.WaitsForLocks() {
		c.mustAbort = true
	}
}

// take notes what a participant has answered, or why it will not. What follows from that is
// for proceed.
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

// stepFailed ends an attempt of which a step has failed. If the step was left for the end by a script with a workspace,
// the script runs again without one, so that it sees the error at the command that causes it.
func (c *Coordinator) stepFailed() {
	if c.phase == concluding && c.run.useWorkspace {
		c.run.diverged = true
	} else {
		c.failure = ErrRolledBack
	}
	c.mustAbort = true
}

// settle ends the waiting for an answer to an order of this kind; false if
// nobody waits for it.
func (c *Coordinator) markResponded(l *link, kind engine.RequestKind) bool {
	if !l.waiting || l.kind != kind {
		return false
	}
	l.waiting, l.waitsForLocks = false, false
	l.releaseEraHold(c.env, c.era)
	c.waiting--
	return true
}

// missed is where an order has not reached its participant.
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
	case reason == engine.ResponseUnreachable: // it will be reached, or be down or cut off
	default: // it is gone, or asks this node when it is back, and is told to abort
		c.markResponded(l, l.kind)
	}
}

// keepFor is where a participant cannot be reached that was to commit. It may ask the others how
// the saga has ended long after they would have forgotten that, so they are told to remember;
// then the saga need not hold up its era any more.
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

// KeepOutcome tells the participants of a saga that is committed to keep that, as its coordinator is given up: one that it has not
// told will ask the others. Each is tried once, whatever panics.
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

// abortedAt is where a participant will never prepare the attempt.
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

// committedAt is where a participant has committed: as it was told, or as all have decided
// who could not reach this node for a while. If all are to keep the outcome, an answer without
// kept is to an earlier order, and the last one may be lost.
func (c *Coordinator) onCommitted(l *link, retained bool) {
	if c.phase == committing {
		if retained || !c.retainOutcome {
			c.markResponded(l, engine.RequestCommit)
		}
		return
	}
	c.run.stop()
	c.fail(ErrUnknown) // what it has answered is not known
	c.phase.to(committing)
	c.broadcastDecision(engine.RequestCommit)
}

// fail answers the client with an error.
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

// abort ends an attempt. Where others may be prepared, nothing is known to be undone before
// one of them has said that it will never commit; and the participant on this node, which
// counts as prepared if the node goes down, waits for that.
func (c *Coordinator) abort() {
	c.run.stop()
	c.phase.to(aborting)
	c.mustAbort = false
	voting := c.mayBePreparedRemotely()
	if c.failure != "" && !voting {
		c.fail(c.failure)
	}
	for i := range c.links {
		if c.phase != aborting { // a participant that this node has taken over has answered at once that all have committed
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

// voting tells whether a participant on another node may be prepared.
func (c *Coordinator) mayBePreparedRemotely() bool {
	return !c.refused && slices.ContainsFunc(c.links, func(l link) bool { return l.prepareSent && l.mayHaveArrived && l.to != c.topo.Self })
}

// aborted is when all have answered who were told to abort.
func (c *Coordinator) finishAbort() {
	if i := c.links.indexToAbort(c.topo.Self); i >= 0 {
		if !c.mayBePreparedRemotely() || !c.links.mayHaveVoted(c.env.topology()) {
			c.sendDecision(i, engine.RequestAbort)
			return
		}
		// All others went down or are cut off that were asked to prepare, and some may be back with what they have promised. Until
		// then the participant on this node keeps its keys.
		c.port.SendRequest(c.links[i].to, c.links[i].incarnation, c.newRequest(engine.RequestResolve))
	}
	switch {
	case c.mayBePreparedRemotely(): // all that were asked have gone down or are cut off: they may have committed before
		c.inDoubt = true
		c.fail(ErrUnknown)
		c.phase.to(ended)
	case c.failure != "":
		c.fail(c.failure)
		c.phase.to(ended)
	case c.run.escalated, c.run.diverged && c.call.Batch != nil:
		c.phase.to(ended)
		c.escalator.Escalate()
	case c.blockReported: // the client waits already, and perhaps not any more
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

// Fence ends what the client waits for, as the node may not serve any more: others
// may never be heard of again.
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

// Fail ends a saga whose program, or whose coordinator, has panicked: it is aborted, unless it
// was committed.
func (c *Coordinator) Fail() {
	c.posted = false
	switch {
	case c.phase == concluding && c.replied && !c.writes(): // some participants have been released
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
