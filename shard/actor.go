package shard

import (
	"fmt"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/mailbox"
	"github.com/troupedb/troupe/actors/system"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Handle is how others on this node reach a shard. The owner of the Mailbox may use the
// Engine; everybody else posts messages with Tell.
type Handle struct {
	Index   int
	Mailbox *mailbox.Mailbox
	Engine  *engine.Engine
	PID     *actor.PID

	root          *actor.RootContext
	remotePrimary atomic.Uint32
}

// Owner returns the number of the other node that has the shard, 0 if this one has
// it. It is a hint, as of the last Settle: the engine knows for sure.
func (h *Handle) RemotePrimary() topology.MemberNumber {
	return topology.MemberNumber(h.remotePrimary.Load())
}

// Settle says which other node has the shard, 0: this one.
func (h *Handle) SetRemotePrimary(primary topology.MemberNumber) {
	h.remotePrimary.Store(uint32(primary))
}

// Do carries out a task of a saga on this goroutine, unless the shard is busy. A panic is the
// supervisor's matter.
func (h *Handle) TryTask(t *engine.Task) (ran bool) {
	if !h.Mailbox.TryLockSpin() {
		return false
	}
	ran = true // also if this panics
	done := false
	defer func() {
		if !done {
			h.Mailbox.Escalate(recover(), t)
		}
		h.Mailbox.Unlock()
	}()
	h.Engine.HandleTask(t)
	h.Engine.Flush()
	done = true
	return
}

// Tell posts a message to the shard and returns at once.
func (h *Handle) Send(message any) { h.root.Send(h.PID, message) }

// Func is a message that runs on the shard: what does not come often enough to
// have a type of its own.
type Func func(*engine.Engine)

// Spawn starts a shard actor named "shard-<index>" that runs e. The actor is restarted after every panic, and
// keeps the engine and its data.
func Spawn(actors *actor.ActorSystem, index int, e *engine.Engine) (*Handle, error) {
	h := &Handle{Index: index, Mailbox: mailbox.New(), Engine: e, root: actors.Root}
	props := actor.PropsFromProducer(
		func() actor.Actor { return &shardActor{engine: e} },
		actor.WithMailbox(func() actor.Mailbox { return h.Mailbox }),
		system.AlwaysRestart(),
	)
	pid, err := actors.Root.SpawnNamed(props, fmt.Sprintf("shard-%d", index))
	if err != nil {
		return nil, fmt.Errorf("spawn shard %d: %w", index, err)
	}
	h.PID = pid
	return h, nil
}

type shardActor struct{ engine *engine.Engine }

// Receive implements actor.Actor.
func (s *shardActor) Receive(ctx actor.Context) {
	switch m := ctx.Message().(type) {
	case *engine.Request:
		if m.Done == nil {
			m.Waits = s.engine.Handle(m)
		} else {
			s.engine.HandleMessage(m)
		}
	case *engine.Task:
		s.engine.HandleTask(m)
	case Func:
		s.engine.Run(m)
	}
	s.engine.Flush()
}
