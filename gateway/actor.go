package gateway

import (
	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/gateway/eventloop"
	"github.com/troupedb/troupe/gateway/session"
)

// gatewayActor owns one event loop, along with the loop's client sessions and their shared worker state. With epoll,
// each iteration of the loop is a message from its loopMailbox, so Receive reads, parses and dispatches the commands.
// The portable driver runs its loops on goroutines of its own, and has one actor that only controls them.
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
	loop   eventloop.Runner
	server *session.Server
}

// closeHeldConns tells a gateway actor to disconnect the clients whose replies are waiting for a commit.
type closeHeldConns struct{}

// props returns the properties with which to spawn the actor. A restart reuses both the actor and its mailbox.
func (a *gatewayActor) props() *actor.Props {
	props := actor.PropsFromProducer(func() actor.Actor { return a })
	if loop, ok := a.loop.(eventloop.Poller); ok {
		props.Configure(actor.WithMailbox(func() actor.Mailbox { return newLoopMailbox(loop) }))
	}
	return props
}

// Receive implements actor.Actor.
func (a *gatewayActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *iteration:
		m.failure = m.loop.Iterate(m.events)
		if m.failure != nil {
			a.recordFailure(ctx, m.failure)
		}
	case closeHeldConns:
		a.loop.CloseHeldConns()
	case *actor.Stopping:
		// The supervisor ignores failures by now, so the actor itself resumes a shutdown that has failed.
		for f := a.loop.Shutdown(); f != nil; f = a.loop.Shutdown() {
			a.recordFailure(ctx, f)
		}
	}
}

// recordFailure logs a failure of the loop and counts it for INFO.
func (a *gatewayActor) recordFailure(ctx actor.Context, f *eventloop.Failure) {
	a.server.Stats.RecoveredPanics.Add(1)
	ctx.Logger().Error("event loop failed; its clients were disconnected", "actor", ctx.Self().Id,
		"client", f.Client, "connections", f.Closed, "panic", f.Panic, "stack", string(f.Stack))
}
