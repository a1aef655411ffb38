package router

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/timeslice"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
)

// A command that has a ticket but is not running is held. Either it has to wait for commands on which it depends, or it
// could not be sent, or a node has returned it unexecuted. Once no command of the client is running, the held commands
// start in order, as a new wave, up to the first one that has to wait again.

// A command that cannot be sent, or that is refused because its shard has moved, is retried for routeTimeout. That is
// long enough to finish the last step of a move, to dial a peer, or to promote a replica after a node fails. A node
// that has lost quorum does not retry, because it would not learn of a move or a promotion.
const (
	routeTimeout  = 5 * time.Second
	minRetryDelay = time.Millisecond
	maxRetryDelay = 50 * time.Millisecond
)

// A call that is returned or has to wait makes its node return the commands that follow it. If that happened to every
// call of a pipeline, the traffic would grow with the square of its length. After a call has been returned, a wave is
// therefore limited to minWindow commands, and the limit doubles with each wave.
const (
	minWindow = 2
	maxWindow = replies.MaxInFlight
)

// heldCommand is a held command. It owns its memory.
type heldCommand struct {
	ticket uint64
	keyCommand
	call    *saga.Call // replaces keyCommand if it is not nil
	refused bool       // the call must not be delegated again
	wait    *Wait      // set if the call has blocked on its owner
}

// heldQueue holds a client's held commands.
type heldQueue struct {
	list      []heldCommand // in ticket order
	due       time.Time     // earliest time of the next wave
	delay     time.Duration // current backoff between waves; it grows while no command completes
	scheduled bool          // a call to startWave is pending
	// timedOut is true if a command has timed out while the current wave was starting. The commands behind it have
	// waited as long, so they fail at once if they cannot be routed either.
	timedOut bool
}

// hold queues a command for the next wave.
func (rt *Router) hold(c heldCommand) {
	if rt.held == nil {
		rt.held = &heldQueue{}
	}
	q := rt.held
	index := len(q.list)
	for index > 0 && q.list[index-1].ticket > c.ticket {
		index--
	}
	q.list = slices.Insert(q.list, index, c)
	rt.scheduleWave()
}

// holdReturned holds a command that was running, but has had no effect.
func (rt *Router) holdReturned(c heldCommand) {
	if pending := rt.replies.Find(c.ticket); pending != nil && !rt.poster.Closed() {
		rt.wave.closed = true
		if c.call != nil {
			rt.window = minWindow
		}
		rt.markStopped(pending)
		rt.hold(c)
	}
}

// retry holds a single-key command that its shard has refused, or fails it if it has been retried for too long.
func (rt *Router) retry(ticket uint64, c keyCommand) {
	switch pending := rt.replies.Find(ticket); {
	case pending == nil:
	case rt.node.Lease.Lost():
		rt.fail(ticket, admission.ErrFenced)
	case retriedTooLong(pending):
		rt.fail(ticket, errNodeUnreachable)
	default:
		rt.holdReturned(heldCommand{ticket: ticket, keyCommand: c})
	}
}

// retriedTooLong is called after each failed attempt to route a command. It reports whether to give up.
func retriedTooLong(pending *replies.Pending) bool {
	now := time.Now()
	if pending.Deadline.IsZero() {
		pending.Deadline = now.Add(routeTimeout)
	}
	return now.After(pending.Deadline)
}

// markRunning records that a command has started, and markStopped that it has completed or been returned.
func (rt *Router) markRunning(pending *replies.Pending) {
	if !pending.Running {
		pending.Running = true
		rt.running++
	}
}

func (rt *Router) markStopped(pending *replies.Pending) {
	if pending.Running {
		pending.Running = false
		rt.running--
	}
}

// resetBackoff lets the next wave start without delay. q may be nil.
func (q *heldQueue) resetBackoff() {
	if q != nil {
		q.delay, q.due = 0, time.Time{}
	}
}

// scheduleWave schedules the next wave if commands are held. It waits until none is running, because a running command
// may be returned too, and would have to start before the later ones.
func (rt *Router) scheduleWave() {
	q := rt.held
	if q == nil || len(q.list) == 0 || rt.running > 0 || q.scheduled {
		return
	}
	q.scheduled = true
	start := func() { rt.startWave(q) }
	if wait := time.Until(q.due); wait > 0 {
		time.AfterFunc(wait, func() { rt.poster.PostIfOpen(start) })
	} else {
		rt.poster.PostIfOpen(start)
	}
}

// startWave starts the commands of q in order, and stops at the first one that cannot start yet.
func (rt *Router) startWave(q *heldQueue) {
	if rt.running > 0 {
		q.scheduled = false
		return
	}
	rt.newWave(rt.env.Topology.Load())
	rt.wave.closed = true // The commands that stay held are not recorded in it.
	q.delay = min(max(2*q.delay, minRetryDelay), maxRetryDelay)
	q.due, q.timedOut = time.Now().Add(q.delay), false
	var slice timeslice.Slice
	// nextInOrder is the oldest ticket that has neither completed nor started; see replies.Queue.Backlogged.
	for nextInOrder := uint64(0); len(q.list) > 0 && rt.wave.size < rt.window; {
		c := &q.list[0]
		inOrder := c.ticket == max(nextInOrder, rt.replies.FirstTicket())
		if rt.replies.Backlogged(inOrder) || rt.env.Shards.Timer.Spent(&slice) || !rt.startHeld(c) {
			break
		}
		if inOrder {
			nextInOrder = c.ticket + 1
		}
		if len(q.list) > 0 { // A command that is withdrawn takes the whole list with it.
			q.list[0], q.list = heldCommand{}, q.list[1:]
		}
	}
	q.scheduled = false
	rt.scheduleWave()
}

// startHeld starts or fails a held command. It returns false if the command must stay held.
func (rt *Router) startHeld(c *heldCommand) bool {
	switch {
	case c.wait != nil: // All earlier commands have completed, because the call is a barrier.
		rt.withdrawWait()
		return true
	case c.call != nil:
		return rt.startHeldCall(c)
	case c.cmd.Route != command.RouteLocal:
		return rt.startHeldKeyCommand(&c.keyCommand, c.ticket)
	case rt.running > 0:
		return false
	}
	rt.client.ResumeWithdrawn(rt.withdraw())
	return true
}

// HoldPublish holds a command that publishes a message until all earlier commands have completed, and then withdraws
// it, so that the client runs it. Later commands on keys may start meanwhile. CanPipeline must have accepted it.
func (rt *Router) HoldPublish(info *command.Info, args [][]byte) {
	rt.UnlockShard()
	rt.wave.addUnordered(access{})
	rt.hold(heldCommand{ticket: rt.begin(info, rt.topo), keyCommand: keyCommand{cmd: info, args: argbuf.Clone(args)}})
	rt.mayWithdraw = true
}

// Withdrawn is a part of a pipeline that the router has removed from its queue for the client to process. It is either
// a command that has not been executed, or replies that are due at this position. Only held commands are withdrawn.
type Withdrawn struct {
	Args    [][]byte
	Replies []byte
}

// withdrawBlocking withdraws the first held command, a call that may block, together with all later ones. The client
// may stay blocked for a long time, so they must pass its checks again before they run. None of them has been executed,
// because the call is a barrier.
func (rt *Router) withdrawBlocking() {
	first := rt.held.list[0]
	timing := rt.replies.Find(first.ticket).Timing
	rt.client.Block(first.call, timing, rt.withdraw()[1:])
}

// withdraw cancels and returns the held commands, and the replies that have arrived for the commands between them. All
// commands before the first held one must have completed, and none may be running.
func (rt *Router) withdraw() (rest []Withdrawn) {
	held := rt.held.list
	rt.replies.Withdraw(func(ticket uint64, replies []byte) {
		if len(held) > 0 && held[0].ticket == ticket {
			args := held[0].args
			if call := held[0].call; call != nil {
				args = call.Args
			}
			rest, held = append(rest, Withdrawn{Args: args}), held[1:]
		}
		if len(replies) > 0 {
			rest = append(rest, Withdrawn{Replies: replies})
		}
	})
	rt.held.list = nil
	rt.drained()
	return rest
}
