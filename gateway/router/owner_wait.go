package router

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

// maxDirectWait is how long a blocked call waits directly on its owner. Such a wait is fast, because a push serves it
// without any message. But it is a write in flight, so a failure of either node can lose an element. On a busy queue
// every wait ends within this time, and on an idle one few waits are at risk.
const maxDirectWait = 100 * time.Millisecond

// directWait is the first phase of a delegated call's wait, in which its waiter belongs to this node. In the second
// phase, a remote waiter has its place in the queues, and belongs to the client's node.
//
// Invariant: state changes once, and whichever goroutine changes it is responsible for the call's response.
type directWait struct {
	call      *ownedCall
	block     *saga.Blocked
	epoch     uint64 // of the topology under which the waiter was queued
	began     time.Time
	timer     *time.Timer
	state     atomic.Int32
	successor *engine.Waiter // valid in the state waitHandedOver
}

// The states of a directWait.
const (
	waitQueued int32 = iota
	waitClaimed
	waitHandedOver
)

// block implements saga.Call.Block. The call still holds its locks, so the waiter cannot be served yet.
func (c *ownedCall) block(b *saga.Blocked) {
	c.Retain(c.interrupt)
	w := &directWait{call: c, block: b, epoch: c.loop.env.Topology.Load().Epoch, began: time.Now()}
	c.wait = w
	b.Retry = func() {
		if w.claim() {
			c.Post(w.requeue)
		}
	}
	b.Waiter.Claim, b.Waiter.Handoff = w.claimToServe, w.rerun
	b.Waiter.Successor.Store(new(w.currentSuccessor))
	b.Waiter.Done = func(out []byte) {
		out = slices.Clone(out)
		c.Post(func() { w.reply(out) })
	}
}

// start limits the duration of a wait whose call has committed.
func (w *directWait) start() {
	c, timeout := w.call, w.block.Timeout
	switch {
	case w.state.Load() != waitQueued:
	case c.interrupted.Load(), w.block.RetryAfter > 0:
		w.handOver()
	case w.block.Args != nil: // The client's node needs them in order to miss no entry if this node fails.
		w.handOver()
	case timeout > 0 && timeout <= maxDirectWait.Milliseconds():
		w.timer = time.AfterFunc(time.Duration(timeout)*time.Millisecond, func() {
			if w.claim() {
				w.block.Waiter.Done(w.block.TimedOut)
			}
		})
	default:
		w.timer = time.AfterFunc(maxDirectWait, func() { c.Post(w.handOver) })
	}
}

// args returns the arguments with which the call runs again.
func (w *directWait) args() [][]byte {
	if w.block.Args != nil {
		return w.block.Args
	}
	return w.call.Args
}

// claim reports whether the caller is the first to end the wait. It may be called on any goroutine.
func (w *directWait) claim() bool { return w.state.CompareAndSwap(waitQueued, waitClaimed) }

// claimToServe implements engine.Waiter.Claim. If the client may have gone, or if any user has changed during the wait,
// the call goes back to its client's node, which knows whether it may still be served.
func (w *directWait) claimToServe() bool {
	if c := w.call; c.interrupted.Load() || c.users != c.loop.node.Admission.Limits().Users {
		w.block.Retry()
	}
	return w.claim()
}

// currentSuccessor implements engine.Waiter.Successor.
func (w *directWait) currentSuccessor() *engine.Waiter {
	if w.state.Load() != waitHandedOver {
		return nil
	}
	return w.successor
}

// rerun implements engine.Waiter.Handoff. If the call has to block again, it is returned.
func (w *directWait) rerun(db int, key []byte) {
	node, call := w.call.loop.node, w.call.Call
	call.Args, call.Resumed, call.Block = w.args(), w.block, nil
	call.Now, call.Out = node.Env.Clock.UnixMilli(), &reply.Writer{Proto: w.block.Waiter.Proto}
	handoff := node.Handoffs.Begin()
	node.Sagas.BeginHandoff(w.block.Waiter.Saga, &call, db, key, func() {
		call.Post(func() { w.reply(call.Out.Buf) })
		node.Handoffs.End(handoff)
	}).Schedule()
}

// reply ends a claimed wait with the given reply, unless the call has been returned.
func (w *directWait) reply(out []byte) {
	if w.call.Delegation.Returned {
		w.requeue()
		return
	}
	w.removeWaiter()
	w.call.Out.Buf = out
	w.call.Reply()
}

// requeue returns a call that was woken but not served to its client's node, which runs it again. If the call blocks
// again, it keeps its place in the queue of each key.
func (w *directWait) requeue() {
	w.removeWaiter()
	w.reportBlocked(0)
}

// handOver begins the second phase, unless the wait has ended.
func (w *directWait) handOver() {
	if w.call.Abandoned() {
		w.block.Retry()
	}
	if w.state.Load() != waitQueued {
		return
	}
	direct := w.block.Waiter
	w.successor = &engine.Waiter{
		Remote: true, Saga: w.call.Waiter,
		Kind: direct.Kind, FailsIfDeleted: direct.FailsIfDeleted, Probe: direct.Probe, Args: direct.Args,
	}
	if w.state.CompareAndSwap(waitQueued, waitHandedOver) {
		w.reportBlocked(w.epoch)
	}
}

func (w *directWait) reportBlocked(epoch uint64) {
	b := w.block
	w.call.ReportBlocked(&wire.Blocked{
		Keys: b.Keys, Positions: b.Positions, Epoch: epoch, FailsIfDeleted: b.Waiter.FailsIfDeleted,
		Waited: time.Since(w.began).Milliseconds(), Timeout: b.Timeout, RetryAfter: b.RetryAfter, TimedOut: b.TimedOut,
	}, w.args())
}

func (w *directWait) removeWaiter() {
	if w.timer != nil {
		w.timer.Stop()
	}
	w.call.loop.node.Sagas.RemoveWaiter(w.block.Waiter, w.block.DB, w.block.Keys)
}
