package gateway

import (
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
)

// gatewayActor owns one event loop, along with the loop's client sessions and their shared worker state. The loop runs
// only while the actor does, but on a separate goroutine. Commands therefore never pass through the actor's mailbox,
// which carries only lifecycle messages and ticks.
//
// A panic on the loop is handled at the narrowest level that is safe:
//
//  1. A panic in a command, a saga or a peer's request is recovered where it happens, and the loop keeps running.
//  2. Any other panic in a client's session fails the loop, which disconnects its clients and peers. As with any
//     disconnect, their locks, watches and subscriptions are released, and the peers redial. The actor then fails
//     too, and the supervisor restarts it. The worker state survives the restart, because the sagas that it
//     coordinates hold locks on other nodes and must finish.
//  3. Every other panic ends the process. The loop may have been starting a batch of sagas, writing a peer frame,
//     flushing the log, closing a session, or running the nested replication loop. Continuing could then apply a
//     write twice, acknowledge an unreplicated write, or leave a key locked. A crash is safer, because replication
//     and recovery are designed for it.
type gatewayActor struct {
	loop        eventloop.Runner
	server      *session.Server
	run         *loopRun // nil while the loop is waiting to be started
	fencedTicks int      // ticks since the lease expired; 0 while the node holds its lease
}

// loopRun is one run of the loop, from a start of the actor until the loop stops or fails.
type loopRun struct {
	done    chan struct{}
	failure *eventloop.Failure // valid once done is closed
}

// loopFailed tells a gateway actor that its loop has failed and has closed its connections.
type loopFailed struct{ failure *eventloop.Failure }

// Receive implements actor.Actor.
func (a *gatewayActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started: // also sent after each restart
		a.startLoop(ctx)
	case *tick:
		a.disconnectIfFenced()
	case loopFailed:
		a.run = nil
		a.recordFailure(ctx, m.failure)
		panic(m.failure) // a panic is how an actor reports a failure to its supervisor
	case *actor.Stopping:
		a.stopLoop(ctx)
	}
}

// startLoop runs the loop on a new goroutine. It does nothing if the loop is still running, which happens when the
// actor restarts without the loop having failed.
func (a *gatewayActor) startLoop(ctx actor.Context) {
	if a.run != nil {
		return
	}
	run, root, self := &loopRun{done: make(chan struct{})}, ctx.ActorSystem().Root, ctx.Self()
	a.run = run
	go func() {
		run.failure = a.loop.Run()
		close(run.done) // not deferred, because a fatal panic must not look like a clean stop
		if run.failure != nil {
			root.Send(self, loopFailed{run.failure})
		}
	}()
}

// stopLoop stops the loop and waits until its sessions are closed. A failed loop is restarted first, because only a
// running loop can shut down.
func (a *gatewayActor) stopLoop(ctx actor.Context) {
	a.loop.Stop()
	for {
		a.startLoop(ctx)
		if <-a.run.done; a.run.failure == nil {
			return
		}
		a.recordFailure(ctx, a.run.failure)
		a.run = nil
	}
}

// recordFailure logs a failure of the loop and counts it for INFO.
func (a *gatewayActor) recordFailure(ctx actor.Context, f *eventloop.Failure) {
	a.server.Stats.RecoveredPanics.Add(1)
	ctx.Logger().Error("event loop failed; its clients were disconnected", "actor", ctx.Self().Id,
		"client", f.Client, "connections", f.Closed, "panic", f.Panic, "stack", string(f.Stack))
}

// fencedDisconnectTicks is how many ticks a fenced node waits before disconnecting clients with uncommitted writes. The
// node is partitioned or its peers are down, so the outcome of those writes is unknown.
const fencedDisconnectTicks = int(2500 * time.Millisecond / TickInterval)

// disconnectIfFenced is called on every tick. While the node is fenced, it periodically disconnects the loop's clients
// whose replies are waiting for a commit.
func (a *gatewayActor) disconnectIfFenced() {
	if !a.server.Lease.Fenced() {
		a.fencedTicks = 0
		return
	}
	if a.fencedTicks++; a.fencedTicks%fencedDisconnectTicks == 0 {
		a.loop.CloseHeldConns()
	}
}
