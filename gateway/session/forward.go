package session

import (
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/wire"
)

const (
	errFenced            reply.Error = "CLUSTERDOWN This node has lost touch with most of the cluster and must not serve"
	errNodeDown          reply.Error = "CLUSTERDOWN The node that has the key is down"
	errNodeDownPersisted reply.Error = "CLUSTERDOWN The node that has the key is down: it is served again when that node is back, which has it on its disk"
	errNodeUnreachable   reply.Error = "CLUSTERDOWN The node that has the key cannot be reached, or takes too long to take over the key; nothing was done"
	errOutcomeUnknown    reply.Error = "UNKNOWN The connection to the node that has the key broke; it is unknown whether the command was carried out"
)

// A command that cannot be sent, or is refused because its shard has moved, is retried for routePatience:
// long enough for the last step of a move, to dial a stream, and for a copy to take over from a node that is down.
const (
	routeTimeout  = 5 * time.Second
	minRetryDelay = time.Millisecond
	maxRetryDelay = 50 * time.Millisecond
)

// keyCommand is a command on one key.
type keyCommand struct {
	cmd  *command.Info
	db   int
	slot uint16
	args [][]byte
	// client is who sends it, if its shard needs to know that.
	client engine.Client
}

// retry is a command that waits to be sent again. It owns its memory.
type retry struct {
	keyCommand
	ticket uint64
}

// retries are the commands of a session that wait to be sent again; nil: there are none.
type retryQueue struct {
	list      []retry       // in the order of tickets
	due       time.Time     // of the next attempt
	delay     time.Duration // between that and the one after it
	scheduled bool          // retryAll will be called
}

func (r *retryQueue) pending() bool { return r != nil && len(r.list) > 0 }

// forward sends a command to the node that has its shard, unless a copy here will do.
func (f *inflight) forward(primary topology.MemberNumber, c keyCommand) {
	if f.s.ReadOnly && c.cmd.Flags&command.ReadOnly != 0 && f.s.readFromReplica(c) {
		return
	}
	ticket := f.begin(f.s.last)
	f.keys.add(c.args[c.cmd.KeyPos])
	assigned := &f.topo.Assignments[f.s.Server.Env.Slots.Shard(c.slot)]
	if assigned.Primary == primary && !f.retries.pending() && !f.topo.LacksCommand(primary, c.cmd.Number) && f.send(assigned, &c, ticket) {
		return
	}
	c.args = argbuf.Clone(c.args)
	f.retry(ticket, c)
}

// reroute retries a command whose shard has just left this node.
func (f *inflight) reroute(c keyCommand) {
	c.args = argbuf.Clone(c.args)
	f.retry(f.begin(f.s.last), c)
}

// request sends a command to a shard on another node. It is false if there is no stream, or the node is too
// slow.
func (f *inflight) send(to *topology.Assignment, c *keyCommand, ticket uint64) bool {
	w, conn := f.s.w, f.s.Conn
	w.remote = wire.Request{Cmd: c.cmd, DB: c.db, Proto: conn.W.Proto, Slot: c.slot, Args: c.args, Epoch: to.Epoch, Client: c.client}
	a := f.s.Replies.find(ticket)
	f.setFlowControl(&w.remote, a)
	ok := w.loop.Forward(to.Primary, &w.remote, conn, f, ticket)
	w.remote.Args = nil // they are the connection's
	if ok {
		f.markSent(a)
	}
	return ok
}

// departed notes that a command was sent to its shard, returned that it was answered or refused.
func (f *inflight) markSent(a *pendingReply) {
	a.sent = true
	f.sent++
}

func (f *inflight) markReturned(a *pendingReply) {
	if a.sent {
		a.sent = false
		f.sent--
		f.scheduleRetry()
	}
}

// Replied implements peer.Asker.
func (f *inflight) Replied(ticket uint64, out []byte) {
	f.s.poster.runGuarded(func() { f.complete(ticket, out) })
}

// Refused implements peer.Asker.
func (f *inflight) Refused(ticket uint64, request []byte) {
	f.s.poster.runGuarded(func() {
		var r wire.Request
		if err := wire.ParseRequest(append([]byte(nil), request...), f.s.Server.Table, &r); err != nil {
			f.fail(ticket, errNodeUnreachable) // the peer has not returned what it was sent
			return
		}
		f.retry(ticket, keyCommand{r.Cmd, r.DB, r.Slot, r.Args, r.Client})
	})
}

// Unknown implements peer.Asker. A command that only reads has certainly changed nothing, and can be sent again.
func (f *inflight) Unknown(ticket uint64, request []byte) {
	a := f.s.Replies.find(ticket)
	if reads := a != nil && a.info.CannotWrite(); reads && len(request) > 0 && a.startProbation() {
		f.Refused(ticket, request)
		return
	} else if reads {
		f.s.poster.runGuarded(func() { f.fail(ticket, errNodeDown) })
		return
	}
	f.s.poster.runGuarded(func() { f.fail(ticket, errOutcomeUnknown) })
}

// startProbation reports whether a read may be sent again after the connection to its node broke, and restricts it if so.
// The read may be what brought the node down, and must not do the same to the promoted replica. So it is sent again
// only once, under the limits of engine.Probation, and not at all if it is a script, whose cost those do not bound.
func (a *pendingReply) startProbation() bool {
	if a.allowance == engine.Probation || a.info.Flags&command.NoScript != 0 {
		return false
	}
	a.allowance = engine.Probation
	return true
}

// retry queues a command, which owns its memory, to be sent again.
func (f *inflight) retry(ticket uint64, c keyCommand) {
	a := f.s.Replies.find(ticket)
	if a == nil || f.s.poster.closed.Load() {
		return
	}
	now := time.Now()
	if a.deadline.IsZero() {
		a.deadline = now.Add(routeTimeout)
	} else if now.After(a.deadline) {
		f.fail(ticket, errNodeUnreachable)
		return
	}
	if f.retries == nil {
		f.retries = &retryQueue{}
	}
	list := f.retries.list
	at := len(list)
	for at > 0 && list[at-1].ticket > ticket {
		at--
	}
	f.retries.list = slices.Insert(list, at, retry{c, ticket})
	f.markReturned(a)
	f.scheduleRetry()
}

// schedule schedules the next attempt, if one is due. It waits until no command is with its shard any more: one
// of them may be refused too, and must be sent again before the later ones.
func (f *inflight) scheduleRetry() {
	r := f.retries
	if !r.pending() || f.sent > 0 || r.scheduled {
		return
	}
	r.scheduled = true
	if wait := time.Until(r.due); wait > 0 {
		time.AfterFunc(wait, func() { f.s.poster.postIfOpen(f.retryAll) })
	} else {
		f.s.poster.postIfOpen(f.retryAll)
	}
}

// retryAll sends the queued commands again, all by the same directory, until one cannot be sent.
func (f *inflight) retryAll() {
	r := f.retries
	r.scheduled = false
	if f.sent > 0 {
		return
	}
	f.topo = f.s.Server.Env.Topology.Load()
	r.delay = min(max(2*r.delay, minRetryDelay), maxRetryDelay)
	r.due = time.Now().Add(r.delay)
	f.burst++
	for next := f.s.Replies.first; len(r.list) > 0; {
		first := r.list[0]
		if a := f.s.Replies.find(first.ticket); a.deferred {
			if f.s.Replies.backlogged(first.ticket == next) {
				break
			}
			a.deferred, a.deadline = false, time.Now().Add(routeTimeout)
		}
		if first.ticket == next {
			next++
		}
		reason, sent := f.resend(&first)
		if !sent && reason == "" {
			if time.Now().Before(f.s.Replies.find(first.ticket).deadline) {
				break
			}
			reason = errNodeUnreachable
		}
		r.list[0], r.list = retry{}, r.list[1:]
		if !sent {
			f.fail(first.ticket, reason)
		}
	}
	f.scheduleRetry()
}

// resend sends a command to its shard. If it is not sent, why is the error that the client gets, or empty if the
// command can be retried.
func (f *inflight) resend(r *retry) (reason reply.Error, sent bool) {
	if r.cmd.Route != command.RouteSingle {
		f.resendCall(r)
		return "", true
	}
	srv, w := f.s.Server, f.s.w
	index := srv.Env.Slots.Shard(r.slot)
	assigned, h := &f.topo.Assignments[index], srv.Env.Shards[index]
	now, remote := w.clock(), assigned.Primary != f.topo.Self
	switch {
	case remote && srv.isDown(f.topo, assigned.Primary):
		if f.topo.CanFailOver(assigned.Primary) { // its copy will take over
			return "", false
		}
		if m := f.topo.Member(assigned.Primary); m != nil && m.DiskID != 0 {
			return errNodeDownPersisted, false
		}
		return errNodeDown, false
	case f.topo.LacksCommand(assigned.Primary, r.cmd.Number):
		return saga.ErrUnsupported, false
	case srv.Env.ScriptTracker.Busy() && r.cmd.Flags&command.AllowBusy == 0:
		return srv.Env.ScriptTracker.BusyWith().BusyError(), false
	case remote && srv.PeerNet.UnreachableMillis(assigned.Primary) >= routeTimeout.Milliseconds(): // it is up, and only the way to it is cut
		return errNodeUnreachable, false
	case remote:
		return "", f.send(assigned, &r.keyCommand, r.ticket)
	case w.fenced:
		return errFenced, false
	case h.RemotePrimary() != 0: // the shard has not arrived here yet
		return "", false
	}
	a := f.s.Replies.find(r.ticket)
	f.postOwned(h, &engine.Request{
		Cmd: r.cmd, DB: r.db, Slot: r.slot, Key: r.cmd.KeyPos, Args: r.args, Now: now, Epoch: assigned.Epoch,
		Client: r.client, Limits: a.allowance,
	}, r.ticket)
	f.markSent(a)
	return "", true
}

// down tells whether a member of d does not answer. It is true, too, for one that has left the cluster since:
// its shards have moved.
func (srv *Server) isDown(d *topology.Topology, number topology.MemberNumber) bool {
	m := d.Member(number)
	return m == nil || m.State == topology.Down || srv.PeerNet.Suspected(number)
}
