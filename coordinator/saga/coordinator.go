package saga

import (
	"cmp"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/commit"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// Port connects a Coordinator to the nodes of its participants and to its client. Its methods must not call back into
// the Coordinator.
type Port interface {
	// SendRequest sends a request to the given incarnation of a member. It does not retain
	// the request. It returns the response if one is available immediately, which is the case if the node is
	// unreachable, or is local and need not wait.
	SendRequest(to topology.MemberNumber, id topology.IncarnationID, req *engine.SagaRequest) *engine.SagaResponse
	// SendMessage sends a message of the commit protocol through the output gate. It does not retain the message, which
	// may be lost.
	SendMessage(m *txn.Message)
	// Post runs f on the client connection's goroutine, and then arranges for PostDone to be called.
	Post(f func())
	// Background is like Post, but runs f, which may block, on a goroutine of its own.
	Background(f func())
	// Blocked announces that the next posted function blocks the client. From then on, the client's reply is delivered
	// through b.
	Blocked(b *Blocked)
	// Reply runs the functions that the program deferred and then sends the reply to the client. It is called once. For
	// a blocked client, out is empty.
	Reply(out *reply.Writer, deferred []func())
}

// Escalator is implemented by a Port that may run on an event loop. If OnEventLoop reports true, a program that takes
// too long is rolled back, and Escalate restarts the call off the event loop. If the call is a batch, Escalate splits
// it and runs its calls individually.
type Escalator interface {
	OnEventLoop() bool
	Escalate()
}

// Handoff identifies the key that a shard has locked on behalf of a resumed blocking call.
type Handoff struct {
	DB  int
	Key []byte
}

// Coordinator runs one call as a distributed transaction. It connects the call's program to the commit protocol: it
// passes the program's steps to a commit.Attempt, carries out that attempt's actions through a Port, and runs the
// program again if the attempt aborts. It is a state machine that does no I/O, and is driven by Start, Tick, PostDone
// and the Handle methods. It is not safe for concurrent use.
type Coordinator struct {
	env       *Env
	port      Port
	escalator Escalator // nil if the program has no time limit
	call      *Call
	id        engine.SagaID
	handoff   *Handoff
	tally     sagaTally

	phase       phase
	client      clientState
	failure     reply.Error // the error with which the coordinator has given up on the call, or ""
	waited      bool        // see HasWaited
	spansNodes  bool        // see SpansNodes
	wounds      int         // see Wounds
	caution     int         // see speculationBackoff
	noWorkspace bool        // A workspace diverged from the shards, so later attempts run without one.
	// largeInput is set once an attempt has exceeded the reply limit in a round that only fetched the program's input.
	// Later attempts exempt such rounds from the limit.
	largeInput bool
	undoPoint  undoPoint // belongs to another goroutine in the phase awaitingPoint

	restarts      int  // the number of attempts whose time was outdated
	locksFirst    bool // see lockFirst
	discoversKeys bool // The program may use keys that its footprint lacks, which are recorded in used.
	used          usedKeys

	// The current attempt.
	time        callTime
	attempt     commit.Attempt
	run         *run
	sharedLocks bool       // see engine.SagaRequest.ReadOnly
	unlocked    knownLocks // the locks that are left for the first round to take
	round       round

	// Memory that each attempt reuses, as does the next call after ResetCoordinator.
	planRun   run       // for run, if the call is a Plan
	footprint footprint // for the keys of unlocked
	script    scriptMemory
}

// phase is the state of a Coordinator.
type phase uint8

const (
	notStarted    phase = iota
	attempting          // An attempt is in progress.
	posted              // The attempt is paused while a function runs on the client connection's goroutine.
	backingOff          // The next attempt waits for a tick, which a new topology also triggers.
	awaitingPoint       // The next attempt waits for a restore point; see Tx.NoteFlush.
	ended
)

// clientState says what the client has been told.
type clientState uint8

const (
	clientWaiting clientState = iota
	clientBlocked             // The gateway knows that the client is blocked.
	clientReplied             // The client has the program's reply.
	clientFailed              // The client has an error from the coordinator.
)

// NewCoordinator returns a coordinator for a call, which must own its memory. The handoff is nil unless the call is
// being resumed after blocking.
func (e *Env) NewCoordinator(id engine.SagaID, call *Call, port Port, handoff *Handoff) *Coordinator {
	c := &Coordinator{}
	e.ResetCoordinator(c, id, call, port)
	c.handoff = handoff
	return c
}

// ResetCoordinator reinitializes c for another call, keeping its buffers. c must be new or have ended.
func (e *Env) ResetCoordinator(c *Coordinator, id engine.SagaID, call *Call, port Port) {
	escalator, _ := port.(Escalator)
	if escalator != nil && !escalator.OnEventLoop() {
		escalator = nil
	}
	*c = Coordinator{
		env: e, port: port, call: call, id: id, escalator: escalator,
		attempt: c.attempt, round: round{locations: c.round.locations}, planRun: c.planRun,
		used: usedKeys{names: c.used.names[:0], dbs: c.used.dbs[:0]}, footprint: c.footprint, script: c.script,
	}
	c.footprint.env = e
}

// UsesPlan reports whether the call runs as a Plan. Only such calls benefit from reusing an ended coordinator.
func (e *Env) UsesPlan(call *Call) bool { return e.singleRoundPlan(call) != nil }

// Memory returns the approximate size in bytes of the buffers that ResetCoordinator keeps.
func (c *Coordinator) Memory() int {
	return c.attempt.Memory() + cap(c.planRun.out.Buf) + cap(c.planRun.tx.scratch.Buf) + cap(c.used.names) +
		cap(c.footprint.keys)*keyRefBytes + c.script.size()
}

// Ended reports whether the coordinator has finished all of its work.
func (c *Coordinator) Ended() bool { return c.phase == ended }

// Replied reports whether the client has been sent its reply.
func (c *Coordinator) Replied() bool { return c.client >= clientReplied }

// Failed reports whether the reply is an error from the coordinator instead of the program's reply.
func (c *Coordinator) Failed() bool { return c.client == clientFailed }

// WaitsForLocks reports whether the saga is waiting for another saga's locks.
func (c *Coordinator) WaitsForLocks() bool { return c.phase == attempting && c.attempt.WaitsForLocks() }

// Contended reports whether the saga is waiting for locks, or is aborting because it was wounded.
func (c *Coordinator) Contended() bool { return c.phase == attempting && c.attempt.Contended() }

// Wounds returns how many of the saga's attempts have aborted in favour of an older saga and have been retried.
func (c *Coordinator) Wounds() int { return c.wounds }

// HasWaited reports whether any attempt has waited for another saga's locks.
func (c *Coordinator) HasWaited() bool { return c.waited }

// SpansNodes reports whether any attempt has sent a round to another node.
func (c *Coordinator) SpansNodes() bool { return c.spansNodes }

// UsesTwoPhaseCommit reports whether the latest attempt has been given a transaction ID.
func (c *Coordinator) UsesTwoPhaseCommit() bool {
	return c.phase != notStarted && !c.attempt.ID().IsZero()
}

// Start begins the first attempt.
func (c *Coordinator) Start() {
	c.locksFirst = c.env.contention.locksFirst(c.call)
	c.beginAttempt(0)
	c.proceed()
}

// HandleResponse processes a response from a node or from the home.
func (c *Coordinator) HandleResponse(resp *engine.SagaResponse) {
	c.attempt.HandleResponse(resp)
	c.proceed()
}

// Tick passes a tick to the attempt, or begins the attempt that was backing off. It must be called about every 100 ms.
func (c *Coordinator) Tick() {
	c.countTime()
	if c.call.Abandoned() {
		c.attempt.Abort(commit.CallerFailed)
	}
	c.abortIfSpeculationWaits()
	if c.phase == backingOff {
		c.runAgain(commit.Retry)
	} else {
		c.attempt.Tick()
	}
	c.proceed()
}

// PostDone resumes the saga after the function passed to Port.Post or Port.Background has run.
func (c *Coordinator) PostDone() {
	if c.phase == awaitingPoint {
		c.retry()
	}
	c.unpause()
	c.proceed()
}

// HandleLeaseLoss fails the call because the node has lost its lease and might never hear from the other nodes again.
// It does nothing if the outcome is settled or is about to be settled on this node.
func (c *Coordinator) HandleLeaseLoss() {
	if c.phase == backingOff || c.phase == awaitingPoint {
		c.replyWithError(ErrDown)
		c.phase = ended
		return
	}
	if c.failedSpeculatively() {
		c.replyWithError(ErrDown)
	}
	c.attempt.HandleLeaseLoss()
	c.proceed()
}

// HandlePanic handles a panic in the program or the coordinator. It aborts the saga unless it may have committed.
func (c *Coordinator) HandlePanic() {
	c.unpause()
	c.attempt.HandlePanic()
	if c.attempt.Cause() == commit.CallerFailed {
		c.failure = cmp.Or(c.failure, ErrRolledBack)
	}
	c.proceed()
}

// Abandon ends the coordinator in any phase and unwinds its program. It ignores any panic during the unwinding, because
// such a panic adds no information and must not stop the supervisor.
func (c *Coordinator) Abandon() {
	c.phase = ended
	if c.run != nil {
		defer func() { _ = recover() }()
		c.run.stop()
	}
}

// beginAttempt starts an attempt and a new run of the program. See commit.Config for timeouts.
func (c *Coordinator) beginAttempt(timeouts int) {
	c.phase, c.time, c.round = attempting, callTime{}, round{locations: c.round.locations[:0]}
	c.attempt.Start(commit.Config{
		Env: commitEnv{c.env}, Saga: c.id, Number: c.env.lastAttempt.Add(1), Now: c.call.Now, Timeouts: timeouts,
		LocalHome: c.call.isDelegated(),
	})
	slots := c.attempt.Topology().Slots
	c.call.renewScope(c.attempt.Topology())
	if plan := c.env.singleRoundPlan(c.call); plan != nil && c.handoff == nil {
		c.run, c.unlocked = &c.planRun, knownLocks{}
		c.run.resetForPlan(c.env, c.call, slots, plan)
	} else {
		c.beginProgram(slots)
	}
	c.run.tx.time = &c.time
	if c.locksFirst {
		c.lockFirst()
	}
}

// beginProgram creates the run of a call that has no plan.
func (c *Coordinator) beginProgram(slots *topology.Slots) {
	spec := &c.env.registry.commands[c.call.Cmd.ID]
	c.run = c.env.newRun(c.call, slots, c.escalator != nil,
		c.env.NewWorkspace != nil && spec.Workspace && c.handoff == nil && !c.noWorkspace)
	c.run.topo, c.sharedLocks = c.attempt.Topology(), c.env.sharesLocks(c.call)
	c.discoversKeys = c.env.IsDynamic(c.call) || spec.Workspace || spec.StartSlot != nil
	c.run.memory, c.run.rehearsal.caution, c.run.undoPoint = &c.script, c.caution, c.undoPoint
	if c.locksFirst {
		c.run.used = c.used
	}
	f := &c.footprint
	f.collect(c.call, slots)
	c.unlocked = knownLocks{keys: f.keys, wholeShards: f.wholeShards, handoff: c.handoff}
}

func (c *Coordinator) retry() {
	if c.attempt.Cause() == commit.Wounded {
		c.wounds++
	} else if c.run.rehearsal.speculative {
		c.caution = max(1, c.caution) * speculationBackoff
	}
	c.noteFailedNodes()
	c.noWorkspace = c.noWorkspace || c.run.diverged
	c.beginAttempt(c.attempt.Timeouts())
}

// proceed carries out the attempt's actions until the coordinator has to wait for input.
func (c *Coordinator) proceed() {
	for c.phase == attempting {
		switch action := c.attempt.Next(); action.Kind {
		case commit.Wait:
			c.waited = c.waited || c.attempt.WaitsForLocks()
			c.run.pause()
			return
		case commit.SendRound:
			c.fillRound(action.Request, action.To)
			fallthrough
		case commit.SendRequest:
			action.Request.Time = c.time.millis()
			if action.Request.Kind == engine.RequestCommit && len(c.run.tx.onCommit) > 0 {
				action.Request.OnCommit = c.run.tx.runOnCommit
			}
			c.attempt.Sent(c.port.SendRequest(action.To, action.Incarnation, action.Request))
		case commit.SendMessage:
			c.port.SendMessage(action.Message)
		case commit.Continue:
			c.advance()
		case commit.Ready:
			c.commit()
		case commit.Stop:
			c.stop()
		case commit.ReportCommitted:
			c.countCommit()
			c.run.tx.runOnCommit()
			c.reply()
		case commit.ReportFailed:
			c.reportFailed()
		case commit.ReportUnknown:
			c.reportUnknown()
		case commit.End:
			c.end()
		case commit.Retry, commit.RetryLater:
			c.runAgain(action.Kind)
		}
	}
}

// advance resumes the program until it needs steps or a local call to be run, or has finished.
func (c *Coordinator) advance() {
	switch r := c.run; {
	case !c.checkTime():
	case !c.deliverReplies():
		c.failTooLarge()
	case r.finished || !r.next():
		c.finish()
	case r.localCall != nil:
		r.pause()
		c.post(r.localCall)
	default:
		c.runRound()
	}
}

// finish handles a run that has ended. If it is complete, every lock is held and every change is made, except for those
// of the steps that were deferred to the final round.
func (c *Coordinator) finish() {
	switch r := c.run; {
	case c.time.isOutdated(): // The program has run on, or has read the clock since its last round.
		r.escalated = r.escalated && r.onEventLoop // An actor's script has only exceeded the limit for running on.
		c.used.add(r.finalSteps, r.tx.DB)
		c.restart()
	case r.tooLarge:
		c.failTooLarge()
	case r.limitError != "":
		c.fail(r.limitError)
	case r.needsClient:
		c.attempt.Abort(commit.CallerFailed)
	case r.escalated, r.diverged, r.needsUndoPoint:
		c.attempt.Abort(commit.Restarted)
	case r.undo:
		c.fail(ErrRolledBack)
	case r.blocked != nil && c.client != clientBlocked:
		c.client = clientBlocked
		c.port.Blocked(r.blocked)
		c.post(func() { c.call.Block(r.blocked) }) // finish runs again afterward.
	default:
		c.runFinalRound()
	}
}

// commit completes the reply with the results of the final round, and commits the attempt if the reply is within its
// limit.
func (c *Coordinator) commit() {
	if !c.checkTime() {
		return
	}
	complete := c.deliverReplies()
	if complete && !c.run.finished {
		c.run.next() // The run is a plan, which now writes its reply.
	}
	switch {
	case !complete || c.run.out.Exceeded():
		c.failTooLarge()
	case c.call.Abandoned():
		c.attempt.Abort(commit.CallerFailed)
	default:
		c.attempt.Commit()
	}
}

// fail aborts the attempt, and makes the call fail with the given error instead of being retried.
func (c *Coordinator) fail(reason reply.Error) {
	c.failure = reason
	c.attempt.Abort(commit.CallerFailed)
}

// stop unwinds the program of an attempt that has aborted. If a step was the cause, it decides whether to try again.
func (c *Coordinator) stop() {
	switch cause := c.attempt.Cause(); {
	case cause == commit.TooLarge:
		c.onRoundTooLarge()
	case cause == commit.StepFailed && c.run.finished && c.run.useWorkspace:
		// The step was a deferred write from a script's workspace. The script runs again without one, so that it sees
		// the error at the command that causes it.
		c.run.diverged = true
	case cause == commit.StepFailed:
		c.fail(ErrRolledBack)
	}
	if c.run.irreversible {
		c.fail(ErrInterrupted)
	}
	c.run.stop()
}

// runAgain chooses where and when the call runs next, after an attempt that has had no effect. kind is commit.Retry or
// commit.RetryLater.
func (c *Coordinator) runAgain(kind commit.ActionKind) {
	switch {
	case c.mustReturn() && c.handoff == nil: // The key of a handoff serves no other waiter until the retry has ended.
		c.returnCall()
		c.phase = ended
	case c.run.escalated, c.run.diverged && c.call.Batch != nil:
		// A batch of scripts cannot run without its workspace, so it is split instead of being retried.
		c.phase = ended
		c.escalator.Escalate()
	case c.client != clientWaiting: // The client is already blocked, and may even have been unblocked since.
		c.run.out = reply.Writer{Proto: c.run.out.Proto}
		c.run.blocked.Retry() // This comes first, because the reply would confirm the wait.
		c.reply()
		c.phase = ended
	case c.run.needsUndoPoint:
		c.awaitUndoPoint()
	case kind == commit.RetryLater:
		c.phase = backingOff
	default:
		c.retry()
	}
}

// post runs f on the client connection's goroutine. Because f may use the run, the coordinator carries out no action
// until PostDone, even if the attempt aborts in the meantime.
func (c *Coordinator) post(f func()) {
	c.phase = posted
	c.port.Post(f)
}

func (c *Coordinator) unpause() {
	if c.phase == posted {
		c.phase = attempting
	}
}

// reply sends the program's reply to the client, unless it already has a reply.
func (c *Coordinator) reply() {
	if !c.Replied() {
		c.client = clientReplied
		c.port.Reply(&c.run.out, c.run.tx.deferred)
		if bulk.IsHuge(c.run.out.Buf) { // The port may have adopted the reply.
			c.run.out.Buf = nil
		}
	}
}

// reportFailed ends a call whose attempt has aborted and will not be retried on this node.
func (c *Coordinator) reportFailed() {
	switch {
	case c.failedSpeculatively(): // See end.
	case c.failure == "" && c.mustReturn():
		c.returnCall()
	default:
		c.replyWithError(cmp.Or(c.failure, ErrDown))
	}
}

// end ends the coordinator once its attempt has ended, unless reportFailed has left the call to be retried.
func (c *Coordinator) end() {
	if !c.Replied() && c.failedSpeculatively() {
		c.runAgain(commit.Retry)
		return
	}
	if !c.Replied() { // The attempt has found another reason to fail in the meantime.
		c.reportFailed()
	}
	c.phase = ended
}

// replyWithError replies to the client with an error, unless it already has a reply.
func (c *Coordinator) replyWithError(reason reply.Error) {
	if c.Replied() {
		return
	}
	c.client = clientFailed
	c.noteFailedNodes()
	out := reply.Writer{Proto: c.run.out.Proto}
	out.Error(reason)
	c.port.Reply(&out, nil)
}
