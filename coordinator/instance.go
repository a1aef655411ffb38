package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// instance is one saga on its coordinator's node. It connects the state machine to the actor or event loop that runs
// it, and handles one message at a time.
type instance struct {
	n             *Coordinators
	id            engine.SagaID
	call          *saga.Call
	coordinator   saga.Coordinator
	done          func()            // called once the reply is ready; nil if the driver receives the reply
	sendToActor   func(message any) // nil unless an actor runs the saga; guarded by Coordinators.mu
	earlyMessages []any             // messages that arrived before sendToActor was set; guarded by Coordinators.mu
	ticks         int               // ticks since the saga started; guarded by Coordinators.mu
	panics        int
	fenced        bool // The node may no longer serve.
	blocked       *saga.Blocked
	// Additional keys offered to its waiter while it ran; guarded by Coordinators.mu.
	offers []*engine.SagaResponse

	loopState
}

// The messages that an instance handles in addition to *engine.SagaResponse.
type (
	startMsg    struct{}
	postedMsg   struct{} // A posted function has run.
	tickMsg     struct{}
	fencedMsg   struct{} // The node may no longer serve its shards.
	panickedMsg struct{} // The coordinator panicked while handling the previous message.
)

// Ended implements Saga.
func (c *instance) Ended() bool { return c.coordinator.Ended() }

// Start implements Saga.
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

// enqueue sends a message to the actor or event loop that runs the saga. The caller must hold Coordinators.mu.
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

// Handle implements Saga by passing a message to the state machine. If that panics, Handle reports the panic to it,
// which aborts the saga unless it has already committed.
func (c *instance) Handle(message any) {
	m := &c.coordinator
	if m.Ended() {
		return // The saga ended before this message arrived.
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

// cleanUpIfEnded removes the saga from the node if it has ended. It is called after each message.
func (c *instance) cleanUpIfEnded() {
	switch {
	case c.Ended() && c.driver != nil:
		c.n.recycle(c)
	case c.Ended():
		c.unregister()
	}
}

// maxPanics is the number of panics after which a coordinator is abandoned.
const maxPanics = 3

// errUnknown is the reply to a call whose coordinator was abandoned.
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

// SendRequest implements saga.Port.
func (c *instance) SendRequest(
	to topology.MemberNumber, p topology.IncarnationID, o *engine.SagaRequest,
) *engine.SagaResponse {
	return c.n.sendRequest(c.driver, to, p, o)
}

// Post implements saga.Port.
func (c *instance) Post(f func()) {
	c.call.Post(func() {
		defer func() { // Resume the saga even if f panics, because other calls wait for its keys.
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
		if out.Proto != 0 { // A HELLO in a transaction may have changed the protocol.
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
