package coordinator

import (
	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/words"
)

// Driver is an event loop that drives sagas, which then need no actor. Their messages to
// other nodes leave with the loop's next write, and answers wake no other goroutine. Order
// is called on the loop only, Post on any goroutine.
type Driver interface {
	// Order sends an order to the participant at another node; false: there is no connection.
	SendRequest(to directory.MemberNumber, o *engine.SagaRequest) bool
	// Post makes the loop run f, even if the client has gone.
	Post(f func())
	// Done takes the reply to a call, on the loop. out is valid during the call.
	Done(ticket uint64, out []byte)
	// On tells whether this is that loop.
	On(loop any) bool
}

// driven is the part of an instance for sagas that a loop drives.
type driven struct {
	driver Driver // nil: an actor runs it
	ticket uint64
	refs   int // functions that were posted and name the instance, guarded by n.mu

	batchState

	// Memory.
	ticketed []uint64
	own      saga.Call
	args     words.List
	out      reply.Writer
}

// Drive is Submit for a call whose saga the caller's event loop drives. Its program must be
// short. Drive copies the call. post is the call's Post.
func (n *Coordinators) Drive(d Driver, ticket uint64, call *saga.Call, post func(func())) {
	c := n.instance(call)
	c.call.Post = post
	c.n, c.id, c.driver, c.ticket = n, n.env.NewID(call.Now), d, ticket
	n.launch(c)
}

// launch begins a saga that a loop drives.
func (n *Coordinators) launch(c *instance) {
	n.env.Renew(&c.coordinator, c.id, c.call, c)
	n.enter(c)
	c.n.base.Began(c.id, c.call, c.tickets())
	c.Turn(begun{})
}

// tickets returns the tickets of the saga's calls, none if no loop has begun it.
func (c *instance) tickets() []uint64 {
	switch {
	case c.of == nil && c.ticket == 0:
		return nil
	case c.of == nil:
		c.ticketed = append(c.ticketed[:0], c.ticket)
		return c.ticketed
	}
	c.ticketed = c.ticketed[:0]
	for i := range c.members {
		c.ticketed = append(c.ticketed, c.members[i].ticket)
	}
	return c.ticketed
}

// instance returns an instance with its own copy of a call. Nothing refers to a plan's memory
// after its end, so an instance for a plan uses that of an earlier one.
func (n *Coordinators) instance(call *saga.Call) *instance {
	if !n.env.Plans(call) {
		return &instance{call: call.Own()}
	}
	c, _ := n.spare.Get().(*instance)
	if c == nil {
		c = &instance{}
	}
	call.OwnInto(&c.own, &c.args, &c.out)
	c.call = &c.own
	return c
}

// keptBytes bounds the memory for words, and that for replies, of an instance that is kept.
const keptBytes = 16 << 10

// retire keeps the memory of an instance that has ended, unless something still refers to it.
func (n *Coordinators) retire(c *instance) {
	n.mu.Lock()
	offers := c.drop(c.coordinator.InDoubt())
	named := c.refs > 0
	n.mu.Unlock()
	n.declineOffers(offers)
	if c.of != nil {
		c.dismiss(named)
		return
	}
	if named || c.call != &c.own || c.args.Size() > keptBytes || c.coordinator.Memory() > keptBytes {
		return
	}
	c.reset()
	n.spare.Put(c)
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
	*c = instance{coordinator: c.coordinator, driven: driven{
		args: c.args, out: reply.Writer{Buf: c.out.Buf[:0]}, own: saga.Call{Queue: c.own.Queue[:0]},
	}}
}

// TakeOn is Take on an event loop, for an answer that is valid during the call.
func (n *Coordinators) TakeOn(loop any, a *engine.SagaResponse) {
	n.mu.Lock()
	c := n.live[a.Saga]
	here := c != nil && c.driver != nil && c.driver.On(loop)
	n.mu.Unlock()
	if here {
		c.Turn(a)
		return
	}
	n.Take(a)
}

// finish gives the driver the reply, on the loop.
func (c *instance) finish(d Driver, out []byte) {
	if c.of != nil {
		c.hand(out)
	} else {
		d.Done(c.ticket, out)
	}
}

// Hurries implements saga.Leaver.
func (c *instance) Hurries() bool { return c.driver != nil }

// Leave implements saga.Leaver: it starts the call anew, with an actor. Calls of a group first run by themselves.
func (c *instance) Leave() {
	if c.of != nil {
		if calls := c.calls.Calls; c.of == &c.g.kinds[scripts] {
			*c.g.unfit.of(&calls[min(len(c.calls.Ends), len(calls)-1)]) = unfitFor
		}
		c.splitBatch()
		return
	}
	d, ticket, call := c.driver, c.ticket, c.call
	done := c.done
	if done == nil {
		done = func() { d.Post(func() { d.Done(ticket, call.Out.Buf) }) }
	}
	left := &instance{n: c.n, id: c.n.env.NewID(call.Now), call: call, done: done}
	left.ticket = ticket
	c.n.start(left, nil)
}
