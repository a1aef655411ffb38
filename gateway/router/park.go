package router

import (
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
)

// A call whose keys are all on this node does not become a saga as soon as it meets a lock. A saga in a lock's queue
// would keep the next calls from running inline too, and so would they, each at twenty times the cost. The call is
// parked instead: it waits in that queue without taking the lock, and then tries to run inline again.

// maxParks is how often a call is parked before it becomes a saga. A parked call loses its turn to the sagas behind it,
// so it could otherwise starve.
const maxParks = 2

// maxParkedMillis replaces maxParks for a blocking call whose key is being offered to remote waiters. They come first
// anyway, and a saga would lock the call's other keys, which they probably need too.
const maxParkedMillis = 1000

// mayPark reports whether a call that has just failed to run inline is likely to succeed after a wait.
func mayPark(call *saga.Call) bool {
	return call.Obstacle.Is(saga.LockedKey) || call.Obstacle.Is(saga.BusyShard)
}

// shouldPark is like mayPark, but excludes a call on a hot key. Batches keep that key locked, so the call joins one.
func (l *Loop) shouldPark(call *saga.Call) bool {
	if !mayPark(call) {
		return false
	}
	_, isHot := l.batcher.HotKey(call)
	return !isHot
}

// park runs a call inline once its obstacle has gone, and then calls done on the loop. The call must own its memory,
// and post must run functions on the loop. If completed is false, the call has had no effect.
func (l *Loop) park(call *saga.Call, post func(func()), done func(completed bool)) *parkedCall {
	l.node.Stats.ParkedCalls.Add(1)
	p := &parkedCall{loop: l, call: call, post: post, done: done, since: call.Now}
	p.wait()
	return p
}

type parkedCall struct {
	loop  *Loop
	call  *saga.Call
	post  func(func())
	done  func(completed bool)
	ended bool
	parks int
	since int64 // in Unix milliseconds
}

func (p *parkedCall) wait() {
	p.parks++
	o, wake := p.call.Obstacle, func() { p.post(p.retry) }
	if h := p.loop.env.Shards.Get(o.Shard); o.Kind == saga.LockedKey {
		h.AfterLock(o.DB, o.Key, wake)
	} else {
		h.Ping(wake)
	}
}

func (p *parkedCall) retry() {
	if p.ended {
		return
	}
	l, call := p.loop, p.call
	l.ExpireClock()
	call.Now = l.Now()
	completed := !l.fenced && l.runInline(call)
	if !completed && !l.fenced && p.mayParkAgain() {
		p.wait()
		return
	}
	p.end(completed)
}

// cancel ends the wait without running the call, unless the wait has ended. It must be called when the client of a
// blocking call goes away. Later commands can overtake a parked call, which would then take their elements.
func (p *parkedCall) cancel() { p.end(false) }

func (p *parkedCall) end(completed bool) {
	if !p.ended {
		p.ended = true
		p.done(completed)
	}
}

func (p *parkedCall) mayParkAgain() bool {
	call := p.call
	return mayPark(call) &&
		(p.parks < maxParks || call.Obstacle.BehindRemoteWaiter && call.Now-p.since < maxParkedMillis)
}

// park parks a call of the client. It then calls completed if the call has a reply or has blocked, and coordinate if it
// needs a saga.
func (rt *Router) park(call *saga.Call, completed, coordinate func()) *parkedCall {
	return rt.loop.park(call, rt.conn.PostLoop, func(ran bool) {
		switch {
		case ran:
			rt.poster.RunGuarded(completed)
		case rt.node.Lease.Fenced():
			call.Out.Error(admission.ErrFenced)
			rt.poster.RunGuarded(completed)
		default:
			rt.poster.RunGuarded(coordinate)
		}
	})
}
