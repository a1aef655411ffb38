package shard

import (
	"fmt"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/actors/mailbox"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/timeslice"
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
	accepted := true
	switch m := ctx.Message().(type) {
	case *engine.Request:
		accepted = e.HandleMessage(m)
	case *GuardedRequest:
		accepted = m.handle(e)
	case *engine.Task:
		if accepted = !e.TooSlowHere(m); accepted {
			e.HandleTask(m)
		}
	case Message:
		e.Run(m.apply)
	}
	if !accepted {
		s.handle.markSlow()
		s.handle.mailbox.Postpone(ctx.Message())
	}
	e.FlushEffects()
}

// scheduler implements engine.Scheduler.
type scheduler struct {
	*timeslice.Timer
	handle *Handle
}

func (s *scheduler) OnOwnGoroutine() bool { return s.handle.mailbox.Draining() }

func (s *scheduler) MarkSlow() { s.handle.markSlow() }

func (s *scheduler) ResumeLater() {
	s.handle.markSlow()
	s.handle.mailbox.PostSlow(operation((*engine.Engine).Resume))
}

// LimitWork makes the shard keep slow work off the goroutines of its callers. It must precede the first command.
func (h *Handle) LimitWork(timer *timeslice.Timer) {
	h.engine.SetScheduler(&scheduler{timer, h})
}
