package shard

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/mailbox"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/shard/engine"
)

// Spawn starts a shard actor named "shard-<index>", which takes ownership of e. The actor restarts after every panic
// and keeps the engine and its data.
func Spawn(actors *actor.ActorSystem, index int, e *engine.Engine) (*Handle, error) {
	h := &Handle{Index: index, mailbox: mailbox.New(), engine: e, root: actors.Root}
	props := actor.PropsFromProducer(
		func() actor.Actor { return &shardActor{handle: h} },
		actor.WithMailbox(func() actor.Mailbox { return h.mailbox }),
		system.AlwaysRestart(),
	)
	pid, err := actors.Root.SpawnNamed(props, fmt.Sprintf("shard-%d", index))
	if err != nil {
		return nil, fmt.Errorf("spawn shard %d: %w", index, err)
	}
	h.pid = pid
	return h, nil
}

// shardActor feeds the messages in a shard's mailbox to its engine.
type shardActor struct{ handle *Handle }

// Receive implements actor.Actor.
func (s *shardActor) Receive(ctx actor.Context) {
	e := s.handle.lockedEngine()
	switch m := ctx.Message().(type) {
	case *engine.Request:
		e.HandleMessage(m)
	case *engine.Task:
		e.HandleTask(m)
	case Message:
		e.Run(m.apply)
	}
	e.FlushEffects()
}
