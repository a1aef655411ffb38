package router

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/command/acl"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// owner is a Loop in its role of completing the calls that other nodes delegate. It implements peer.Owner.
type owner Loop

// Complete runs a call inline if it can, and otherwise parks it, coordinates it or returns it.
func (o *owner) Complete(d *peer.DelegatedCall) {
	l := (*Loop)(o)
	if reason := d.Admit(command.Write); reason != "" && l.queuesWrite(&d.Call) {
		d.Out.Error(reply.ExecAbort(reason))
		d.Reply()
		return
	}
	d.Local = l.node.Sessionless
	var c *ownedCall
	switch {
	case d.Grant != 0:
		d.Resumed = &saga.Blocked{} // It has no positions, because the call cannot block here again.
	case d.Waiter != 0 && d.CanRetain():
		c = &ownedCall{DelegatedCall: d, loop: l, users: l.node.Admission.Limits().Users}
		d.Block = c.block
	}
	completed := l.runInline(&d.Call)
	switch {
	case completed && c != nil:
		c.finish()
	case completed:
		d.Reply()
	case d.Grant != 0: // Waiting for another lock could deadlock, because only a saga can be wounded.
		d.Refuse()
	case d.Delegation.Returned, !d.CanRetain():
		l.returnCall(d)
	case d.FollowsWaitingRequest():
		d.Defer()
	case c != nil:
		c.start()
	default:
		(&ownedCall{DelegatedCall: d, loop: l}).start()
	}
}

// returnCall sends a call that has had no effect back to its client's node.
func (l *Loop) returnCall(d *peer.DelegatedCall) {
	if d.Delegation.Moved(l.env.Topology.Load()) {
		d.Defer()
	} else {
		d.Refuse()
	}
}

// ownedCall is a delegated call that may not complete at once. Its methods run on its event loop.
type ownedCall struct {
	*peer.DelegatedCall
	loop        *Loop
	parked      *parkedCall // nil unless it is parked
	coordinated bool        // a saga is running the call

	// These fields are for a call that may block.
	users       *acl.Users  // the users at the time when the call arrived
	wait        *directWait // nil until it has blocked
	interrupted atomic.Bool
}

// start continues a call that has failed to run inline.
func (c *ownedCall) start() {
	c.Retain(c.interrupt)
	if !c.loop.shouldPark(&c.Call) {
		c.coordinate()
		return
	}
	c.parked = c.loop.park(&c.Call, c.Post, func(completed bool) {
		c.parked = nil
		if completed {
			c.finish()
		} else {
			c.coordinate()
		}
	})
}

// coordinate runs the call as a saga, in a batch if possible.
func (c *ownedCall) coordinate() {
	l := c.loop
	l.ExpireClock()
	c.Now = l.Now()
	switch {
	case l.fenced, c.Abandoned(), c.Delegation.Returned, c.Delegation.Moved(l.env.Topology.Load()):
		l.returnCall(c.DelegatedCall)
	case l.awaitsRecoveryPoint(c.Cmd):
		time.AfterFunc(minRetryDelay, func() { c.Post(c.coordinate) })
	default:
		c.coordinated = true
		if d := (*ownerDriver)(c); !l.addToBatch(d, 0, &c.Call) {
			l.submit(d, &c.Call, func() { c.Post(c.finish) })
		}
	}
}

// finish is called when the call's program has ended, and has committed unless the call has failed.
func (c *ownedCall) finish() {
	c.coordinated = false
	switch {
	case c.wait != nil:
		c.wait.start()
	case c.Delegation.Returned:
		c.loop.returnCall(c.DelegatedCall)
	default:
		c.Reply()
	}
}

// interrupt is called when the call must stop waiting for data, or when its connection has closed.
func (c *ownedCall) interrupt() {
	c.interrupted.Store(true)
	switch {
	case c.coordinated: // The saga may be committing. Otherwise it aborts at its next tick if it has been abandoned.
	case c.wait != nil:
		c.wait.handOver()
	case c.parked != nil: // Unless it has been abandoned, it queues as a saga, ahead of any later push.
		c.parked.cancel()
	}
}

// ownerDriver is the driver of a saga whose client is connected to another node.
type ownerDriver ownedCall

// SendRequest implements coordinator.Driver.
func (d *ownerDriver) SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool {
	return d.loop.peers.SendSagaRequest(to, req)
}

// SendMessage implements coordinator.Driver.
func (d *ownerDriver) SendMessage(to topology.MemberNumber, m *txn.Message) bool {
	return d.loop.peers.SendTxnMessage(to, m)
}

// Post implements coordinator.Driver.
func (d *ownerDriver) Post(f func()) { d.Call.Post(f) }

// Done implements coordinator.Driver.
func (d *ownerDriver) Done(_ uint64, out []byte) {
	d.Out.Raw(out)
	(*ownedCall)(d).finish()
}

// IsLoop implements coordinator.Driver.
func (d *ownerDriver) IsLoop(loop any) bool { return loop == d.loop.peers }

// queuesWrite reports whether a call is a transaction with a command that declares that it writes. A script that does
// not is checked at its first write.
func (l *Loop) queuesWrite(call *saga.Call) bool {
	return slices.ContainsFunc(call.Queue, func(q saga.Queued) bool {
		return l.env.FlagsOf(q.Cmd, q.Args)&command.Write != 0
	})
}
