package router

import (
	"time"

	"github.com/troupedb/troupe/gateway/peer"
)

// owner is a Loop in its role of completing the calls that other nodes delegate. It implements peer.Owner.
type owner Loop

// Complete runs a call inline if it can, and otherwise parks it, coordinates it or returns it.
func (o *owner) Complete(d *peer.DelegatedCall) {
	l := (*Loop)(o)
	d.Local = l.node.Sessionless
	completed := l.runInline(&d.Call)
	switch {
	case completed:
		d.Reply()
	case d.Delegation.Returned, !d.CanRetain():
		l.returnCall(d)
	case d.FollowsWaitingRequest():
		d.Defer()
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

// ownedCall is a delegated call that could not complete at once. Its methods run on its event loop.
type ownedCall struct {
	*peer.DelegatedCall
	loop        *Loop
	coordinated bool // a saga is running the call
}

// start continues a call that has failed to run inline.
func (c *ownedCall) start() {
	c.Retain(c.abandon)
	if !mayPark(&c.Call) {
		c.coordinate()
		return
	}
	c.loop.park(&c.Call, c.Post, func(completed bool) {
		if completed {
			c.finish()
		} else {
			c.coordinate()
		}
	})
}

// coordinate runs the call as a saga. It never joins a batch, which might hold its locks across the network.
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
		l.submit(loopDriver{l, c.Post}, &c.Call, func() { c.Post(c.finish) })
	}
}

// finish responds to a call whose program has ended.
func (c *ownedCall) finish() {
	if c.coordinated = false; c.Delegation.Returned {
		c.loop.returnCall(c.DelegatedCall)
	} else {
		c.Reply()
	}
}

// abandon is called when the call's connection has closed. A parked call will never run, so it ends at once. A saga may
// be committing, and otherwise aborts at its next tick.
func (c *ownedCall) abandon() {
	if !c.coordinated {
		c.Refuse()
	}
}
