package cluster

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/coordinator/cluster/leave"
)

// LeaveResult is what became of a node's shards in a Leave that did not fail.
type LeaveResult int

const (
	// Left means that the shards have moved to other members, and the node is no longer a member.
	Left LeaveResult = iota
	// ShardsRetained means that the node could not hand off all of its shards. It remains a member, and their data
	// stays on its disk.
	ShardsRetained
	// NoSuccessor means that no other member can accept the shards, and the node does not retain them on a disk. Their
	// data is lost when the node stops, unless the caller saves it.
	NoSuccessor
)

// Leave moves this node's shards to other members and then removes the node from the cluster. It gives up when the
// context is done. Unless savesData is set, it does not wait if all other members are leaving too. The result is valid
// only if the error is nil.
//
// savesData means that this node has no Disk but saves the data when the whole cluster shuts down. If all members then
// leave at once, the one with the lowest number stays and collects the shards of the others.
//
// drainClients is called when the node has no shards left, just before it is removed. It should wait for the node's
// transactions to finish.
//
// The node announces its departure through gossip, unless the leave is interrupted, fails, or ends in NoSuccessor with
// savesData set.
func (c *Cluster) Leave(ctx context.Context, savesData bool, drainClients func()) (LeaveResult, error) {
	c.joiner.leaving.Store(true)
	if c.opts.Disk != nil && c.ShardCount() > 0 && c.IsLastMember(true) {
		// Once this node is marked as leaving, the catalog may drain it to a member without a disk.
		_ = c.announceDeparture() // If this fails, the other nodes detect the stop as they would a crash.
		return ShardsRetained, nil
	}
	if c.opts.Isolated {
		return NoSuccessor, nil
	}
	err := (&leaver{c: c, savesData: savesData, drainClients: drainClients}).run(ctx)
	switch {
	case err == nil:
		return Left, c.announceDeparture()
	case c.opts.Disk != nil && ctx.Err() == nil:
		_ = c.announceDeparture() // As above.
		return ShardsRetained, nil
	case errors.Is(err, catalog.NoEligibleMember):
		if !savesData {
			_ = c.announceDeparture() // As above.
		}
		return NoSuccessor, nil
	}
	return 0, err
}

// announceDeparture tells the other nodes through gossip that this node is stopping, if any of them is up.
func (c *Cluster) announceDeparture() error {
	if alive, _ := c.net.aliveNodes(); len(alive) < 2 {
		return nil
	}
	return c.net.gossip.Leave()
}

// leaver holds the part of a call to Leave that survives a restart of its leaveActor.
type leaver struct {
	c            *Cluster
	savesData    bool
	drainClients func()

	timer      *time.Timer // fires when the machine must observe again
	ended      chan error  // capacity 1; receives leave.Machine.Err
	operations sync.WaitGroup
}

// The messages of a leaveActor.
type (
	viewChanged       struct{}
	operationFinished struct {
		machine *leave.Machine // the machine for which the operation ran
		err     error
	}
)

// run starts a leaveActor, and forwards changes to it until the leave has ended or ctx is done. No operation is running
// when run returns, so none can undo a later CancelLeave.
func (l *leaver) run(ctx context.Context) error {
	l.timer, l.ended = time.NewTimer(leave.SampleInterval), make(chan error, 1)
	defer l.timer.Stop()
	operationCtx, cancel := context.WithCancel(ctx)
	root := l.c.opts.System.Root
	pid := root.Spawn(actor.PropsFromProducer(func() actor.Actor {
		a := &leaveActor{leaver: l}
		a.ctx, a.cancel = context.WithCancel(operationCtx)
		return a
	}, system.AlwaysRestart()))
	defer func() {
		cancel()
		_ = root.StopFuture(pid).Wait() // After a timeout, the actor's remaining operations fail at once.
		l.operations.Wait()
	}()
	for {
		changed := l.c.store.nextChange()
		l.timer.Reset(leave.SampleInterval) // The actor shortens this, unless it panics.
		root.Send(pid, viewChanged{})
		select {
		case err := <-l.ended:
			return err
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-l.c.tasks.ctx.Done():
			return errStopped
		case <-changed:
		case <-l.timer.C:
		}
	}
}

func (l *leaver) view() *leave.View {
	c := l.c
	v := &leave.View{
		Now: time.Now(), Topology: c.store.topology(), IsVoter: c.raft.status().Conf.IsVoter(c.self.id.RaftID),
		Alive: c.net.nodes.alive, Left: c.net.nodes.left,
	}
	v.LeasedUntil = v.Now.Add(c.lease.remaining())
	if node := c.self.serving.Load(); node != nil {
		v.FailoverPending = node.FailoverPending()
		for _, m := range node.MoveProgress() {
			v.Moves = append(v.Moves, leave.Move{Shard: m.Shard, Bytes: m.Bytes})
		}
	}
	return v
}

// leaveActor drives a leave.Machine. Each operation runs on a goroutine, whose result is another message. After a
// restart the leave begins again, which is safe because every operation can be repeated.
type leaveActor struct {
	*leaver
	ctx     context.Context // for the operations
	cancel  context.CancelFunc
	machine *leave.Machine // nil until the first viewChanged
}

// Receive implements actor.Actor.
func (a *leaveActor) Receive(ctx actor.Context) {
	switch msg := ctx.Message().(type) {
	case *actor.Restarting:
		a.cancel()
		a.operations.Wait()
	case viewChanged:
		v := a.view()
		if a.machine == nil {
			a.machine = leave.NewMachine(a.c.opts.Disk != nil, a.savesData, v)
			a.enterState(ctx.Self())
		}
		a.observe(ctx.Self(), v)
	case operationFinished:
		if msg.machine == a.machine && a.machine.State() != leave.Ended {
			v := a.view()
			a.machine.Finish(msg.err, v)
			a.enterState(ctx.Self())
			a.observe(ctx.Self(), v)
		}
	}
}

func (a *leaveActor) observe(self *actor.PID, v *leave.View) {
	before := a.machine.State()
	next := a.machine.Observe(v)
	if a.machine.State() != before {
		a.enterState(self)
	}
	if a.machine.State() != leave.Ended {
		a.timer.Reset(time.Until(next))
	}
}

// enterState starts the operation of the state that the machine has just entered.
func (a *leaveActor) enterState(self *actor.PID) {
	c, machine := a.c, a.machine
	start := func(operation func() error) {
		a.operations.Go(func() {
			if err := operation(); a.ctx.Err() == nil {
				c.opts.System.Root.Send(self, operationFinished{machine, err})
			}
		})
	}
	propose := func(e *catalog.Entry) {
		start(func() error {
			_, err := c.Propose(a.ctx, e)
			return err
		})
	}
	switch machine.State() {
	case leave.Marking:
		propose(catalog.NewLeaving(c.self.id.ID, c.opts.Clock.UnixMilli()))
	case leave.Staying:
		propose(catalog.NewStay(c.self.id.ID, c.opts.Clock.UnixMilli()))
	case leave.Disconnecting:
		start(func() error {
			a.drainClients()
			return nil
		})
	case leave.Removing:
		propose(catalog.NewLeft(c.self.id.ID))
	case leave.Ended:
		select {
		case a.ended <- machine.Err():
		default: // The leave had already ended before a restart.
		}
	}
}

// CancelLeave cancels a leave or graceful restart that has not finished.
func (c *Cluster) CancelLeave(ctx context.Context) error {
	c.joiner.leaving.Store(false)
	if m, ok := c.store.selfMember(); ok && m.Restarting {
		if _, err := c.Propose(ctx, catalog.NewGracefulRestart(&m, true, c.opts.Clock.UnixMilli())); err != nil {
			return err
		}
	}
	_, err := c.Propose(ctx, catalog.NewStay(c.self.id.ID, c.opts.Clock.UnixMilli()))
	if errors.Is(err, catalog.UnknownMember) {
		return nil // This node has already been removed. The responses to its heartbeats will make it rejoin.
	}
	return err
}
