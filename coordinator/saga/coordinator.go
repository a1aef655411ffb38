package saga

import (
	"slices"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Port is how a coordinator reaches others. Its methods must not call back.
type Port interface {
	// Order sends an order to the participant at a member's process, and keeps nothing of it.
	// It returns the answer if that is known at once, as it is where the participant is on
	// this node and need not wait, or where there is no way to it.
	SendRequest(to directory.MemberNumber, p directory.IncarnationID, o *engine.SagaRequest) *engine.SagaResponse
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
type Leaver interface {
	Hurries() bool
	Leave()
}

// Handed is the key that was locked for a blocked call, which is run again.
type Handed struct {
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
	env    *Env
	port   Port
	call   *Call
	id     engine.SagaID
	handed *Handed

	phase    phase
	attempt  uint64
	run      *run
	topo     *directory.Topology // by which the attempt finds its shards
	links    links               // participants in the order in which they were met
	waiting  int                 // links that have not answered
	posted   bool                // a posted function has not come back
	answered bool                // the client has its reply
	misled   bool                // a workspace has misled the program
	failure  reply.Error         // why it is not to run again
	leaver   Leaver              // nil: the program may take long
	// largeInput means that an attempt exceeded the reply limit while it only fetched its input.
	largeInput bool

	found
	round
	memory
}

// found is what has been found out about the attempt.
type found struct {
	began     int64  // the attempt, or the asking to prepare, as Pulse.Clock has it
	shares    bool   // see engine.Order
	wounded   bool   // an older call waits for this one
	moved     bool   // a shard is not where it was
	over      bool   // it is to be aborted
	told      bool   // the gateway knows that the client is blocked
	confirmed bool   // all locks were there a moment ago
	refused   bool   // a participant on another node will never prepare it
	kept      bool   // all are to remember that it was committed, as one is down
	failed    bool   // the reply is the coordinator's error, not the program's
	inDoubt   bool   // the participants decide how it ends
	ending    bool   // its era counts it
	era       uint32 // in which it began to end
}

// InDoubt tells that the participants decide how the saga ends, whose coordinator has Ended.
func (f *found) InDoubt() bool { return f.inDoubt }

// Failed tells that the reply says why the saga has failed, and is not the program's.
func (f *found) Failed() bool { return f.failed }

// NewCoordinator returns a coordinator for a call that owns its memory. handed is
// nil except for a call that was blocked.
func (e *Env) NewCoordinator(id engine.SagaID, call *Call, port Port, handed *Handed) *Coordinator {
	c := &Coordinator{}
	e.Renew(c, id, call, port)
	c.handed = handed
	return c
}

// Renew makes c, which has ended or is new, the coordinator of another call.
func (e *Env) Renew(c *Coordinator, id engine.SagaID, call *Call, port Port) {
	leaver, _ := port.(Leaver)
	if leaver != nil && !leaver.Hurries() {
		leaver = nil
	}
	*c = Coordinator{env: e, port: port, call: call, id: id, leaver: leaver, links: c.links[:0], round: round{at: c.at[:0]}, memory: c.memory}
}

// Plans tells whether the call is carried out by a plan, so that memory of a
// coordinator that has ended is of use.
func (e *Env) Plans(call *Call) bool { return e.plan(call) != nil }

// Ended tells that nothing is left to do.
func (c *Coordinator) Ended() bool { return c.phase == ended }

// Answered tells whether the client has its reply.
func (c *Coordinator) Answered() bool { return c.answered }

// Start begins an attempt.
func (c *Coordinator) Start() {
	c.begin()
	c.proceed()
}

func (c *Coordinator) begin() {
	c.phase.to(running)
	c.noteFailedParticipants()
	c.attempt, c.topo = c.env.attempts.Add(1), c.env.topology()
	c.links, c.found, c.round = c.links[:0], found{began: c.env.Pulse.now()}, round{at: c.at[:0]}
	if plan := c.env.plan(c.call); plan != nil && c.handed == nil {
		c.run = &c.planned
		c.run.begin(c.env, c.call, plan)
		return
	}
	about := &c.env.commands[c.call.Cmd.ID]
	c.run = c.env.start(c.call, c.leaver != nil, c.env.NewWorkspace != nil && about.Workspace && c.handed == nil && !c.misled)
	c.shares = c.env.sharing(c.call)
	f := c.env.newFootprint()
	f.collect(c.call)
	c.known, c.whole = f.keys, f.whole
}

// proceed goes on until the saga waits for others.
func (c *Coordinator) proceed() {
	for !c.posted {
		if c.over && c.phase < committing {
			c.abort()
		}
		if c.phase == aborting && c.refused { // the participant here must not say yes to one that missed the no
			if i := c.links.unaborted(c.topo.Self); i >= 0 {
				c.sendEnd(i, engine.RequestAbort)
			}
		}
		if c.kept && !c.links.awaits() { // each has said that it keeps the outcome, or hears of no later era before
			c.leave()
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
			c.leave()
			c.phase.to(ended)
		case aborting:
			c.aborted()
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
	case !more && (c.run.long || c.run.misled):
		c.over = true
	case !more && c.run.undo:
		c.failure, c.over = ErrUndone, true
	case !more:
		c.phase.to(concluding)
		c.errs = 0
	case c.run.ask != nil:
		c.post(c.run.ask)
	default:
		c.send(c.run.steps, c.run.to)
	}
	if c.posted || c.waiting > 0 {
		c.run.tx.setWaiting(true)
	}
}

// conclude is after the program's end: every lock is held and every change made but for what
// the program has left for the end.
func (c *Coordinator) conclude() {
	switch writes := c.writes(); {
	case writes && c.run.blocked != nil && !c.told:
		c.told = true
		b := c.run.blocked
		c.port.Blocked(b)
		c.post(func() { c.call.Block(b) })
	case writes && c.askToPrepare():
	case c.run.out.Exceeded():
		c.failTooLarge()
	case !c.confirmed && len(c.links) > 1 && c.env.Pulse.doubtful(c.began):
		c.confirmed = true
		c.steps, c.to, c.at = nil, nil, c.at[:0]
		for i := range c.links {
			c.sendRun(i, false)
		}
	case writes:
		c.commit()
	case len(c.links) > 1 && c.env.Pulse.fenced(): // what it has read here may be older than the rest
		c.failure, c.over = ErrDown, true
	default:
		c.reply() // nothing to decide: every read was of this moment
		c.release()
	}
}

func (c *Coordinator) writes() bool {
	return len(c.run.final) > 0 || c.run.blocked != nil || slices.ContainsFunc(c.links, func(l link) bool { return l.wrote })
}

// askToPrepare asks the participants that were not asked yet, and tells whether there are
// any. Those on this node come first: see coordinator/participant. If all are on this node
// nobody need be asked, but what the program has left for the end is to be done.
func (c *Coordinator) askToPrepare() bool {
	if !c.links.remote(c.topo.Self) && len(c.run.final) == 0 {
		return false
	}
	c.steps, c.to = c.run.final, nil
	if c.run.replies {
		c.to = &c.run.out
	}
	if !c.findParticipants() {
		return true
	}
	now := c.env.Pulse.now()
	if i := c.links.at(c.topo.Self); i >= 0 && !c.links[i].voted {
		c.sendRun(i, true)
		return true
	}
	asked := false
	for i := range c.links {
		if !c.links[i].voted {
			c.began = now // who answers this is still there
			c.sendRun(i, true)
			asked = true
		}
	}
	if !asked && c.run.replies {
		c.run.replies = false
		c.deliver() // conclude looks at the limit
	}
	return asked
}

// commit tells all participants that the saga is committed. The client has its reply at once:
// nobody can see the others before they have committed, as their keys are locked. It comes second,
// as it must wait until what this node has changed is in its log.
func (c *Coordinator) commit() {
	c.phase.to(committing)
	c.tell(engine.RequestCommit)
	c.reply()
}

// tell tells all participants how the saga ends.
func (c *Coordinator) tell(how engine.RequestKind) {
	c.enter()
	for i := range c.links {
		if c.links[i].reached {
			c.sendEnd(i, how)
		}
	}
}

// release ends a saga that has only read. A participant that does not hear of it asks, and
// then has nothing to undo.
func (c *Coordinator) release() {
	for i := range c.links {
		l := &c.links[i]
		o := c.head(engine.RequestCommit)
		o.NoResponse = true
		c.port.SendRequest(l.to, l.incarnation, o)
	}
	c.phase.to(ended)
}

// enter makes the saga count in its era until it has committed everywhere. One that aborts need
// not: who has forgotten that says No too.
func (c *Coordinator) enter() {
	if !c.ending && !c.kept {
		c.era, c.ending = c.env.Eras.Enter(), true
	}
}

func (c *Coordinator) leave() {
	if c.ending {
		c.env.Eras.Leave(c.era)
		c.ending = false
	}
}

func (c *Coordinator) reply() {
	if !c.answered {
		c.answered = true
		c.port.Reply(&c.run.out, c.run.tx.deferred)
	}
}

func (c *Coordinator) post(f func()) {
	c.posted = true
	c.port.Post(f)
}

// Posted goes on after the posted function has run.
func (c *Coordinator) Posted() {
	c.posted = false
	c.yield()
	c.proceed()
}

// Stuck tells that the saga waits at locks of others, also of keys that only what it has left for the end needs.
func (c *Coordinator) Stuck() bool {
	return (c.phase == running || c.phase == concluding) && slices.ContainsFunc(c.links, func(l link) bool { return l.waiting && l.stuck })
}

// Tick sends orders again that were not answered since the last tick.
func (c *Coordinator) Tick() {
	if c.phase == resting {
		c.begin()
	}
	for i := range c.links {
		if l := &c.links[i]; l.waiting && l.quiet {
			c.repeat(i)
		} else {
			l.quiet = true
		}
	}
	c.proceed()
}

// Abandon ends a coordinator that is not to go on: its program is unwound. If it
// panics once more, that tells nothing new, and must not stop the supervisor.
func (c *Coordinator) Abandon() {
	c.leave()
	for i := range c.links {
		c.links[i].pay(c.env, c.era)
	}
	c.phase = ended
	if c.run != nil {
		defer func() { _ = recover() }()
		c.run.stop()
	}
}

// reading tells whether steps only read.
func reading(steps []Step) bool {
	return !slices.ContainsFunc(steps, func(s Step) bool { return s.Cmd.Flags&command.ReadOnly == 0 })
}
