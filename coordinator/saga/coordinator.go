package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Port is how a coordinator reaches others. Its methods must not call back.
type Port interface {
	// Order sends an order to the participant at a member's process, and keeps nothing of it.
	// It returns the answer if that is known at once, as it is where the participant is on
	// this node and need not wait, or where there is no way to it.
	SendRequest(to topology.MemberNumber, p topology.IncarnationID, o *engine.SagaRequest) *engine.SagaResponse
	// Post runs f where the call's Local lives and then calls Posted.
	Post(f func())
	// Blocked tells that f, which is being posted, makes the client wait: from
	// then on it is answered through b.
	Blocked(b *Blocked)
	// Reply gives the client its reply, after the functions that the program
	// deferred. It comes once; out is empty for a client that is blocked.
	Reply(out *reply.Writer, deferred []func())
}

// Leaver is a Port whose goroutine others wait for, if Hurries says so: a program that
// takes long is undone there, and Leave carries the call out elsewhere.
type Escalator interface {
	OnEventLoop() bool
	Escalate()
}

// Handed is the key that was locked for a blocked call, which is run again.
type Handoff struct {
	Shard    int
	DB       int
	Key      []byte
	Position uint64 // where it stood in the queue of the key
}

// Coordinator carries out one call by messages. It is a state machine: Start,
// Answer, Posted and Tick go in, and what the Port has comes out.
//
// A run of the program (an attempt) goes on in rounds: each sends steps to the nodes of
// their keys, whose participants lock these first. After the program's end all are asked to
// prepare, unless they were with its only round, and when all are the saga is committed.
// Before that an older call may wound it: if it waits for others itself, it aborts and runs
// again, no younger than it was. So no circle of calls that wait for each other lasts, and
// one that has all its locks goes on.
type Coordinator struct {
	env     *Env
	port    Port
	call    *Call
	id      engine.SagaID
	handoff *Handoff

	phase       phase
	attempt     uint64
	run         *run
	topo        *topology.Topology // by which the attempt finds its shards
	links       links              // participants in the order in which they were met
	waiting     int                // links that have not answered
	posted      bool               // a posted function has not come back
	replied     bool               // the client has its reply
	noWorkspace bool               // a workspace has misled the program
	failure     reply.Error        // why it is not to run again
	escalator   Escalator          // nil: the program may take long
	// largeInput means that an attempt exceeded the reply limit while it only fetched its input.
	largeInput bool

	attemptState
	round
	coordinatorBuffers
}

// found is what has been found out about the attempt.
type attemptState struct {
	began         int64  // the attempt, or the asking to prepare, as Pulse.Clock has it
	sharedLocks   bool   // see engine.Order
	wounded       bool   // an older call waits for this one
	moved         bool   // a shard is not where it was
	mustAbort     bool   // it is to be aborted
	blockReported bool   // the gateway knows that the client is blocked
	confirmed     bool   // all locks were there a moment ago
	refused       bool   // a participant on another node will never prepare it
	retainOutcome bool   // all are to remember that it was committed, as one is down
	failed        bool   // the reply is the coordinator's error, not the program's
	inDoubt       bool   // the participants decide how it ends
	inEra         bool   // its era counts it
	era           uint32 // in which it began to end
}

// InDoubt tells that the participants decide how the saga ends, whose coordinator has Ended.
func (f *attemptState) InDoubt() bool { return f.inDoubt }

// Failed tells that the reply says why the saga has failed, and is not the program's.
func (f *attemptState) Failed() bool { return f.failed }

// NewCoordinator returns a coordinator for a call that owns its memory. handed is
// nil except for a call that was blocked.
func (e *Env) NewCoordinator(id engine.SagaID, call *Call, port Port, handoff *Handoff) *Coordinator {
	c := &Coordinator{}
	e.ResetCoordinator(c, id, call, port)
	c.handoff = handoff
	return c
}

// Renew makes c, which has ended or is new, the coordinator of another call.
func (e *Env) ResetCoordinator(c *Coordinator, id engine.SagaID, call *Call, port Port) {
	escalator, _ := port.(Escalator)
	if escalator != nil && !escalator.OnEventLoop() {
		escalator = nil
	}
	*c = Coordinator{env: e, port: port, call: call, id: id, escalator: escalator, links: c.links[:0], round: round{places: c.places[:0]}, coordinatorBuffers: c.coordinatorBuffers}
}

// Plans tells whether the call is carried out by a plan, so that memory of a
// coordinator that has ended is of use.
func (e *Env) UsesPlan(call *Call) bool { return e.plan(call) != nil }

// Ended tells that nothing is left to do.
func (c *Coordinator) Ended() bool { return c.phase == ended }

// Answered tells whether the client has its reply.
func (c *Coordinator) Replied() bool { return c.replied }

// Start begins an attempt.
func (c *Coordinator) Start() {
	c.beginAttempt()
	c.proceed()
}

func (c *Coordinator) beginAttempt() {
	c.phase.to(running)
	c.noteFailedParticipants()
	c.attempt, c.topo = c.env.lastAttempt.Add(1), c.env.topology()
	c.links, c.attemptState, c.round = c.links[:0], attemptState{began: c.env.Liveness.now()}, round{places: c.places[:0]}
	if plan := c.env.plan(c.call); plan != nil && c.handoff == nil {
		c.run = &c.planRun
		c.run.resetForPlan(c.env, c.call, plan)
		return
	}
	spec := &c.env.commands[c.call.Cmd.ID]
	c.run = c.env.newRun(c.call, c.escalator != nil, c.env.NewWorkspace != nil && spec.Workspace && c.handoff == nil && !c.noWorkspace)
	c.sharedLocks = c.env.sharesLocks(c.call)
	f := c.env.newFootprint()
	f.collect(c.call)
	c.known, c.whole = f.keys, f.whole
}

// proceed goes on until the saga waits for others.
func (c *Coordinator) proceed() {
	for !c.posted {
		if c.mustAbort && c.phase < committing {
			c.abort()
		}
		if c.phase == aborting && c.refused { // the participant here must not say yes to one that missed the no
			if i := c.links.indexToAbort(c.topo.Self); i >= 0 {
				c.sendDecision(i, engine.RequestAbort)
			}
		}
		if c.retainOutcome && !c.links.awaitsReachable() { // each has said that it keeps the outcome, or hears of no later era before
			c.leaveEra()
		}
		if c.waiting > 0 {
			return
		}
		switch c.phase {
		case running:
			c.advance()
		case concluding:
			c.conclude()
		case committing:
			c.leaveEra()
			c.phase.to(ended)
		case aborting:
			c.finishAbort()
		default:
			return
		}
	}
}

// advance goes on with the program until it wants something from others.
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
		c.errs = 0
	case c.run.localCall != nil:
		c.post(c.run.localCall)
	default:
		c.sendRound(c.run.steps, c.run.dest)
	}
	if c.posted || c.waiting > 0 {
		c.run.tx.setWaiting(true)
	}
}

// conclude is after the program's end: every lock is held and every change made but for what
// the program has left for the end.
func (c *Coordinator) conclude() {
	switch writes := c.writes(); {
	case writes && c.run.blocked != nil && !c.blockReported:
		c.blockReported = true
		b := c.run.blocked
		c.port.Blocked(b)
		c.post(func() { c.call.Block(b) })
	case writes && c.prepare():
	case c.run.out.Exceeded():
		c.failTooLarge()
	case !c.confirmed && len(c.links) > 1 && c.env.Liveness.mayHaveLostLocks(c.began):
		c.confirmed = true
		c.steps, c.dest, c.places = nil, nil, c.places[:0]
		for i := range c.links {
			c.sendRun(i, false)
		}
	case writes:
		c.commit()
	case len(c.links) > 1 && c.env.Liveness.fenced(): // what it has read here may be older than the rest
		c.failure, c.mustAbort = ErrDown, true
	default:
		c.reply() // nothing to decide: every read was of this moment
		c.release()
	}
}

func (c *Coordinator) writes() bool {
	return len(c.run.finalSteps) > 0 || c.run.blocked != nil || slices.ContainsFunc(c.links, func(l link) bool { return l.wrote })
}

// askToPrepare asks the participants that were not asked yet, and tells whether there are
// any. Those on this node come first: see coordinator/participant. If all are on this node
// nobody need be asked, but what the program has left for the end is to be done.
func (c *Coordinator) prepare() bool {
	if !c.links.anyRemote(c.topo.Self) && len(c.run.finalSteps) == 0 {
		return false
	}
	c.steps, c.dest = c.run.finalSteps, nil
	if c.run.finalHasReply {
		c.dest = &c.run.out
	}
	if !c.findParticipants() {
		return true
	}
	now := c.env.Liveness.now()
	if i := c.links.indexOfMember(c.topo.Self); i >= 0 && !c.links[i].prepareSent {
		c.sendRun(i, true)
		return true
	}
	asked := false
	for i := range c.links {
		if !c.links[i].prepareSent {
			c.began = now // who answers this is still there
			c.sendRun(i, true)
			asked = true
		}
	}
	if !asked && c.run.finalHasReply {
		c.run.finalHasReply = false
		c.deliver() // conclude looks at the limit
	}
	return asked
}

// commit tells all participants that the saga is committed. The client has its reply at once:
// nobody can see the others before they have committed, as their keys are locked. It comes second,
// as it must wait until what this node has changed is in its log.
func (c *Coordinator) commit() {
	c.phase.to(committing)
	c.broadcastDecision(engine.RequestCommit)
	c.reply()
}

// tell tells all participants how the saga ends.
func (c *Coordinator) broadcastDecision(how engine.RequestKind) {
	c.enterEra()
	for i := range c.links {
		if c.links[i].mayHaveArrived {
			c.sendDecision(i, how)
		}
	}
}

// release ends a saga that has only read. A participant that does not hear of it asks, and
// then has nothing to undo.
func (c *Coordinator) release() {
	for i := range c.links {
		l := &c.links[i]
		o := c.newRequest(engine.RequestCommit)
		o.NoResponse = true
		c.port.SendRequest(l.to, l.incarnation, o)
	}
	c.phase.to(ended)
}

// enter makes the saga count in its era until it has committed everywhere. One that aborts need
// not: who has forgotten that says No too.
func (c *Coordinator) enterEra() {
	if !c.inEra && !c.retainOutcome {
		c.era, c.inEra = c.env.Eras.Enter(), true
	}
}

func (c *Coordinator) leaveEra() {
	if c.inEra {
		c.env.Eras.Leave(c.era)
		c.inEra = false
	}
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

// Posted goes on after the posted function has run.
func (c *Coordinator) PostDone() {
	c.posted = false
	c.abortIfWounded()
	c.proceed()
}

// Stuck tells that the saga waits at locks of others, also of keys that only what it has left for the end needs.
func (c *Coordinator) WaitsForLocks() bool {
	return (c.phase == running || c.phase == concluding) && slices.ContainsFunc(c.links, func(l link) bool { return l.waiting && l.waitsForLocks })
}

// Tick sends orders again that were not answered since the last tick.
func (c *Coordinator) Tick() {
	if c.phase == awaitingTopology {
		c.beginAttempt()
	}
	for i := range c.links {
		if l := &c.links[i]; l.waiting && l.idleSinceTick {
			c.resend(i)
		} else {
			l.idleSinceTick = true
		}
	}
	c.proceed()
}

// Abandon ends a coordinator that is not to go on: its program is unwound. If it
// panics once more, that tells nothing new, and must not stop the supervisor.
func (c *Coordinator) Abandon() {
	c.leaveEra()
	for i := range c.links {
		c.links[i].releaseEraHold(c.env, c.era)
	}
	c.phase = ended
	if c.run != nil {
		defer func() { _ = recover() }()
		c.run.stop()
	}
}

// reading tells whether steps only read.
func readOnlySteps(steps []Step) bool {
	return !slices.ContainsFunc(steps, func(s Step) bool { return s.Cmd.Flags&command.ReadOnly == 0 })
}
