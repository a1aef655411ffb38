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

// Handle gives other components on this node access to a shard. Only the goroutine that holds the Mailbox lock may use
// the Engine; all others post messages with Send.
type Handle struct {
	Index   int
	Mailbox *mailbox.Mailbox
	Engine  *engine.Engine
	PID     *actor.PID

	root          *actor.RootContext
	remotePrimary atomic.Uint32
}

// RemotePrimary returns the number of the node that is the shard's primary, or 0 if it is this node. The result is only
// a hint, as of the last SetRemotePrimary; the engine is authoritative.
func (h *Handle) RemotePrimary() topology.MemberNumber {
	return topology.MemberNumber(h.remotePrimary.Load())
}

// SetRemotePrimary records which other node is the shard's primary. Zero means this node.
func (h *Handle) SetRemotePrimary(primary topology.MemberNumber) {
	h.remotePrimary.Store(uint32(primary))
}

// TryTask runs a saga task on the calling goroutine and reports whether it did. It does nothing if the shard is busy. A
// panic is escalated to the shard's supervisor.
func (h *Handle) TryTask(t *engine.Task) (ran bool) {
	if !h.Mailbox.TryLockSpin() {
		return false
	}
	ran = true // the task counts as run even if it panics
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

// Send posts a message to the shard without waiting for it to be processed.
func (h *Handle) Send(message any) { h.root.Send(h.PID, message) }

// Func is a message that runs a function on the shard. It is used for operations that are too rare to need their own
// message type.
type Func func(*engine.Engine)

// Spawn starts a shard actor named "shard-<index>" that drives e. The actor restarts after every panic and keeps the
// engine and its data.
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
