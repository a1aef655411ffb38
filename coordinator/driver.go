package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Driver is an event loop that drives sagas, which then need no actor. Their messages to
// other nodes leave with the loop's next write, and answers wake no other goroutine. Order
// is called on the loop only, Post on any goroutine.
type Driver interface {
	// Order sends an order to the participant at another node; false: there is no connection.
	SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool
	// Post makes the loop run f, even if the client has gone.
	Post(f func())
	// Done takes the reply to a call, on the loop. out is valid during the call.
	Done(ticket uint64, out []byte)
	// On tells whether this is that loop.
	IsLoop(loop any) bool
}

// driven is the part of an instance for sagas that a loop drives.
type loopState struct {
	driver Driver // nil: an actor runs it
	ticket uint64
	refs   int // functions that were posted and name the instance, guarded by n.mu

	batchState

	// Memory.
	ticketBuf []uint64
	ownCall   saga.Call
	args      argbuf.List
	out       reply.Writer
}

// Drive is Submit for a call whose saga the caller's event loop drives. Its program must be
// short. Drive copies the call. post is the call's Post.
func (n *Coordinators) Drive(d Driver, ticket uint64, call *saga.Call, post func(func())) {
	c := n.newInstance(call)
	c.call.Post = post
	c.n, c.id, c.driver, c.ticket = n, n.env.NewID(call.Now), d, ticket
	n.launch(c)
}

// launch begins a saga that a loop drives.
func (n *Coordinators) launch(c *instance) {
	n.env.ResetCoordinator(&c.coordinator, c.id, c.call, c)
	n.register(c)
	c.n.runtime.OnBegin(c.id, c.call, c.tickets())
	c.Handle(startMsg{})
}

// tickets returns the tickets of the saga's calls, none if no loop has begun it.
func (c *instance) tickets() []uint64 {
	switch {
	case c.queue == nil && c.ticket == 0:
		return nil
	case c.queue == nil:
		c.ticketBuf = append(c.ticketBuf[:0], c.ticket)
		return c.ticketBuf
	}
	c.ticketBuf = c.ticketBuf[:0]
	for i := range c.members {
		c.ticketBuf = append(c.ticketBuf, c.members[i].ticket)
	}
	return c.ticketBuf
}

// instance returns an instance with its own copy of a call. Nothing refers to a plan's memory
// after its end, so an instance for a plan uses that of an earlier one.
func (n *Coordinators) newInstance(call *saga.Call) *instance {
	if !n.env.UsesPlan(call) {
		return &instance{call: call.Clone()}
	}
	c, _ := n.instancePool.Get().(*instance)
	if c == nil {
		c = &instance{}
	}
	call.CloneInto(&c.ownCall, &c.args, &c.out)
	c.call = &c.ownCall
	return c
}

// keptBytes bounds the memory for words, and that for replies, of an instance that is kept.
const maxPooledBytes = 16 << 10

// retire keeps the memory of an instance that has ended, unless something still refers to it.
func (n *Coordinators) recycle(c *instance) {
	n.mu.Lock()
	offers := c.unregisterLocked(c.coordinator.InDoubt())
	referenced := c.refs > 0
	n.mu.Unlock()
	n.declineOffers(offers)
	if c.queue != nil {
		c.recycleBatch(referenced)
		return
	}
	if referenced || c.call != &c.ownCall || c.args.Size() > maxPooledBytes || c.coordinator.Memory() > maxPooledBytes {
		return
	}
	c.reset()
	n.instancePool.Put(c)
}

// unref ends the reference of a posted function.
func (c *instance) unref() {
	c.n.mu.Lock()
	c.refs--
	c.n.mu.Unlock()
}

// reset empties an instance and keeps its memory.
func (c *instance) reset() {
	c.args.Reset()
	*c = instance{coordinator: c.coordinator, loopState: loopState{
		args: c.args, out: reply.Writer{Buf: c.out.Buf[:0]}, ownCall: saga.Call{Queue: c.ownCall.Queue[:0]},
	}}
}

// TakeOn is Take on an event loop, for an answer that is valid during the call.
func (n *Coordinators) HandleResponseOn(loop any, a *engine.SagaResponse) {
	n.mu.Lock()
	c := n.live[a.Saga]
	here := c != nil && c.driver != nil && c.driver.IsLoop(loop)
	n.mu.Unlock()
	if here {
		c.Handle(a)
		return
	}
	n.HandleResponse(a)
}

// finish gives the driver the reply, on the loop.
func (c *instance) replyToDriver(d Driver, out []byte) {
	if c.queue != nil {
		c.distributeReplies(out)
	} else {
		d.Done(c.ticket, out)
	}
}

// Hurries implements saga.Leaver.
func (c *instance) OnEventLoop() bool { return c.driver != nil }

// Leave implements saga.Leaver: it starts the call anew, with an actor. Calls of a group first run by themselves.
func (c *instance) Escalate() {
	if c.queue != nil {
		if calls := c.calls.Calls; c.queue == &c.batcher.queues[scriptCalls] {
			*c.batcher.unbatchable.counter(&calls[min(len(c.calls.Ends), len(calls)-1)]) = unbatchedCalls
		}
		c.splitBatch()
		return
	}
	d, ticket, call := c.driver, c.ticket, c.call
	done := c.done
	if done == nil {
		done = func() { d.Post(func() { d.Done(ticket, call.Out.Buf) }) }
	}
	restarted := &instance{n: c.n, id: c.n.env.NewID(call.Now), call: call, done: done}
	restarted.ticket = ticket
	c.n.start(restarted, nil)
}
