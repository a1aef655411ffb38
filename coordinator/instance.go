package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// instance is one saga at its coordinator's node: the state machine, and the actor or the event
// loop that runs it. It takes one message at a time.
type instance struct {
	n             *Coordinators
	id            engine.SagaID
	call          *saga.Call
	coordinator   saga.Coordinator
	done          func()            // called at the end; nil: the driver takes the reply
	sendToActor   func(message any) // to the actor that runs it, nil: there is none; guarded by n.mu
	earlyMessages []any             // messages that came before tell was set, guarded by n.mu
	ticks         int               // ticks of the node since the saga began, guarded by n.mu
	panics        int
	fenced        bool // its node may not serve any more
	blocked       *saga.Blocked
	offers        []*engine.SagaResponse // further keys that its waiter was given while it ran, guarded by n.mu

	loopState
}

// Messages to an instance, besides *engine.Answer.
type (
	startMsg    struct{}
	postedMsg   struct{} // a posted function has run
	tickMsg     struct{}
	fencedMsg   struct{} // the node may not serve its shards any more
	panickedMsg struct{} // the coordinator has panicked at the last message
)

// Ended implements Saga.
func (c *instance) Ended() bool { return c.coordinator.Ended() }

// Run implements Saga.
func (c *instance) Start(send func(message any)) {
	c.n.mu.Lock()
	c.sendToActor = send
	early := c.earlyMessages
	c.earlyMessages = nil
	c.n.mu.Unlock()
	c.Handle(startMsg{})
	for _, m := range early {
		send(m)
	}
}

// pass sends a message to the actor or the loop that runs the saga. The caller holds n.mu.
func (c *instance) enqueue(message any) {
	switch {
	case c.driver != nil:
		c.refs++
		c.driver.Post(func() {
			c.unref()
			c.Handle(message)
		})
	case c.sendToActor != nil:
		c.sendToActor(message)
	default:
		c.earlyMessages = append(c.earlyMessages, message)
	}
}

// Turn implements Saga: it gives the coordinator a message. After a panic it tells the
// coordinator so, which then aborts the saga unless that is committed.
func (c *instance) Handle(message any) {
	m := &c.coordinator
	if m.Ended() {
		return // before this message came
	}
	defer func() {
		if p := recover(); p != nil {
			c.n.runtime.OnPanic(c.id, p)
			c.handlePanic()
		}
	}()
	switch message := message.(type) {
	case startMsg:
		m.Start()
	case *engine.SagaResponse:
		m.HandleResponse(message)
	case postedMsg:
		m.PostDone()
	case tickMsg:
		if m.Tick(); m.Replied() && !m.Ended() {
			c.declineOffersEarly()
		}
	case fencedMsg:
		c.fenced = true
		m.Fence()
	case panickedMsg:
		m.Fail()
	}
	c.cleanUpIfEnded()
}

// settle is called after each message. It makes the node forget a saga that has ended.
func (c *instance) cleanUpIfEnded() {
	switch {
	case c.Ended() && c.driver != nil:
		c.n.recycle(c)
	case c.Ended():
		c.unregister()
	}
}

// maxCrashes is at which panic a coordinator is given up.
const maxPanics = 3

// errUnknown answers a call whose coordinator was given up.
const errUnknown reply.Error = "ERR internal error: the outcome of the command is unknown"

func (c *instance) handlePanic() {
	if c.Ended() {
		c.cleanUpIfEnded()
		return
	}
	if c.panics++; c.panics < maxPanics {
		c.Handle(panickedMsg{})
		return
	}
	c.n.dropFailed(c)
	c.coordinator.RetainOutcome()
	c.coordinator.Abandon()
	if !c.coordinator.Replied() {
		out := reply.Writer{Proto: c.call.Out.Proto}
		out.Error(errUnknown)
		c.Reply(&out, nil)
	}
}

// Order implements saga.Port.
func (c *instance) SendRequest(to topology.MemberNumber, p topology.IncarnationID, o *engine.SagaRequest) *engine.SagaResponse {
	return c.n.sendRequest(c.driver, to, p, o)
}

// Post implements saga.Port.
func (c *instance) Post(f func()) {
	c.call.Post(func() {
		defer func() { // also if f panics, as others wait for the keys
			c.n.deliver(c.id, postedMsg{})
		}()
		f()
	})
}

// Blocked implements saga.Port.
func (c *instance) Blocked(b *saga.Blocked) { c.blocked = b }

// Reply implements saga.Port.
func (c *instance) Reply(out *reply.Writer, deferred []func()) {
	if c.done == nil && len(deferred) == 0 {
		c.replyToDriver(c.driver, out.Buf)
		return
	}
	if b := c.blocked; b == nil {
		c.call.Out.Buf = append(c.call.Out.Buf, out.Buf...)
		c.call.Out.Errs += out.Errs
		if out.Proto != 0 { // HELLO in a transaction may have changed it
			c.call.Out.Proto = out.Proto
		}
	} else if len(out.Buf) > 0 && b.Waiter.Claim() {
		b.Waiter.Done(out.Buf)
	}
	if len(deferred) == 0 {
		c.done()
		return
	}
	done := c.done
	if d, ticket, call := c.driver, c.ticket, c.call; done == nil {
		done = func() { d.Done(ticket, call.Out.Buf) }
	}
	if beforeReply, send := c.coordinator.BeforeReply(), done; beforeReply != nil {
		done = func() { beforeReply(send) }
	}
	c.call.Post(func() {
		defer done()
		for _, f := range deferred {
			f()
		}
	})
}
