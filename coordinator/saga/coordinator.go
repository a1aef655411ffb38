package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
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

// Coordinator runs one call as a distributed transaction. It is a state machine that does no I/O. It is driven by
// Start, Tick, PostDone and the Handle methods, reads the clocks, the lease and the topology through Env, and sends its
// outputs to a Port. It is not safe for concurrent use.
//
// Each run of the program, called an attempt, proceeds in rounds. A round sends each step to its key's primary, where
// the shard locks the key and runs the step. When the program has finished, all shards are asked to vote, unless
// that request was already sent with the program's only round. If all vote yes, the coordinator asks the home to store
// the decision, which commits the saga. See package txn.
//
// Until then, an older call may wound the saga (wound-wait). If a wounded saga is itself waiting for locks, it aborts
// and restarts with its original age. Deadlocks therefore never persist, and a saga that holds all of its locks always
// proceeds.
type Coordinator struct {
	env     *Env
	port    Port
	call    *Call
	id      engine.SagaID
	handoff *Handoff

	phase       phase
	attempt     uint64
	run         *run
	topo        *topology.Topology // the topology used to route the attempt's steps
	nodes       nodeList           // the participants' nodes, in order of first use
	waiting     int                // the number of nodes that have not responded
	posted      bool               // A posted function has not finished yet.
	replied     bool               // The client has its reply.
	noWorkspace bool               // A workspace diverged from the shards, so later attempts run without one.
	failure     reply.Error        // if set, the call fails with this error instead of being retried
	escalator   Escalator          // nil if the program has no time limit
	// largeInput is set once an attempt has exceeded the reply limit in a round that only fetched the program's input.
	// Later attempts exempt such rounds from the limit.
	largeInput bool
	timeouts   int // the number of attempts that timed out on a node or the home

	attemptState
	round
	coordinatorBuffers
}

// attemptState is the coordinator's state for the current attempt.
type attemptState struct {
	began          int64  // when the attempt began, by Liveness.Clock
	txn            txn.ID // the attempt's transaction, once it needs votes
	home           homeState
	sharedLocks    bool // see engine.SagaRequest.ReadOnly
	wounded        bool // An older call is waiting for this saga's locks.
	delayRetry     bool // A shard or a connection is not ready, so an immediate retry would probably fail too.
	mustAbort      bool
	blockReported  bool // The gateway knows that the client is blocked.
	finalRoundSent bool // The round that follows the program has been sent.
	failed         bool // The reply is an error from the coordinator, not from the program.
	stillPrepared  bool // A participant has ignored the abort; see engine.ResponseStillPrepared.
}

// Failed reports whether the reply is an error from the coordinator instead of the program's reply.
func (s *attemptState) Failed() bool { return s.failed }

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
	*c = Coordinator{env: e, port: port, call: call, id: id, escalator: escalator, nodes: c.nodes[:0],
		round: round{locations: c.locations[:0]}, coordinatorBuffers: c.coordinatorBuffers}
}

// UsesPlan reports whether the call runs as a Plan. Only such calls benefit from reusing an ended coordinator.
func (e *Env) UsesPlan(call *Call) bool { return e.plan(call) != nil }

// Ended reports whether the coordinator has finished all of its work.
func (c *Coordinator) Ended() bool { return c.phase == ended }

// Replied reports whether the client has been sent its reply.
func (c *Coordinator) Replied() bool { return c.replied }

// Start begins the first attempt.
func (c *Coordinator) Start() {
	c.beginAttempt()
	c.proceed()
}

func (c *Coordinator) beginAttempt() {
	c.phase.to(running)
	c.noteFailedNodes()
	c.attempt, c.topo = c.env.lastAttempt.Add(1), c.env.Topology.Load()
	c.nodes, c.attemptState, c.round =
		c.nodes[:0], attemptState{began: c.env.Liveness.now()}, round{locations: c.locations[:0]}
	if c.shards = c.shards[:0]; len(c.shardSet) != len(c.topo.Assignments) {
		c.shardSet = make([]bool, len(c.topo.Assignments))
	}
	clear(c.shardSet)
	c.call.renewScope(c.topo)
	if plan := c.env.plan(c.call); plan != nil && c.handoff == nil {
		c.run = &c.planRun
		c.run.resetForPlan(c.env, c.call, c.topo.Slots, plan)
		return
	}
	spec := &c.env.registry.commands[c.call.Cmd.ID]
	c.run = c.env.newRun(c.call, c.topo.Slots, c.escalator != nil,
		c.env.NewWorkspace != nil && spec.Workspace && c.handoff == nil && !c.noWorkspace)
	c.sharedLocks = c.env.sharesLocks(c.call)
	f := footprint{env: c.env}
	f.collect(c.call, c.topo.Slots)
	c.knownKeys, c.wholeShards = f.keys, f.wholeShards
}

// proceed advances the state machine until it has to wait for input.
func (c *Coordinator) proceed() {
	for !c.posted {
		if c.mustAbort && c.phase < deciding {
			c.abort()
		}
		if c.waiting > 0 || c.home.waiting {
			return
		}
		if c.unsent && c.phase < deciding {
			c.dispatchRound()
			continue
		}
		switch c.phase {
		case running:
			c.advance()
		case concluding:
			c.conclude()
		case committing:
			c.commit()
		case aborting:
			c.finishAbort()
		default:
			return
		}
	}
}

// advance resumes the program until it needs steps to be run or finishes.
func (c *Coordinator) advance() {
	if !c.deliver() {
		c.failTooLarge()
		return
	}
	c.run.tx.setWaiting(false)
	switch more := c.run.next(); {
	case !more && c.run.tooLarge:
		c.failTooLarge()
	case !more && (c.run.escalated || c.run.diverged):
		c.mustAbort = true
	case !more && c.run.undo:
		c.failure, c.mustAbort = ErrRolledBack, true
	case !more:
		c.phase.to(concluding)
		c.errs, c.finalRoundSent = 0, c.vote
	case c.run.localCall != nil:
		c.post(c.run.localCall)
	default:
		c.sendRound(c.run.steps, c.run.dest)
	}
	if c.posted || c.waiting > 0 || c.unsent {
		c.run.tx.setWaiting(true)
	}
}

// conclude decides how to end the saga after its program has finished. By then every lock is held and every change is
// made, except for those of the steps that were deferred to the final round.
func (c *Coordinator) conclude() {
	switch writes := c.writes(); {
	case writes && c.run.blocked != nil && !c.blockReported:
		c.blockReported = true
		b := c.run.blocked
		c.port.Blocked(b)
		c.post(func() { c.call.Block(b) })
	case !c.finalRoundSent && c.needsFinalRound(writes):
		c.sendFinalRound(writes) // conclude runs again once the nodes have responded.
	case c.run.finalHasReply:
		c.run.finalHasReply = false
		c.deliver() // conclude runs again and checks the reply limit.
	case c.run.out.Exceeded():
		c.failTooLarge()
	case c.vote:
		// Even an attempt that has changed nothing needs a decision. It proves that the home has not aborted the
		// attempt, and therefore that no participant released its locks before the others had read.
		c.decide()
	case writes:
		c.phase.to(committing)
	case len(c.nodes) > 1 && c.env.Liveness.fenced():
		// The node has no lease, so the saga's local reads may be older than its remote reads.
		c.failure, c.mustAbort = ErrDown, true
	default:
		c.reply() // There is nothing to decide, because all reads were made under locks that are still held.
		c.finishReadOnly()
	}
}

func (c *Coordinator) writes() bool {
	return len(c.run.finalSteps) > 0 || c.run.blocked != nil ||
		slices.ContainsFunc(c.nodes, func(node nodeState) bool { return node.wrote })
}

// needsFinalRound reports whether the finished program must be followed by a round that collects votes, runs deferred
// steps, or confirms the locks of a slow read-only saga.
func (c *Coordinator) needsFinalRound(writes bool) bool {
	if writes {
		return len(c.run.finalSteps) > 0 || c.nodes.anyRemote(c.topo.Self)
	}
	return len(c.nodes) > 1 && c.env.Liveness.mayHaveLostLocks(c.began)
}

// sendFinalRound sends the round that follows the program to all shards. A saga whose shards are all on this node needs
// no votes.
func (c *Coordinator) sendFinalRound(writes bool) {
	c.finalRoundSent, c.steps, c.dest = true, c.run.finalSteps, nil
	if c.run.finalHasReply {
		c.dest = &c.run.out
	}
	if c.assignNodes() {
		c.allShards, c.vote = true, writes && c.nodes.anyRemote(c.topo.Self)
		c.dispatchRound()
	}
}

// finishReadOnly ends a saga that has neither written nor asked for votes, without waiting for responses. A node that
// misses the request finds out when it asks the coordinator's node about the saga.
func (c *Coordinator) finishReadOnly() {
	for i := range c.nodes {
		c.notify(i, engine.RequestCommit)
	}
	c.phase.to(ended)
}

func (c *Coordinator) reply() {
	if !c.replied {
		c.replied = true
		c.port.Reply(&c.run.out, c.run.tx.deferred)
	}
}

func (c *Coordinator) post(f func()) {
	c.posted = true
	c.port.Post(f)
}

// PostDone resumes the saga after the function passed to Port.Post has run.
func (c *Coordinator) PostDone() {
	c.posted = false
	c.abortIfWounded()
	c.proceed()
}

// WaitsForLocks reports whether the saga is waiting for another saga's locks, either in one of the program's rounds or
// in the final round.
func (c *Coordinator) WaitsForLocks() bool {
	return (c.phase == running || c.phase == concluding) &&
		slices.ContainsFunc(c.nodes, func(node nodeState) bool { return node.waiting && node.waitsForLocks })
}

// Contended reports whether the saga is waiting for locks, or is aborting because it was wounded.
func (c *Coordinator) Contended() bool { return c.WaitsForLocks() || c.phase == aborting && c.wounded }

// UsesTwoPhaseCommit reports whether the latest attempt has been given a transaction ID.
func (c *Coordinator) UsesTwoPhaseCommit() bool { return !c.txn.IsZero() }

// silenceMillis is how long a node or a home may be silent before the attempt is aborted, so that a broken link
// does not keep the saga's other keys locked. It doubles each time, so that a slow node eventually succeeds.
const silenceMillis = 1200

// Tick asks about the requests that have gone unanswered since the previous tick, and retries an attempt that was
// backing off. It must be called about every 100 ms.
func (c *Coordinator) Tick() {
	if c.phase == backingOff {
		c.beginAttempt()
	} else {
		c.tickHome()
	}
	for i := range c.nodes {
		switch node := &c.nodes[i]; {
		case !node.waiting:
			c.abortIfWoundsAreLost(node)
		case !node.idleSinceTick:
			node.idleSinceTick = true
		case node.kind == engine.RequestAbort:
			c.dispatch(i, c.abortRequest(i))
		default:
			c.probe(i)
		}
	}
	c.proceed()
}

// abortIfWoundsAreLost marks the attempt for abort if it is waiting for locks while a node on which it already holds
// locks is silent. That node's wounds would not arrive, so the attempt might be deadlocked. A node that can reach the
// coordinator sends ResponseIdle regularly.
func (c *Coordinator) abortIfWoundsAreLost(node *nodeState) {
	if node.mayHaveArrived && node.member != c.topo.Self && c.WaitsForLocks() && c.silentTooLong(&node.silentSince) {
		c.mustAbort = true
	}
}

// probe asks node i about its unanswered round. The round itself is never resent.
func (c *Coordinator) probe(i int) {
	node := &c.nodes[i]
	if node.member != c.topo.Self && c.silentTooLong(&node.silentSince) {
		c.mustAbort = true
		return
	}
	req := c.newRequest(engine.RequestProbe)
	req.Round, node.idleSinceTick = node.round, false
	if resp := c.port.SendRequest(node.member, node.incarnation, req); resp != nil {
		c.recordResponse(i, resp)
		c.abortIfWounded()
	}
}

// silentTooLong reports whether a silence that began at *since should end the attempt. If *since is 0, the silence
// begins now.
func (c *Coordinator) silentTooLong(since *int64) bool {
	if *since == 0 {
		*since = c.env.Liveness.now()
	}
	return c.recordIfTimedOut(*since)
}

// recordIfTimedOut reports whether the attempt's timeout has passed since the given time. If so, it doubles the timeout
// of the next attempt.
func (c *Coordinator) recordIfTimedOut(since int64) bool {
	if c.env.Liveness.now()-since < silenceMillis<<c.timeouts {
		return false
	}
	c.timeouts = min(c.timeouts+1, txn.MaxTimeouts)
	return true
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

// readOnlySteps reports whether all steps are read-only.
func readOnlySteps(steps []Step) bool {
	return !slices.ContainsFunc(steps, func(s Step) bool { return s.Cmd.Flags&command.ReadOnly == 0 })
}
