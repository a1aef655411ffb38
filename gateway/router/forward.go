package router

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/admission"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/gateway/replies"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	errNodeDown          reply.Error = "CLUSTERDOWN The primary for this key is down"
	errNodeDownPersisted reply.Error = "CLUSTERDOWN The primary for this key is down; the key is on its disk and " +
		"will be available when that node restarts"
	errNodeUnreachable reply.Error = "CLUSTERDOWN The primary for this key is unreachable or failover is taking " +
		"too long; the command had no effect"
	errOutcomeUnknown reply.Error = "UNKNOWN Lost the connection to the primary for this key; the command may or " +
		"may not have been executed"
)

// A command that cannot be sent, or that is refused because its shard has moved, is retried for routeTimeout. That is
// long enough to finish the last step of a move, to dial a peer, or to promote a replica after a node fails.
const (
	routeTimeout  = 5 * time.Second
	minRetryDelay = time.Millisecond
	maxRetryDelay = 50 * time.Millisecond
)

// keyCommand is a single-key command.
type keyCommand struct {
	cmd  *command.Info
	db   int
	slot uint16
	args [][]byte
	// client identifies the sender. It is set only if the shard needs it.
	client engine.Client
}

// retry is a command that is waiting to be resent. It owns its memory.
type retry struct {
	keyCommand
	ticket uint64
}

// retryQueue holds the commands of a client that are waiting to be resent. A nil queue is empty.
type retryQueue struct {
	list      []retry       // in ticket order
	due       time.Time     // earliest time of the next attempt
	delay     time.Duration // current backoff between attempts
	scheduled bool          // a call to retryAll is pending
}

func (r *retryQueue) pending() bool { return r != nil && len(r.list) > 0 }

// forward sends a command to the primary of its shard, unless a local replica can serve it.
func (rt *Router) forward(primary topology.MemberNumber, c keyCommand) {
	if c.cmd.Flags&command.ReadOnly != 0 && rt.client.MayReadReplica() && rt.readFromReplica(c) {
		return
	}
	ticket := rt.begin(rt.client.CurrentCommand())
	rt.keys.add(c.args[c.cmd.KeyPos])
	assigned := &rt.topo.Assignments[rt.topo.Shard(c.slot)]
	if assigned.Primary == primary && !rt.retries.pending() && !rt.topo.LacksCommand(primary, c.cmd.Number) &&
		rt.send(assigned, &c, ticket) {
		return
	}
	c.args = argbuf.Clone(c.args)
	rt.retry(ticket, c)
}

// reroute retries a command whose shard has just moved away from this node.
func (rt *Router) reroute(c keyCommand) {
	c.args = argbuf.Clone(c.args)
	rt.retry(rt.begin(rt.client.CurrentCommand()), c)
}

// send sends a command to a shard on another node. It returns false if there is no connection to that node or the node
// is too slow.
func (rt *Router) send(assigned *topology.Assignment, c *keyCommand, ticket uint64) bool {
	l, conn := rt.loop, rt.conn
	l.remote = wire.Request{
		Cmd: c.cmd, DB: c.db, Proto: conn.W.Proto, Slot: c.slot, Args: c.args, Epoch: assigned.Epoch, Client: c.client,
	}
	pending := rt.replies.Find(ticket)
	rt.setFlowControl(&l.remote, pending)
	ok := l.peers.Forward(assigned.Primary, &l.remote, conn, (*forwardedCommand)(rt), ticket)
	l.remote.Args = nil // the arguments belong to the connection's input buffer
	if ok {
		rt.markSent(pending)
	}
	return ok
}

// markSent records that a command has been sent to its shard. markReturned records that it has been answered or
// refused.
func (rt *Router) markSent(pending *replies.Pending) {
	pending.Sent = true
	rt.sent++
}

func (rt *Router) markReturned(pending *replies.Pending) {
	if pending.Sent {
		pending.Sent = false
		rt.sent--
		rt.scheduleRetry()
	}
}

// forwardedCommand receives the outcome of a single-key command that was forwarded to another node.
type forwardedCommand Router

// Replied implements peer.ReplyHandler.
func (c *forwardedCommand) Replied(ticket uint64, out []byte) {
	rt := (*Router)(c)
	rt.poster.RunGuarded(func() { rt.complete(ticket, out) })
}

// Refused implements peer.ReplyHandler.
func (c *forwardedCommand) Refused(ticket uint64, request []byte) {
	rt := (*Router)(c)
	rt.poster.RunGuarded(func() {
		var r wire.Request
		if err := wire.ParseRequest(append([]byte(nil), request...), rt.env.Table, &r); err != nil {
			rt.fail(ticket, errNodeUnreachable) // the peer did not echo the request intact
			return
		}
		rt.retry(ticket, keyCommand{r.Cmd, r.DB, r.Slot, r.Args, r.Client})
	})
}

// Unknown implements peer.ReplyHandler. A read-only command cannot have changed anything, so it may be resent.
func (c *forwardedCommand) Unknown(ticket uint64, request []byte, fence *peer.Fence) {
	rt := (*Router)(c)
	pending := rt.replies.Find(ticket)
	if readOnly := pending != nil && pending.Cmd.CannotWrite(); readOnly && len(request) > 0 &&
		startProbation(pending) {
		c.Refused(ticket, request)
		return
	} else if readOnly {
		rt.poster.RunGuarded(func() { rt.fail(ticket, errNodeDown) })
		return
	}
	rt.failWhenFenced(ticket, fence)
}

// failWhenFenced replies UNKNOWN once the write can no longer take effect. If that cannot be ensured, it closes the
// client's connection instead. No command starts in the meantime, because the write could overtake it.
func (rt *Router) failWhenFenced(ticket uint64, fence *peer.Fence) {
	rt.fencing++
	fence.Await(func(fenced bool) {
		rt.poster.PostIfOpen(func() {
			if rt.fencing--; fenced {
				rt.fail(ticket, errOutcomeUnknown)
			} else {
				rt.conn.Close()
			}
		})
	})
}

// startProbation reports whether a read may be resent after the connection to its node broke, and restricts the read if
// so. The read itself may have crashed the node, and must not do the same to the promoted replica. It is therefore
// resent only once, under the limits of engine.Probation. A script is never resent, because those limits do not bound
// its cost. The NoScript flag identifies scripts here, since they cannot call each other.
func startProbation(p *replies.Pending) bool {
	if p.Limits == engine.Probation || p.Cmd.Flags&command.NoScript != 0 {
		return false
	}
	p.Limits = engine.Probation
	return true
}

// retry queues a command to be resent. The command must own its memory.
func (rt *Router) retry(ticket uint64, c keyCommand) {
	pending := rt.replies.Find(ticket)
	if pending == nil || rt.poster.Closed() {
		return
	}
	now := time.Now()
	if pending.Deadline.IsZero() {
		pending.Deadline = now.Add(routeTimeout)
	} else if now.After(pending.Deadline) {
		rt.fail(ticket, errNodeUnreachable)
		return
	}
	if rt.retries == nil {
		rt.retries = &retryQueue{}
	}
	list := rt.retries.list
	index := len(list)
	for index > 0 && list[index-1].ticket > ticket {
		index--
	}
	rt.retries.list = slices.Insert(list, index, retry{c, ticket})
	rt.markReturned(pending)
	rt.scheduleRetry()
}

// scheduleRetry schedules the next attempt if there are commands to resend. It waits until no sent command is
// outstanding, because one of those may also be refused and would have to be resent before the later ones.
func (rt *Router) scheduleRetry() {
	r := rt.retries
	if !r.pending() || rt.sent > 0 || r.scheduled {
		return
	}
	r.scheduled = true
	if wait := time.Until(r.due); wait > 0 {
		time.AfterFunc(wait, func() { rt.poster.PostIfOpen(rt.retryAll) })
	} else {
		rt.poster.PostIfOpen(rt.retryAll)
	}
}

// retryAll resends the queued commands in order, using a single topology snapshot, and stops at the first one that
// cannot be sent yet.
func (rt *Router) retryAll() {
	r := rt.retries
	r.scheduled = false
	if rt.sent > 0 {
		return
	}
	rt.topo = rt.env.Topology.Load()
	r.delay = min(max(2*r.delay, minRetryDelay), maxRetryDelay)
	r.due = time.Now().Add(r.delay)
	rt.burst++
	// nextInOrder is the oldest ticket that this attempt has not resent yet; see replies.Queue.Backlogged.
	for nextInOrder := rt.replies.FirstTicket(); len(r.list) > 0; {
		first := r.list[0]
		if pending := rt.replies.Find(first.ticket); pending.Deferred {
			if rt.replies.Backlogged(first.ticket == nextInOrder) {
				break
			}
			pending.Deferred, pending.Deadline = false, time.Now().Add(routeTimeout)
		}
		if first.ticket == nextInOrder {
			nextInOrder++
		}
		reason, sent := rt.resend(&first)
		if !sent && reason == "" {
			if time.Now().Before(rt.replies.Find(first.ticket).Deadline) {
				break
			}
			reason = errNodeUnreachable
		}
		r.list[0], r.list = retry{}, r.list[1:]
		if !sent {
			rt.fail(first.ticket, reason)
		}
	}
	rt.scheduleRetry()
}

// resend sends a command to its shard. A deferred multi-shard call goes through resendCall instead. If the command is
// not sent, reason is the error for the client, or "" if the command can be retried.
func (rt *Router) resend(r *retry) (reason reply.Error, sent bool) {
	if r.cmd.Route != command.RouteSingle {
		rt.resendCall(r)
		return "", true
	}
	l := rt.loop
	index := rt.topo.Shard(r.slot)
	assigned, h := &rt.topo.Assignments[index], rt.env.Shards.Get(index)
	now, remote := l.Now(), assigned.Primary != rt.topo.Self
	switch {
	case remote && rt.node.isDown(rt.topo, assigned.Primary):
		if rt.topo.CanFailOver(assigned.Primary) { // a replica will be promoted
			return "", false
		}
		if m := rt.topo.Member(assigned.Primary); m != nil && m.DiskID != 0 {
			return errNodeDownPersisted, false
		}
		return errNodeDown, false
	case rt.topo.LacksCommand(assigned.Primary, r.cmd.Number):
		return saga.ErrUnsupported, false
	case rt.env.ScriptTracker.Busy() && r.cmd.Flags&command.AllowBusy == 0:
		return rt.env.ScriptTracker.BusyWith().BusyError(), false
	case remote && rt.node.Peers.UnreachableMillis(assigned.Primary) >= routeTimeout.Milliseconds():
		// The node is up, but partitioned from this one.
		return errNodeUnreachable, false
	case remote:
		return "", rt.send(assigned, &r.keyCommand, r.ticket)
	case l.fenced:
		return admission.ErrFenced, false
	case h.RemotePrimary() != 0: // the shard has not arrived here yet
		return "", false
	}
	rt.env.Log.ConfirmRead()
	pending := rt.replies.Find(r.ticket)
	rt.postOwned(h, &engine.Request{
		Cmd: r.cmd, DB: r.db, Slot: r.slot, Key: r.cmd.KeyPos, Args: r.args, Now: now, Epoch: assigned.Epoch,
		Client: r.client, Limits: pending.Limits,
	}, r.ticket)
	rt.markSent(pending)
	return "", true
}

// isDown reports whether a member of topo is down or suspected. It also returns true for a node that has left the
// cluster, whose shards have moved.
func (n *Node) isDown(topo *topology.Topology, number topology.MemberNumber) bool {
	m := topo.Member(number)
	return m == nil || m.State == topology.Down || n.Peers.Suspected(number)
}
