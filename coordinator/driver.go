package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
)

// Driver is an event loop that drives sagas, so that they need no actor. Their requests to other nodes go out with the
// loop's next write, and responses wake no other goroutine. SendRequest is called only on the loop, while Post may be
// called from any goroutine.
type Driver interface {
	// SendRequest sends a request to the participant on another node. It returns false if there is no connection.
	SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool
	// Post runs f on the loop, even if the client has disconnected.
	Post(f func())
	// Done receives the reply to a call, on the loop. The slice out is valid only until Done returns.
	Done(ticket uint64, out []byte)
	// IsLoop reports whether the Driver belongs to the given event loop.
	IsLoop(loop any) bool
}

// loopState is the part of an instance that is used when an event loop drives the saga.
type loopState struct {
	driver Driver // nil if an actor runs the saga
	ticket uint64
	refs   int // references that prevent reuse, such as posted functions; guarded by Coordinators.mu

	batchState

	// Reusable buffers.
	ticketBuf []uint64
	ownCall   saga.Call
	args      argbuf.List
	out       reply.Writer
}

// Drive starts a saga that the caller's event loop drives, and delivers the reply to driver.Done. The call's program
// must be short. Drive copies the call and uses post as its Post function.
func (n *Coordinators) Drive(d Driver, ticket uint64, call *saga.Call, post func(func())) {
	c := n.newInstance(call)
	c.call.Post = post
	c.n, c.id, c.driver, c.ticket = n, n.env.NewID(call.Now), d, ticket
	n.launch(c)
}

// launch starts a saga that an event loop drives.
func (n *Coordinators) launch(c *instance) {
	n.env.ResetCoordinator(&c.coordinator, c.id, c.call, c)
	n.register(c)
	c.n.runtime.OnBegin(c.id, c.call, c.tickets())
	c.Handle(startMsg{})
}

// tickets returns the tickets of the saga's calls, or nil if it was not started by an event loop.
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

// newInstance returns an instance with its own copy of the call. Instances for plans are pooled, because nothing refers
// to a plan's memory after it has ended.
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

// maxPooledBytes limits the argument buffer and the reply buffers of a pooled instance.
const maxPooledBytes = 16 << 10

// recycle unregisters an instance that has ended and pools it, unless something still refers to it.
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

// unref drops the reference held by a posted function.
func (c *instance) unref() {
	c.n.mu.Lock()
	c.refs--
	c.n.mu.Unlock()
}

// reset clears the instance but keeps its buffers.
func (c *instance) reset() {
	c.args.Reset()
	*c = instance{coordinator: c.coordinator, loopState: loopState{
		args: c.args, out: reply.Writer{Buf: c.out.Buf[:0]}, ownCall: saga.Call{Queue: c.ownCall.Queue[:0]},
	}}
}

// HandleResponseOn is like HandleResponse, for a caller that runs on an event loop. If that loop drives the saga, the
// response is handled immediately. The response needs to be valid only until the method returns.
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

// replyToDriver passes the reply to the driver. It must be called on the loop.
func (c *instance) replyToDriver(d Driver, out []byte) {
	if c.queue != nil {
		c.distributeReplies(out)
	} else {
		d.Done(c.ticket, out)
	}
}

// OnEventLoop implements saga.Escalator.
func (c *instance) OnEventLoop() bool { return c.driver != nil }

// Escalate implements saga.Escalator by restarting the call as an actor. A batch is split instead, and its calls first
// run individually.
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
