package replication

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster"
	"github.com/troupedb/troupe/coordinator/cluster/replication/primary"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// tickInterval is the time between calls to Manager.Tick.
const tickInterval = 100 * time.Millisecond

// unreachableTicks is the number of ticks without a response after which a replica is reported as unusable. It is long
// enough that a crashed node is marked down first.
const unreachableTicks = 50

// remoteReplica is the primary's handle for one replica, which is an incarnation of another node. It is a supervised
// actor that feeds events to a primary.Machine and carries out its actions. The actor never blocks: an action that
// waits runs as a task, whose result is another event.
type remoteReplica struct {
	mgr    *Manager
	id     topology.Replica
	member topology.Member
	pid    *actor.PID
	done   chan struct{} // closed once the actor and its tasks have ended

	link         atomic.Pointer[replicaLink]  // nil from a primary.Detach until the next connection is open
	lastPosition atomic.Uint64                // acknowledged position when the last link was detached, or 0
	progress     atomic.Pointer[syncProgress] // nil unless a full sync is sending shards
	outgrown     atomic.Bool                  // the replica has been dropped for its growth, and is not in sync yet
	lacksMemory  atomic.Bool                  // see primary.Machine.LacksMemory
	outrun       atomic.Bool                  // the last link has ended with errOutrun
	digesting    atomic.Bool                  // set while a task owns digestSlot
	digestSlot   int

	// These fields are guarded by mgr.mu.
	lastAcked   uint64 // bytes acknowledged as of the last tick
	silentTicks int    // consecutive ticks without a response
	growth      growthBaseline

	// The remaining fields belong to the actor.
	machine *primary.Machine // nil from a panic until the tasks have ended
	view    primary.View
	tasks   sync.WaitGroup
	// linkCtx ends with the current link, and with the attempt to open it.
	linkCtx      context.Context
	disconnect   context.CancelCauseFunc
	cancelSend   context.CancelFunc
	syncBegan    time.Time // when the replica last began to catch up; zero once it is in sync
	droppedEpoch uint64    // the catalog's epoch after the last primary.Drop
	dropFailed   bool      // the last primary.Drop has failed, so the next one repeats it
	sealed       sealedShards
	requests     map[uint64]switchoverRequest
	lastRequest  uint64
}

// event is a message of a remoteReplica. It runs on the actor, and returns the machine's actions.
type event func() []primary.Action

// The other messages of a remoteReplica.
type (
	viewChanged struct{ view primary.View }
	// tasksEnded follows a panic.
	tasksEnded struct{}
)

// newRemoteReplica starts the actor for a replica on m. The caller must hold mgr.mu, and call applyTopology next.
func newRemoteReplica(mgr *Manager, m *topology.Member) *remoteReplica {
	r := &remoteReplica{
		mgr: mgr, id: topology.Replica{Member: m.Number, IncarnationID: m.IncarnationID}, member: *m,
		done: make(chan struct{}), digestSlot: rand.IntN(topology.SlotCount), machine: primary.New(),
		requests: map[uint64]switchoverRequest{}, disconnect: func(error) {},
	}
	mgr.wg.Add(1)
	r.pid = mgr.opts.System.Root.Spawn(
		actor.PropsFromProducer(func() actor.Actor { return r }, system.AlwaysRestart()))
	return r
}

// applyTopology passes a topology to the actor. The caller must hold mgr.mu.
func (r *remoteReplica) applyTopology(topo *topology.Topology) {
	r.mgr.opts.System.Root.Send(r.pid, viewChanged{primary.ViewOf(topo, r.id)})
}

// selectShards makes the link, if there is one, carry the shards that the replica should hold. The caller must hold
// mgr.mu.
func (r *remoteReplica) selectShards() {
	if l := r.link.Load(); l != nil {
		view := primary.ViewOf(r.mgr.selected, r.id)
		l.withFilter(func(f *changelog.Filter) { f.Select(&view.Selected) })
	}
}

// tick passes a tick to the actor. The caller must hold mgr.mu.
func (r *remoteReplica) tick() {
	health := r.checkHealth()
	r.post(func() []primary.Action { return r.machine.OnTick(health) })
}

// checkHealth checks that the replica is still responding, once per tick. The caller must hold mgr.mu.
func (r *remoteReplica) checkHealth() primary.Health {
	mgr, silent := r.mgr, true
	health := primary.Health{Suspected: mgr.opts.Suspected(r.id.Member), Outgrown: r.checkGrowth()}
	if l := r.link.Load(); l != nil {
		received, outstanding := l.ackedBytes()
		silent, r.lastAcked = outstanding && received == r.lastAcked, received
		diskTicks := int(mgr.diskDelay() / tickInterval)
		health.Unresponsive = l.checkLiveness(health.Suspected || l.sock.Retransmitting(), diskTicks)
		// TCP backs off to two minutes between retransmissions, so it is faster to close the link and redial.
		if l.sock.Unreachable() {
			l.fail(primary.ErrUnresponsive)
		}
		l.sendHeartbeatIfIdle()
	}
	r.silentTicks++
	if !silent {
		r.silentTicks = 0
	}
	if r.silentTicks == unreachableTicks && !r.lacksMemory.Load() {
		mgr.opts.Logger.Warn("replica unreachable; replicating to another node if one is available", "replica",
			r.member.Name)
	}
	if r.silentTicks >= unreachableTicks || r.lacksMemory.Load() {
		mgr.unusable[r.id.Member] = mgr.opts.Clock.Elapsed()
	} else if !silent && mgr.applied.HoldsShardOf(mgr.applied.Self, r.id.Member) {
		delete(mgr.unusable, r.id.Member)
	}
	return health
}

// post sends an event to the actor. The event is lost if the actor has stopped or is recovering from a panic.
func (r *remoteReplica) post(e event) {
	if r.mgr.ctx.Err() == nil {
		r.mgr.opts.System.Root.Send(r.pid, e)
	}
}

// start runs a task, and posts the event that it returns.
func (r *remoteReplica) start(task func() event) { r.tasks.Go(func() { r.post(task()) }) }

// Receive implements actor.Actor. After a panic, it is not known whether the catalog lists the replica. The actor then
// closes the link, waits for its tasks, and continues with a machine that drops the replica.
func (r *remoteReplica) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case viewChanged:
		r.view = msg.view
		r.handle(func() []primary.Action { return r.machine.OnView(r.view) })
	case event:
		r.handle(msg)
	case *actor.Restarting:
		r.machine = nil
		r.disconnect(errPanicked)
		r.mgr.wg.Go(func() {
			r.tasks.Wait()
			r.mgr.opts.System.Root.Send(r.pid, tasksEnded{})
		})
	case tasksEnded:
		r.unseal()
		for id := range r.requests { // iteration order does not matter
			r.respond(id, errPanicked)
		}
		r.machine = primary.Recover(errPanicked)
		r.handle(func() []primary.Action { return r.machine.OnView(r.view) })
	case *actor.Stopped:
		r.disconnect(errClosed)
		go func() {
			defer r.mgr.wg.Done()
			r.tasks.Wait()
			r.detach()
			close(r.done)
		}()
	}
}

// handle runs an event, and carries out its actions.
func (r *remoteReplica) handle(e event) {
	if r.machine == nil {
		return
	}
	for _, action := range e() {
		r.execute(action)
	}
	if lacks := r.machine.LacksMemory(); r.lacksMemory.Swap(lacks) != lacks && lacks {
		r.mgr.opts.Logger.Warn("replica has insufficient memory; raise its maxmemory or add a node", "replica",
			r.member.Name)
	}
	if !r.syncBegan.IsZero() && r.machine.Listed() && len(r.view.Unconfirmed) == 0 {
		r.mgr.opts.Logger.Info("replica is in sync", "replica", r.member.Name, "duration",
			time.Since(r.syncBegan).Round(time.Millisecond))
		r.syncBegan = time.Time{}
		r.outgrown.Store(false)
	}
}

// execute carries out an action, or starts the task that does.
func (r *remoteReplica) execute(action primary.Action) {
	mgr, m, ctx, l := r.mgr, r.machine, r.linkCtx, r.link.Load()
	switch a := action.(type) {
	case primary.Connect:
		ctx, r.disconnect = context.WithCancelCause(mgr.ctx)
		r.linkCtx, r.syncBegan = ctx, time.Now()
		r.start(func() event {
			err := r.connect(ctx, a.ReplayBacklog)
			return func() []primary.Action { return m.OnConnected(err) }
		})
	case primary.Disconnect:
		mgr.opts.Logger.Debug("closing replication link", "replica", r.member.Name, "reason", a.Cause)
		r.disconnect(a.Cause)
	case primary.Detach:
		r.detach()
	case primary.MakeSynchronous:
		r.start(func() event {
			err := l.makeSynchronous(mgr.opts.Log)
			return func() []primary.Action { return m.OnCaughtUp(err) }
		})
	case primary.MakeAsynchronous:
		r.syncBegan = time.Now()
		l.makeAsynchronous(mgr.opts.Log)
	case primary.Add:
		l.assertSynchronous()
		r.start(func() event {
			epoch, err := mgr.opts.Catalog.AddReplica(ctx, r.id, a.Shards)
			return func() []primary.Action { return m.OnAdded(epoch, err) }
		})
	case primary.Drop:
		r.drop(a)
	case primary.Stop:
		mgr.removeReplica(r)
		mgr.opts.System.Root.Stop(r.pid)
	default:
		r.executeOnShards(action)
	}
}

// executeOnShards is the part of execute that handles the actions of full syncs and switchovers.
func (r *remoteReplica) executeOnShards(action primary.Action) {
	m, ctx, l := r.machine, r.linkCtx, r.link.Load()
	switch a := action.(type) {
	case primary.Inspect:
		r.start(func() event {
			held, missing, err := r.inspect(ctx, l, a.Shards)
			return func() []primary.Action { return m.OnInspected(held, missing, err) }
		})
	case primary.Send:
		snapshotCtx, cancel := context.WithCancel(ctx)
		r.cancelSend, r.syncBegan = cancel, cmp.Or(r.syncBegan, time.Now())
		r.start(func() event {
			defer cancel()
			err := r.send(ctx, snapshotCtx, l, a.Shards)
			return func() []primary.Action { return m.OnSent(err) }
		})
	case primary.CancelSend:
		r.cancelSend()
	case primary.RemoveShards:
		r.start(func() event {
			r.removeShards(l)
			return m.OnRemoved
		})
	case primary.Free:
		epoch := max(r.droppedEpoch, r.view.Epoch)
		r.start(func() event {
			r.free(ctx, l, epoch)
			return m.OnRemoved
		})
	case primary.CompareDigest:
		if r.digesting.CompareAndSwap(false, true) {
			r.tasks.Go(func() {
				defer r.digesting.Store(false)
				r.sendDigest(l)
			})
		}
	case primary.Seal:
		if request, ok := r.requests[a.ID]; ok {
			ctx = request.ctx
		}
		r.start(func() event {
			var err error
			r.sealed, err = r.seal(ctx, l, a.Shards) // The actor does not use r.sealed until the task has ended.
			return func() []primary.Action { return m.OnSealed(err) }
		})
	case primary.ProposeSwitchover:
		r.start(func() event {
			epoch, err := r.proposeSwitchover(r.sealed, a.Temporary)
			if err == nil {
				r.sealed = sealedShards{}
			}
			return func() []primary.Action { return m.OnSwitched(epoch, err) }
		})
	case primary.Unseal:
		r.unseal()
	case primary.Respond:
		r.respond(a.ID, a.Err)
	}
}

// connect carries out a primary.Connect. The link fails when ctx is done.
func (r *remoteReplica) connect(ctx context.Context, replayBacklog bool) error {
	mgr := r.mgr
	if err := mgr.opts.EnableLog(ctx); err != nil {
		return err
	}
	mgr.backlog.attach(mgr.opts.Log)
	sock, err := mgr.opts.Dial(ctx, &r.member)
	if err != nil {
		return err
	}
	w, err := mgr.opts.Network.NewWriter(sock)
	if err != nil {
		sock.Close()
		return err
	}
	l := newLink(w, r.id.Member, mgr.opts.Clock, mgr.commitPosition)
	mgr.mu.Lock()
	r.link.Store(l)
	r.selectShards()
	mgr.mu.Unlock()
	r.tasks.Go(l.writeLoop)
	r.tasks.Go(func() { l.announceLoop(mgr.opts.Log) })
	r.start(func() event { return r.watch(ctx, l) })
	if err := mgr.opts.Network.Adopt(sock, l); err != nil {
		return err
	}
	if err := l.awaitTopology(ctx, mgr.opts.Topology.Load().Epoch); err != nil {
		return err
	}
	return r.catchUp(ctx, l, replayBacklog)
}

// watch waits until a link has failed or ctx is done, and returns the event that reports it.
func (r *remoteReplica) watch(ctx context.Context, l *replicaLink) event {
	select {
	case <-l.done:
	case <-ctx.Done():
		l.fail(context.Cause(ctx))
	}
	return func() []primary.Action {
		if r.link.Load() != l {
			return nil
		}
		return r.machine.OnLinkFailed(l.cause())
	}
}

// detach carries out a primary.Detach.
func (r *remoteReplica) detach() {
	r.progress.Store(nil)
	l := r.link.Load()
	if l == nil {
		return
	}
	l.fail(errClosed)
	if l.log != nil {
		r.lastPosition.Store(l.ackedPosition())
		l.log.Close()
	}
	r.link.Store(nil)
}

// drop starts a primary.Drop.
func (r *remoteReplica) drop(a primary.Drop) {
	mgr, m, cause := r.mgr, r.machine, a.Cause
	o := cluster.DropOptions{Forget: errors.Is(cause, primary.ErrFull), Idle: a.Idle}
	if !r.dropFailed && !o.Idle {
		level := slog.LevelWarn
		if errors.Is(cause, primary.ErrGone) || r.stopsAsPlanned() {
			level = slog.LevelInfo
		}
		mgr.opts.Logger.Log(mgr.ctx, level, "removing replica from in-sync set", "replica", r.member.Name,
			"reason", cause)
	}
	r.start(func() event {
		o.Partitioned, o.Committed = !o.Idle && mgr.opts.Partitioned(), mgr.opts.Log.Committed()
		epoch, err := mgr.opts.Catalog.DropReplica(mgr.ctx, r.id, o)
		if err != nil {
			mgr.opts.Logger.Debug("cannot remove replica from in-sync set yet", "replica", r.member.Name, "error", err)
		}
		return func() []primary.Action {
			r.droppedEpoch, r.dropFailed = epoch, err != nil && !o.Idle
			return m.OnDropped(epoch, err)
		}
	})
}

// stopsAsPlanned reports whether the replica's node is being drained or restarted, has already left the cluster, or
// holds none of this node's shards.
func (r *remoteReplica) stopsAsPlanned() bool {
	topo := r.mgr.opts.Topology.Load()
	m := topo.Member(r.id.Member)
	return m == nil || (m.State == topology.Leaving || m.Restarting) && !m.BadDisk || !r.view.Needed
}

// unseal carries out a primary.Unseal. A node that is stopping keeps the shards sealed, because the outcome of the
// switchover may be unknown.
func (r *remoteReplica) unseal() {
	if r.mgr.ctx.Err() == nil {
		shard.Unseal(r.sealed.handles)
	}
	r.sealed = sealedShards{}
}

// respond carries out a primary.Respond.
func (r *remoteReplica) respond(id uint64, err error) {
	if request, ok := r.requests[id]; ok {
		request.done <- err
		delete(r.requests, id)
	} else if err != nil {
		r.mgr.opts.Logger.Debug("cannot switch shards back yet", "to", r.member.Name, "error", err)
	}
}
