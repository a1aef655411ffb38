package router

import (
	"fmt"

	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/router/replies"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/command"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/slot"
)

// Client is the session that a Router works for. Its methods are called on the session's event loop, and only for
// commands whose replies must wait.
type Client interface {
	// ClientID returns the client's ID, which is unique in the cluster.
	ClientID() uint64
	// CurrentCommand returns the command that is being routed, as the client named it. For example, it is MGET if an
	// MGET of one key is routed as a single-key command.
	CurrentCommand() *command.Info
	// MayReadReplica reports whether a replica on this node may serve the client's reads.
	MayReadReplica() bool
	// Tracks reports whether the client uses client-side caching, in any mode.
	Tracks() bool
	// MayDelegate reports whether another node may run a whole call for the client.
	MayDelegate(call *saga.Call) bool
	// StrictOrder reports whether all of the client's commands must take effect in order.
	StrictOrder() bool
	// HasMoreInput reports whether another command may follow the current one without waiting for its reply.
	HasMoreInput() bool
	// Block receives a withdrawn call that is likely to block, and must pass it to Router.Submit. timing is that of
	// its pending reply. The client no longer has commands in flight, and must process rest before any further input.
	Block(call *saga.Call, timing *stats.Timing, rest []Withdrawn)
	// ContinueWait is like Block for a call that has already blocked on another node.
	ContinueWait(call *saga.Call, w *Wait, timing *stats.Timing, rest []Withdrawn)
	// ResumeWithdrawn receives a withdrawn part of the pipeline. The client no longer has commands in flight, and must
	// resume its connection and process rest before any further input.
	ResumeWithdrawn(rest []Withdrawn)
	// PrepareCall fills in the client's fields of a call that the router has rebuilt, and directs its reply to out.
	PrepareCall(call *saga.Call, out *reply.Writer)
	// RecordReply adds the reply to an in-flight command to the statistics.
	RecordReply(pending *replies.Pending, out []byte)
	// Resumed is called when the connection has been resumed because no more replies are pending.
	Resumed()
	// Flushed is called after replies to in-flight commands have been passed to the connection.
	Flushed()
}

// Options connects a Router to its client.
type Options struct {
	Loop    *Loop
	Conn    *eventloop.Conn
	Poster  *eventloop.Poster
	Replies *replies.Queue
	Client  Client
	// ClusterMode is true if the client is on a cluster-mode port, where node-scoped commands cover only this node.
	ClusterMode bool
}

// Router routes the commands of one client. It must be used only on the client's event loop.
type Router struct {
	node        *Shared
	env         *saga.Env
	loop        *Loop
	conn        *eventloop.Conn
	poster      *eventloop.Poster
	replies     *replies.Queue
	client      Client
	clusterMode bool

	locked *shard.Handle // the shard whose mailbox lock the router holds, or nil

	// The remaining fields describe the in-flight commands. Each has a ticket, which is its position in replies.

	// topo is used to route all commands of the wave, so that commands on the same key take the same path. It is nil
	// while no command is in flight.
	topo       *topology.Topology
	wave       wave
	waveNumber uint64     // sent to other nodes as wire.Burst.Number
	window     int        // the maximum size of a wave
	held       *heldQueue // nil until a command is held
	running    int        // commands that are in flight and not held
	// oldestResendable is the lowest ticket of a read that may run again after its connection has broken. An earlier
	// one could take effect after an ordered command that has written or been answered.
	oldestResendable uint64

	// These fields cover all commands since the client last had none in flight.
	keyspaceReads int  // how many of them were DBSIZE, SCAN or searches
	sagaBytes     int  // total size of the replies of sagas
	mayWithdraw   bool // see MayWithdraw
	wait          delegatedWait

	post func(func()) // poster.PostAlways, cached for passing to sagas
}

// Init prepares a zero Router for use.
func (rt *Router) Init(o Options) {
	*rt = Router{
		node: o.Loop.node, env: o.Loop.env, loop: o.Loop, conn: o.Conn, poster: o.Poster, replies: o.Replies,
		client: o.Client, clusterMode: o.ClusterMode, window: maxWindow,
	}
}

// Close must be called once when the connection has closed. The replies to in-flight commands are then discarded.
func (rt *Router) Close() {
	if stopWaiting := rt.conn.OnHangup; stopWaiting != nil {
		stopWaiting()
	}
	if rt.replies.Len() > 0 {
		rt.loop.waiting--
		rt.abandonWait()
	}
}

// RunSingle runs a single-key command in database db. If the router can lock the shard's mailbox, the command runs
// inline and the lock is kept for the next command. Otherwise the command is posted to the shard, or forwarded if the
// shard is remote. It is held if it has to wait for commands that are in flight. client may be the zero value unless
// the client tracks keys or has set NO-TOUCH.
//
// RunSingle returns false, without any effect, if the command is a read that is too long for an event loop. The caller
// must then run it as a call of programs.LongRead.
func (rt *Router) RunSingle(info *command.Info, args [][]byte, db int, client engine.Client) bool {
	if info.IsLong(args) {
		rt.UnlockShard()
		return false
	}
	env, l := rt.env, rt.loop
	key := info.KeyPos
	slots := rt.topology().Slots
	keySlot := slot.In(slots, args[key])
	h := env.Shards.Get(slots.Shard(keySlot))
	if primary := h.RemotePrimary(); primary != 0 {
		rt.UnlockShard()
		rt.forward(primary, keyCommand{info, db, keySlot, args, client})
		return true
	}
	if rt.hasInFlight() {
		// The command waits if it depends on a command in flight. It also waits if the wave's topology still places the
		// shard on another node, because earlier commands on its key may have been forwarded there.
		if a := rt.accessOf(info, args, keySlot); a.path != unordered || rt.wave.admit(&a) == mustWait {
			rt.holdCurrent(keyCommand{info, db, keySlot, args, client})
			return true
		}
	}
	out := rt.replies.Out()
	if l.fenced { // Without a catalog lease, the node accepts no new command.
		out.Error(admission.ErrFenced)
		return true
	}
	req := &l.req
	*req = engine.Request{
		Cmd: info, DB: db, Slot: keySlot, Key: key, Args: args, Out: out, Now: l.Now(),
		Client: client, MaxElements: env.Chunks.MaxInline, Scratch: &l.scratch,
	}
	if !l.hasReadLease { // The reply then waits until the replicas confirm that this node is still the primary.
		env.Log.HoldUnconfirmed(out)
	}
	if rt.hasInFlight() {
		req.Epoch = rt.topo.Assignments[h.Index].Epoch
	}
	if h != rt.locked && !rt.lockShard(h) {
		rt.postToShard(h, req)
		return true
	}
	l.assertNotFenced()
	start, handoffsBefore := len(out.Buf), rt.node.Handoffs.started.Load()
	switch ok := h.Execute(req); {
	case !ok:
		rt.ReplaceWithError(out, start, reply.ErrInternal)
	case req.Refused:
		rt.holdCurrent(keyCommand{info, db, keySlot, args, client})
	case req.Waits && req.OverBudget && info.Flags&command.ReadOnly != 0 && key == 1: // LongRead has no subcommands.
		rt.UnlockShard()
		return false
	case req.Waits:
		rt.UnlockShard()
		rt.postToShard(h, req)
	default:
		l.stats.CommandsRunInline++
		if info.Flags&command.Write != 0 && rt.node.Handoffs.started.Load() != handoffsBefore {
			rt.deferReplyForHandoffs(info, start)
		}
	}
	return true
}

// holdCurrent holds the client's current command, which has no ticket yet.
func (rt *Router) holdCurrent(c keyCommand) {
	rt.UnlockShard()
	rt.holdKeyCommand(c, rt.begin(rt.client.CurrentCommand(), rt.topology()))
}

// hasInFlight reports whether any of the client's commands is in flight, whether it is running or held.
func (rt *Router) hasInFlight() bool { return rt.topo != nil }

// topology returns the topology with which the client's next command is routed.
func (rt *Router) topology() *topology.Topology {
	if rt.hasInFlight() {
		return rt.topo
	}
	return rt.env.Topology.Load()
}

// Outcome tells what RunCall did with a call.
type Outcome uint8

const (
	// Completed means that the call ran inline or was rejected. Its reply, if it has not blocked, is in call.Out.
	Completed Outcome = iota
	// InFlight means that the call has started, and that its reply will reach the client in order.
	InFlight
	// NeedsActor means that the call has not started. The caller must pass a copy of it to Submit.
	NeedsActor
)

// RunCall runs a multi-shard call, inline if all of its shards are idle. It puts the call in flight only if
// replyToClient is true, because the reply to an in-flight call goes straight to the client. The router must not hold a
// mailbox lock.
func (rt *Router) RunCall(call *saga.Call, replyToClient bool) Outcome {
	rt.AssertUnlocked()
	if rt.loop.fenced {
		call.Out.Error(admission.ErrFenced)
		return Completed
	}
	var r callRoute
	r.needsActor = !replyToClient
	if replyToClient && rt.replies.Len() > 0 {
		r.position, r.canChain = positionPipelined, rt.canChain(call)
		r.awaitsRecoveryPoint = rt.loop.awaitsRecoveryPoint(call.Cmd)
	}
	p := rt.routeCall(call, &r)
	if p == pathInline {
		return Completed
	}
	switch p {
	case pathActor:
		return NeedsActor
	case pathChained:
		rt.chain(call, rt.begin(call.Cmd, rt.topo))
		return InFlight
	}
	rt.putInFlight(call, &r, p)
	if r.position == positionFirst && call.Obstacle.Is(saga.BusyShard) {
		// The rest of the pipeline can probably run inline once this call has completed, which costs much less than
		// parking each of its calls.
		rt.wave.closed = true
	}
	return InFlight
}

// runInline tries to run the call on this goroutine and reports whether it completed. A panic in the program results in
// an internal error reply.
func (l *Loop) runInline(call *saga.Call) (done bool) {
	start := len(call.Out.Buf)
	defer func() {
		if p := recover(); p != nil {
			l.node.Stats.RecordPanic(p)
			reason := reply.ErrInternal
			if l.runner != nil && l.runner.RolledBack() {
				reason = saga.ErrRolledBack
			}
			replaceWithError(call.Out, start, reason)
			done = true
		}
	}()
	runner := l.runner
	if runner == nil {
		runner = l.env.NewRunner()
		runner.OnScriptCalls = l.countScriptCalls
		if !l.node.Loading.Active() { // a runner created while loading has no shards and must not be cached
			l.runner = runner
		}
	}
	handoffsBefore := l.node.Handoffs.started.Load()
	if done = runner.Inline(call); l.node.Handoffs.started.Load() != handoffsBefore {
		l.node.Sagas.RunHandoffs()
	}
	if done {
		l.sampleInline(call)
	}
	return done
}

// ReplaceWithError discards the output that a failed handler wrote from offset start, and writes an error instead.
func (rt *Router) ReplaceWithError(out *reply.Writer, start int, reason reply.Error) {
	rt.UnlockShard()
	replaceWithError(out, start, reason)
}

func replaceWithError(out *reply.Writer, start int, reason reply.Error) {
	out.EndLimit()
	out.Buf = out.Buf[:start]
	out.Error(reason)
}

// lockShard releases the mailbox lock that the router holds, if any, and tries to lock the mailbox of h.
func (rt *Router) lockShard(h *shard.Handle) bool {
	rt.UnlockShard()
	if !h.TryLockWait() {
		return false
	}
	rt.locked = h
	return true
}

// UnlockShard releases the mailbox lock that the router holds, if any. It must be called before any system call and
// before starting a saga.
func (rt *Router) UnlockShard() {
	if rt.locked != nil {
		rt.locked.Unlock()
		rt.locked = nil
	}
}

// AssertUnlocked checks, if the build has the invariants tag, that the router holds no mailbox lock. It must hold none
// during a system call, or when it starts a transaction (actors.md, invariant 3).
func (rt *Router) AssertUnlocked() {
	if invariants.Enabled && rt.locked != nil {
		panic(fmt.Sprintf("router: the mailbox of shard %d is still locked", rt.locked.Index))
	}
}

// LockedShard returns the shard whose mailbox lock the router holds, or nil.
func (rt *Router) LockedShard() *shard.Handle { return rt.locked }
