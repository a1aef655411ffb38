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
	} else if i := c.links.from(a.From, c.env); i >= 0 {
		c.take(i, a)
	}
	c.yield()
	c.proceed()
}

// yield ends the attempt if it may be part of a circle.
func (c *Coordinator) yield() {
	if c.wounded && c.Stuck() {
		c.over = true
	}
}

// take notes what a participant has answered, or why it will not. What follows from that is
// for proceed.
func (c *Coordinator) take(i int, a *engine.SagaResponse) {
	l := &c.links[i]
	switch a.Kind {
	case engine.ResponseWaiting:
		l.stuck = l.waiting && l.kind == engine.RequestRun
	case engine.ResponseRan:
		if a.Round == l.round && c.settle(l, engine.RequestRun) {
			l.wrote, c.errs = l.wrote || a.Wrote, c.errs+a.Errs
			l.out, l.ends = c.keep(a)
		}
	case engine.ResponseFailed:
		if a.Round == l.round && c.settle(l, engine.RequestRun) {
			c.stepFailed()
		}
	case engine.ResponseWrongNode:
		if a.Round == l.round && c.settle(l, engine.RequestRun) {
			c.moved, c.over = true, true
		}
	case engine.ResponseInDoubt:
		if a.Round == l.round && c.settle(l, engine.RequestRun) {
			c.failure, c.over = ErrDown, true
		}
	case engine.ResponseTooLarge:
		if a.Round == l.round && c.settle(l, engine.RequestRun) {
			c.exceeded()
		}
	case engine.ResponseAborted:
		c.abortedAt(l)
	case engine.ResponseCommitted:
		c.committedAt(l, a.OutcomeRetained)
	case engine.ResponseLost, engine.ResponseDown, engine.ResponseUnreachable, engine.ResponsePartitioned:
		c.missed(l, a.Kind)
	}
}

// stepFailed ends an attempt of which a step has failed. If the step was left for the end by a script with a workspace,
// the script runs again without one, so that it sees the error at the command that causes it.
func (c *Coordinator) stepFailed() {
	if c.phase == concluding && c.run.copies {
		c.run.misled = true
	} else {
		c.failure = ErrUndone
	}
	c.over = true
}

// settle ends the waiting for an answer to an order of this kind; false if
// nobody waits for it.
func (c *Coordinator) settle(l *link, kind engine.RequestKind) bool {
	if !l.waiting || l.kind != kind {
		return false
	}
	l.waiting, l.stuck = false, false
	l.pay(c.env, c.era)
	c.waiting--
	return true
}

// missed is where an order has not reached its participant.
func (c *Coordinator) missed(l *link, why engine.ResponseKind) {
	switch {
	case c.phase < committing:
		c.settle(l, l.kind)
		l.lost = true
		if c.failure == "" {
			c.failure = ErrDown
		}
		c.over = true
	case why != engine.ResponseLost && c.phase == committing:
		c.keepFor(l)
	case why == engine.ResponseUnreachable: // it will be reached, or be down or cut off
	default: // it is gone, or asks this node when it is back, and is told to abort
		c.settle(l, l.kind)
	}
}

// keepFor is where a participant cannot be reached that was to commit. It may ask the others how
// the saga has ended long after they would have forgotten that, so they are told to remember;
// then the saga need not hold up its era any more.
func (c *Coordinator) keepFor(away *link) {
	if away.owed == 0 && away.waiting {
		_, as := c.env.topology().Successor(away.incarnation)
		away.owed = cmp.Or(as, away.incarnation)
		c.env.Eras.Owe(away.owed, c.era)
	}
	if !c.kept {
		c.kept = true
		for i := range c.links {
			if l := &c.links[i]; l != away && l.reached {
				c.sendEnd(i, engine.RequestCommit)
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
			o := c.head(engine.RequestCommit)
			o.RetainOutcome = true
			c.port.SendRequest(c.links[i].to, c.links[i].incarnation, o)
		}()
	}
}

// abortedAt is where a participant will never prepare the attempt.
func (c *Coordinator) abortedAt(l *link) {
	c.refused = c.refused || l.to != c.topo.Self
	if c.phase < committing {
		c.settle(l, l.kind)
		c.over = true
		return
	}
	if c.phase == aborting && c.settle(l, engine.RequestAbort) && c.refused && c.failure != "" {
		c.fail(c.failure)
	}
}

// committedAt is where a participant has committed: as it was told, or as all have decided
// who could not reach this node for a while. If all are to keep the outcome, an answer without
// kept is to an earlier order, and the last one may be lost.
func (c *Coordinator) committedAt(l *link, kept bool) {
	if c.phase == committing {
		if kept || !c.kept {
			c.settle(l, engine.RequestCommit)
		}
		return
	}
	c.run.stop()
	c.fail(ErrUnknown) // what it has answered is not known
	c.phase.to(committing)
	c.tell(engine.RequestCommit)
}

// fail answers the client with an error.
func (c *Coordinator) fail(why reply.Error) {
	if c.answered {
		return
	}
	c.answered, c.failed = true, true
	c.noteFailedParticipants()
	out := reply.Writer{Proto: c.run.out.Proto}
	out.Error(why)
	c.port.Reply(&out, nil)
}

// abort ends an attempt. Where others may be prepared, nothing is known to be undone before
// one of them has said that it will never commit; and the participant on this node, which
// counts as prepared if the node goes down, waits for that.
func (c *Coordinator) abort() {
	c.run.stop()
	c.phase.to(aborting)
	c.over = false
	voting := c.voting()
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
		if l.reached && (!voting || l.to != c.topo.Self) {
			c.sendEnd(i, engine.RequestAbort)
		}
	}
}

// voting tells whether a participant on another node may be prepared.
func (c *Coordinator) voting() bool {
	return !c.refused && slices.ContainsFunc(c.links, func(l link) bool { return l.voted && l.reached && l.to != c.topo.Self })
}

// aborted is when all have answered who were told to abort.
func (c *Coordinator) aborted() {
	if i := c.links.unaborted(c.topo.Self); i >= 0 {
		if !c.voting() || !c.links.promised(c.env.topology()) {
			c.sendEnd(i, engine.RequestAbort)
			return
		}
		// All others went down or are cut off that were asked to prepare, and some may be back with what they have promised. Until
		// then the participant on this node keeps its keys.
		c.port.SendRequest(c.links[i].to, c.links[i].incarnation, c.head(engine.RequestResolve))
	}
	switch {
	case c.voting(): // all that were asked have gone down or are cut off: they may have committed before
		c.inDoubt = true
		c.fail(ErrUnknown)
		c.phase.to(ended)
	case c.failure != "":
		c.fail(c.failure)
		c.phase.to(ended)
	case c.run.long, c.run.misled && c.call.Batch != nil:
		c.phase.to(ended)
		c.leaver.Leave()
	case c.told: // the client waits already, and perhaps not any more
		c.run.out = reply.Writer{Proto: c.run.out.Proto}
		c.reply()
		c.phase.to(ended)
		c.run.blocked.Anew()
	case c.moved && c.env.topology().Epoch == c.topo.Epoch:
		c.phase.to(resting)
	default:
		c.misled = c.misled || c.run.misled
		c.begin()
	}
}

// Fence ends what the client waits for, as the node may not serve any more: others
// may never be heard of again.
func (c *Coordinator) Fence() {
	if c.phase >= committing && c.phase != aborting && c.phase != resting {
		return
	}
	if c.failure == "" {
		c.failure, c.over = ErrDown, true
	}
	if c.voting() {
		c.fail(ErrUnknown)
	} else if c.phase >= committing {
		c.fail(ErrDown)
	}
	if c.phase == resting {
		c.phase.to(ended)
	}
	c.proceed()
}

// Fail ends a saga whose program, or whose coordinator, has panicked: it is aborted, unless it
// was committed.
func (c *Coordinator) Fail() {
	c.posted = false
	switch {
	case c.phase == concluding && c.answered && !c.writes(): // some participants have been released
		c.release()
	case c.phase < committing:
		c.failure, c.over = ErrUndone, true
	case c.phase == committing:
		c.reply()
		c.tell(engine.RequestCommit)
	case c.phase == aborting:
		c.abort()
	}
	c.proceed()
}
