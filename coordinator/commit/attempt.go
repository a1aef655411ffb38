package commit

import (
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// Env tells an Attempt about the node on which it runs.
type Env interface {
	// Topology returns the latest topology that the node has applied.
	Topology() *topology.Topology
	// Elapsed returns a monotonic time in milliseconds.
	Elapsed() int64
	// UnixMilli returns the wall-clock time in Unix milliseconds.
	UnixMilli() int64
	// Fenced reports whether the node has no lease, in which case its shards may have been failed over.
	Fenced() bool
	// IsSlow reports whether a shard of this node has recently run an expensive call.
	IsSlow(shard int) bool
	// ReplyRoom returns the size in bytes that the replies of all nodes to one round may have. It is at least
	// engine.MinMessageBytes.
	ReplyRoom() int
}

// Config describes an attempt.
type Config struct {
	Env  Env
	Saga engine.SagaID
	// Number must be higher than that of any earlier attempt of the saga. See engine.SagaRequest.Attempt.
	Number uint64
	// Now is the time at which the saga began, in Unix milliseconds.
	Now int64
	// Timeouts is the result of Attempt.Timeouts for the saga's previous attempt, or 0.
	Timeouts int
	// LocalHome restricts the home to this node's shards, so that the attempt can commit only through this node's log.
	LocalHome bool
}

// Attempt coordinates one run of a saga. It is not safe for concurrent use.
//
// The attempt proceeds in rounds, in which shards lock keys and run steps. No lock is released before the attempt ends.
// An attempt that writes and involves another node gets a transaction ID from a home, asks all shards to vote in its
// final round, and commits by having the home store the decision. Any other attempt needs neither a home nor votes.
//
// Until the decision, an older saga may wound the attempt (wound-wait). A wounded attempt aborts if it is itself
// waiting for locks. Deadlocks therefore never persist, and an attempt that holds all of its locks always proceeds.
//
// An Attempt maintains the invariants I10 to I13; see check.
type Attempt struct {
	cfg   Config
	topo  *topology.Topology // the topology with which all of the attempt's requests are routed
	began int64              // by Env.Elapsed

	state      state
	id         txn.ID // zero unless the shards are asked to vote
	home       home
	writes     bool       // The attempt has changed data, or its caller expects it to.
	wounded    bool       // An older saga is waiting for one of the attempt's locks.
	cause      Cause      // why the attempt has aborted
	limitReply []byte     // see LimitReply
	outcome    ActionKind // the outcome that has been reported, or Wait
	last       ActionKind // the action with which the attempt has ended

	recipient int    // the index in nodes of the latest request's recipient, or toHome
	errs      uint64 // the number of error replies in the latest round

	timing  engine.Timing // see TakeTiming
	version txn.Version   // the latest version in any response, at which the attempt commits
	buffers
}

// Start begins an attempt with the latest topology. a must be new or have ended, and its memory is reused.
func (a *Attempt) Start(cfg Config) {
	*a = Attempt{cfg: cfg, topo: cfg.Env.Topology(), began: cfg.Env.Elapsed(), state: active, buffers: a.buffers}
	a.buffers.reset(len(a.topo.Assignments))
}

// Topology returns the topology with which the caller must map keys to shards.
func (a *Attempt) Topology() *topology.Topology { return a.topo }

// ID returns the attempt's transaction ID, which is zero unless it has asked for votes.
func (a *Attempt) ID() txn.ID { return a.id }

// LimitReply returns the content of the engine.ResponseTooLarge that has aborted the attempt.
func (a *Attempt) LimitReply() []byte { return a.limitReply }

// Nodes returns the number of nodes whose shards have been enlisted.
func (a *Attempt) Nodes() int { return len(a.nodes) }

// Run starts a round on the nodes of the shards that have been enlisted since the previous round.
func (a *Attempt) Run() { a.startRound(running) }

// Prepare starts the final round, if one is needed. It includes any steps for which shards have been enlisted since the
// previous round, so a saga whose steps are all known in advance needs no other round. writes means that the attempt
// must be treated as a write even if no step has changed anything yet.
func (a *Attempt) Prepare(writes bool) {
	switch a.writes = a.writes || writes; {
	case a.writes && a.involvesOtherNodes():
		a.moveTo(beginning)
		a.askNextHome()
	case a.anyNodeIs(nodeEnlisted), a.mustConfirmLocks():
		a.startRound(preparing)
	default:
		a.moveTo(ready)
	}
}

// Commit commits an attempt that is Ready. The attempt can still abort, for example if the home refuses.
func (a *Attempt) Commit() {
	switch {
	case !a.id.IsZero():
		// Even an attempt that has changed nothing needs a decision. It proves that the home has not aborted the
		// attempt, and therefore that no participant released its locks before the others had read.
		a.decide()
	case a.writes:
		a.commitNodes(committing)
	case len(a.nodes) > 1 && a.cfg.Env.Fenced():
		a.Abort(Unavailable) // This node has no lease, so its reads may be older than those of the other nodes.
	default:
		a.commitNodes(releasing) // There is nothing to decide, because all reads were made under locks that are held.
	}
}

// startRound moves to the state running or preparing. A final round goes to every node, even one without steps, which
// confirms that its shards still hold their locks.
func (a *Attempt) startRound(next state) {
	a.moveTo(next)
	a.replies, a.replyBytes, a.ends, a.errs = a.replies[:0], 0, a.ends[:0], 0
	for i := range a.nodes {
		if n := &a.nodes[i]; n.state == nodeEnlisted || next == preparing {
			n.state = nodeRoundDue
		}
	}
	a.endRoundIfComplete()
}

func (a *Attempt) endRoundIfComplete() {
	switch {
	case !a.allNodesIdle():
	case a.state == running:
		a.moveTo(active)
	default:
		a.moveTo(ready)
	}
}

// decide asks the home to commit the transaction, for which all shards have voted yes.
func (a *Attempt) decide() {
	latest := a.cfg.Env.Topology()
	for i := range a.participants {
		p := &a.participants[i]
		if a.sharesHomeLog(&a.nodes[p.node]) && latest.Assignments[p.Shard].Epoch != p.Epoch {
			a.Abort(ShardMoved) // The branch was not prepared, so its locks are gone.
			return
		}
	}
	a.moveTo(deciding)
	a.home.ask(decideDue)
}

// commitNodes moves to the state committing or releasing. The attempt does not wait for the nodes, whose keys stay
// locked until they are told. If a Commit is lost, the home sends it again. A node that has not prepared finds out when
// it asks the coordinator's node about the saga.
func (a *Attempt) commitNodes(next state) {
	a.moveTo(next)
	a.setAllNodes(nodeCommitDue)
}

// Next returns the next action, and assumes that the caller carries it out.
func (a *Attempt) Next() Action {
	action := a.next()
	if invariants.Enabled {
		a.check(action) // transactions.md, invariants I10, I11, I12 and I13
	}
	return action
}

func (a *Attempt) next() Action {
	switch {
	case a.state == ended:
		return Action{Kind: a.last}
	case a.state == stopping:
		a.moveTo(aborting)
		return Action{Kind: Stop}
	case a.state == releasing && a.outcome == Wait:
		return a.report(ReportCommitted)
	case a.home.due != nothingDue:
		return a.homeRequest()
	}
	for i := range a.nodes {
		if a.nodes[i].isDue() {
			return a.nodeRequest(i)
		}
	}
	switch a.state {
	case active:
		return Action{Kind: Continue}
	case ready:
		return Action{Kind: Ready}
	case committing, releasing:
		// A write is reported after the local shards have been told, so that the output gate holds the reply until
		// their changes have reached the commit position.
		return a.reportAndEnd(ReportCommitted)
	case givingUp:
		return a.reportAndEnd(ReportUnknown)
	case aborting:
		return a.nextWhileAborting()
	}
	return Action{Kind: Wait}
}

func (a *Attempt) report(outcome ActionKind) Action {
	if invariants.Enabled && a.outcome != Wait {
		panic("commit: I13: a second outcome is reported")
	}
	a.outcome = outcome
	return Action{Kind: outcome}
}

// reportAndEnd reports the outcome if that has not been done yet, and ends the attempt otherwise.
func (a *Attempt) reportAndEnd(outcome ActionKind) Action {
	if a.outcome == Wait {
		return a.report(outcome)
	}
	return a.end(End)
}

func (a *Attempt) end(last ActionKind) Action {
	a.moveTo(ended)
	a.last = last
	return Action{Kind: last}
}

// Sent must follow the actions SendRequest and SendRound. resp is the immediate response, or nil if there is none. A
// request is answered immediately if it cannot be sent, or if it is for this node and need not wait.
func (a *Attempt) Sent(resp *engine.SagaResponse) {
	if a.recipient == toHome {
		a.sentToHome(resp)
	} else {
		a.sentToNode(&a.nodes[a.recipient], resp)
	}
}

// HandleResponse processes a response from a node or from the home. It does not retain resp.
func (a *Attempt) HandleResponse(resp *engine.SagaResponse) {
	if resp.Attempt != a.cfg.Number && resp.Attempt != 0 || a.state == ended {
		return
	}
	switch resp.Kind {
	case engine.ResponseWound:
		a.wounded = true
		a.abortIfDeadlockIsPossible()
	case engine.ResponseBegun, engine.ResponseDecided, engine.ResponseHomeRefused:
		a.handleHomeResponse(resp)
	default:
		if n := a.nodeWithIncarnation(resp.From); n != nil {
			a.handleNodeResponse(n, resp)
		}
	}
}

// handleHomeResponse processes the response to a RequestBegin or a RequestDecide, or the reason why it was not sent.
func (a *Attempt) handleHomeResponse(resp *engine.SagaResponse) {
	switch {
	case a.state == beginning && resp.Kind == engine.ResponseBegun:
		a.id = resp.Txn
		a.startRound(preparing)
	case a.state == beginning && resp.Kind == engine.ResponseHomeRefused:
		a.askNextHome()
	case a.state == beginning:
		a.Abort(a.causeOfUndelivered(resp.Kind))
	case a.state == deciding && resp.Kind == engine.ResponseDecided:
		a.home.decision = stored
		a.commitNodes(committing)
	case a.state == deciding:
		a.home.decision = refused
		a.recordIfTimedOut(a.began) // If the attempt was slow, the home may have given up on it.
		a.beginAbort(NotReady)
	}
}

// handleNodeResponse processes a node's response, or the reason why there will be none.
func (a *Attempt) handleNodeResponse(n *node, resp *engine.SagaResponse) {
	switch resp.Kind {
	case engine.ResponseRan, engine.ResponseFailed, engine.ResponseRejected, engine.ResponseInDoubt,
		engine.ResponseTooLarge:
		if n.isInRound() && resp.Round == n.round {
			a.handleRoundResponse(n, resp)
		}
	case engine.ResponseWaiting:
		n.silentSince = 0
		if n.isInRound() {
			n.state = nodeBlocked
			a.abortIfDeadlockIsPossible()
		}
	case engine.ResponseIdle:
		if n.state == nodeIdle {
			n.silentSince = 0
		}
	case engine.ResponseAborted, engine.ResponseStillPrepared:
		n.confirmAbort(resp.Kind)
	default:
		if isUndelivered(resp.Kind) {
			a.handleUndelivered(n, resp.Kind)
		}
	}
}

func (a *Attempt) handleRoundResponse(n *node, resp *engine.SagaResponse) {
	switch n.state = nodeIdle; resp.Kind {
	case engine.ResponseRan:
		n.completedRound, a.writes = n.round, a.writes || resp.Wrote
		a.replyBytes += len(resp.Out)
		if a.replyBytes > engine.MinMessageBytes && a.replyBytes > a.cfg.Env.ReplyRoom() {
			a.limitReply = nil
			a.Abort(TooLarge)
			return
		}
		a.saveReplies(n, resp)
		a.timing.Merge(resp.Timing)
		a.version = a.version.Max(resp.Version)
		a.endRoundIfComplete()
	case engine.ResponseFailed:
		a.Abort(StepFailed)
	case engine.ResponseTooLarge:
		a.limitReply = append(a.limitReply[:0], resp.Out...)
		a.Abort(TooLarge)
	case engine.ResponseRejected:
		a.Abort(NotReady)
	case engine.ResponseInDoubt:
		a.Abort(Unavailable)
	}
}
