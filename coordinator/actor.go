package coordinator

import (
	"fmt"
	"log/slog"
	"runtime/debug"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// NewCoordinators returns the Coordinators of a node, attaches them to its shards and starts their supervisor actor.
func NewCoordinators(s *actor.ActorSystem, env *saga.Env) (*Coordinators, error) {
	rt := &actorRuntime{env: env}
	cs := New(env, rt)
	env.Liveness.Clock = func() int64 { return env.Clock.Elapsed().Milliseconds() }
	env.Shards.AttachCoordinators(cs)
	props := actor.PropsFromProducer(func() actor.Actor { return supervisor{} }, system.AlwaysRestart())
	pid, err := s.Root.SpawnNamed(props, "coordinators")
	if err != nil {
		return nil, fmt.Errorf("spawn coordinators: %w", err)
	}
	rt.sendToSupervisor = func(message any) { s.Root.Send(pid, message) }
	return cs, nil
}

// OnPanic implements Runtime.
func (a *actorRuntime) OnPanic(id engine.SagaID, p any) {
	slog.Error("transaction coordinator panicked", "transaction", id, "panic", p, "stack", string(debug.Stack()))
}

// supervisor is the parent actor of all sagas that are not driven by an event loop.
type supervisor struct{}

// Receive implements actor.Actor.
func (supervisor) Receive(ctx actor.Context) {
	if s, ok := ctx.Message().(Saga); ok {
		ctx.Spawn(actor.PropsFromProducer(func() actor.Actor { return &sagaActor{s} }))
	}
}

// sagaActor is the actor that runs one saga.
type sagaActor struct{ saga Saga }

// Receive implements actor.Actor.
func (a *sagaActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *actor.Started:
		root, self := ctx.ActorSystem().Root, ctx.Self()
		a.saga.Start(func(message any) { root.Send(self, message) })
	case *engine.SagaResponse, postedMsg, tickMsg, fencedMsg:
		a.saga.Handle(m)
	default:
		return
	}
	if a.saga.Ended() {
		ctx.Stop(ctx.Self())
	}
}
