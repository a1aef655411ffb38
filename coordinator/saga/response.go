package saga

import (
	"slices"

	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// HandleResponse processes a response from a node or from the home.
func (c *Coordinator) HandleResponse(resp *engine.SagaResponse) {
	if resp.Attempt != c.attempt && resp.Attempt != 0 || c.phase == ended {
		return
	}
	switch resp.Kind {
	case engine.ResponseWound:
		c.wounded = true
	case engine.ResponseBegun, engine.ResponseDecided, engine.ResponseHomeRefused:
		c.recordHomeResponse(resp)
	default:
		if i := c.nodes.indexOfIncarnation(resp.From); i >= 0 {
			c.recordResponse(i, resp)
		}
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

// recordResponse records a node's response, or the reason why there will be none. The caller must then call
// proceed to act on it.
func (c *Coordinator) recordResponse(i int, resp *engine.SagaResponse) {
	node := &c.nodes[i]
	switch resp.Kind {
	case engine.ResponseIdle:
		if !node.waiting {
			node.silentSince = 0
		}
	case engine.ResponseWaiting:
		node.waitsForLocks, node.silentSince = node.waiting && node.kind == engine.RequestRun, 0
	case engine.ResponseRan:
		if resp.Round == node.round && c.markResponded(node, engine.RequestRun) {
			node.wrote, c.errs = node.wrote || resp.Wrote, c.errs+resp.Errs
			node.out, node.ends = c.saveReplies(resp)
		}
	case engine.ResponseFailed:
		if resp.Round == node.round && c.markResponded(node, engine.RequestRun) {
			c.stepFailed()
		}
	case engine.ResponseRejected:
		if resp.Round == node.round && c.markResponded(node, engine.RequestRun) {
			c.delayRetry, c.mustAbort = true, true
		}
	case engine.ResponseInDoubt:
		if resp.Round == node.round && c.markResponded(node, engine.RequestRun) {
			c.failure, c.mustAbort = ErrDown, true
		}
	case engine.ResponseTooLarge:
		if resp.Round == node.round && c.markResponded(node, engine.RequestRun) {
			c.onRoundTooLarge()
		}
	case engine.ResponseAborted, engine.ResponseStillPrepared:
		if c.markResponded(node, engine.RequestAbort) {
			node.mayBePrepared = false
			c.stillPrepared = c.stillPrepared || resp.Kind == engine.ResponseStillPrepared
		}
	case engine.ResponseLost, engine.ResponseDown, engine.ResponseUnreachable, engine.ResponsePartitioned,
		engine.ResponseUnsent:
		c.onUndelivered(node, resp.Kind)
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
func (c *Coordinator) markResponded(node *nodeState, kind engine.RequestKind) bool {
	if !node.waiting || node.kind != kind {
		return false
	}
	node.waiting, node.waitsForLocks = false, false
	c.waiting--
	return true
}

// onUndelivered handles a request that could not reach its node.
func (c *Coordinator) onUndelivered(node *nodeState, reason engine.ResponseKind) {
	switch {
	case c.phase < deciding:
		c.markResponded(node, node.kind)
		node.lost = reason != engine.ResponseUnsent
		c.abortUndelivered(reason)
	case reason == engine.ResponseUnreachable, reason == engine.ResponseUnsent:
		// Wait until the node responds or is declared down or partitioned.
	default: // Stop waiting. A prepared participant learns of the abort from the home.
		c.markResponded(node, node.kind)
	}
}

// abortUndelivered aborts an attempt because one of its requests could not be delivered. The call is retried if it may
// succeed soon, and fails otherwise.
func (c *Coordinator) abortUndelivered(reason engine.ResponseKind) {
	c.mustAbort = true
	switch {
	case reason == engine.ResponseUnsent, reason == engine.ResponseRejected,
		reason == engine.ResponseLost && c.env.Topology.Load().Epoch != c.topo.Epoch:
		c.delayRetry = true
	case c.failure == "":
		c.failure = ErrDown
	}
}

// replyWithError replies to the client with an error, unless it already has a reply.
func (c *Coordinator) replyWithError(reason reply.Error) {
	if c.replied {
		return
	}
	c.replied, c.failed = true, true
	c.noteFailedNodes()
	out := reply.Writer{Proto: c.run.out.Proto}
	out.Error(reason)
	c.port.Reply(&out, nil)
}

// abort aborts the current attempt. The home logs nothing, because it presumes that an undecided transaction aborts.
func (c *Coordinator) abort() {
	c.run.stop()
	c.phase.to(aborting)
	c.mustAbort, c.home.waiting = false, false
	c.notifyHome(engine.RequestCancel)
	for i := range c.nodes {
		node := &c.nodes[i]
		if c.markResponded(node, node.kind); node.mayHaveArrived {
			c.dispatch(i, c.abortRequest(i))
		}
	}
	if c.failure != "" && !c.mayStillCommit() {
		c.replyWithError(c.failure)
	}
}

// abortRequest returns the request that rolls back all branches on node i.
func (c *Coordinator) abortRequest(i int) *engine.SagaRequest {
	req := c.newRequest(engine.RequestAbort)
	req.Txn, req.WillRetry = c.txn, c.failure == ""
	req.Participants = c.appendShardsOf(req.Participants, c.nodes[i].member)
	return req
}

// mayStillCommit reports whether an aborted attempt could be committed by the sweep of a home that has lost its data. A
// home with a replica or a disk is trusted not to lose it. Otherwise every node must have confirmed the abort.
func (c *Coordinator) mayStillCommit() bool {
	if !slices.ContainsFunc(c.nodes, func(node nodeState) bool { return node.mayBePrepared }) {
		return c.stillPrepared
	}
	topo := c.env.Topology.Load()
	home := topo.AssignmentOf(c.txn.Home)
	primary := topo.Member(home.Primary)
	durable := primary != nil && (primary.DiskID != 0 || topo.CanFailOver(home.Primary))
	return c.stillPrepared || !durable || c.txn.Epoch < home.LostBefore
}

// finishAbort runs once every node has confirmed the abort or has become unavailable. It fails, escalates or
// retries the call.
func (c *Coordinator) finishAbort() {
	switch {
	case c.mayStillCommit():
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
	case c.delayRetry && c.env.Topology.Load().Epoch == c.topo.Epoch:
		c.phase.to(backingOff)
	default:
		c.noWorkspace = c.noWorkspace || c.run.diverged
		c.beginAttempt()
	}
}

// HandleLeaseLoss fails the call because the node has lost its lease and might never hear from the other nodes again.
// It does nothing if the outcome is settled or is about to be settled on this node.
func (c *Coordinator) HandleLeaseLoss() {
	switch {
	case c.phase == deciding && c.home.member != c.topo.Self:
		c.giveUpDeciding()
		return
	case c.phase == deciding, c.phase == committing, c.phase == ended:
		return
	case c.failure == "":
		c.failure, c.mustAbort = ErrDown, true
	}
	if c.proceed(); c.mayStillCommit() {
		c.replyWithError(ErrUnknown)
	} else if c.phase > committing {
		c.replyWithError(c.failure)
	}
	if c.phase == backingOff {
		c.phase.to(ended)
	}
}

// HandlePanic handles a panic in the program or the coordinator. It aborts the saga unless it may have committed.
func (c *Coordinator) HandlePanic() {
	c.posted = false
	switch {
	case c.phase == concluding && c.replied && !c.writes(): // Some nodes have already been released.
		c.finishReadOnly()
	case c.phase < deciding:
		c.failure, c.mustAbort = ErrRolledBack, true
	case c.phase == deciding:
		c.giveUpDeciding()
	case c.phase == aborting:
		c.abort()
	}
	c.proceed()
}
