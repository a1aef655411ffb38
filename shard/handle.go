package shard

import (
	"fmt"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/mailbox"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/engine"
)

// Handle is how other components on this node reach a shard actor. It is safe for concurrent use.
//
// The invariant is that the shard's engine runs only on the goroutine that holds the shard's mailbox lock. Send, Call,
// RunOrSend, TryRun and TryTask take care of the lock themselves. A caller on the hot path instead takes it with
// TryLock or TryLockSpin, runs any number of commands with Execute, and releases it with Unlock.
type Handle struct {
	Index int // the shard's number

	mailbox       *mailbox.Mailbox
	engine        *engine.Engine
	pid           *actor.PID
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

// Stats returns the statistics that the shard publishes. Reading them needs no lock.
func (h *Handle) Stats() *engine.Stats { return &h.engine.Stats }

// Panics returns the number of panics from which the actor has recovered.
func (h *Handle) Panics() uint64 { return h.mailbox.Panics() }

// QueueLen returns the number of messages that are waiting in the shard's mailbox.
func (h *Handle) QueueLen() int { return h.mailbox.UserMessageCount() }

// Send posts a *engine.Request, a *engine.Task or a Func to the shard, without waiting for it to be processed.
func (h *Handle) Send(message any) { h.root.Send(h.pid, message) }

// RunOrSend runs f on the calling goroutine if the shard is idle, and sends it as a message otherwise. Either way, f
// runs before any later message from the same caller.
func (h *Handle) RunOrSend(f Func) {
	if !h.TryLockSpin() {
		h.Send(f)
		return
	}
	h.mailbox.Invoke(f)
	h.Unlock()
}

// Call is like RunOrSend, but waits for f to return. It blocks, so event loops must not use it.
func (h *Handle) Call(f Func) {
	done := make(chan struct{})
	h.RunOrSend(func(e *engine.Engine) {
		defer close(done)
		f(e)
	})
	<-done
}

// TryRun runs f on the calling goroutine and reports whether it did. It does nothing if the shard is busy. A panic is
// escalated to the shard's supervisor.
func (h *Handle) TryRun(f Func) (ran bool) {
	if !h.TryLock() {
		return false
	}
	h.mailbox.Invoke(f)
	h.Unlock()
	return true
}

// TryTask is like TryRun for a saga task, except that it spins briefly if the mailbox is locked.
func (h *Handle) TryTask(t *engine.Task) (ran bool) {
	if !h.mailbox.TryLockSpin() {
		return false
	}
	ran = true // the task counts as run even if it panics
	done := false
	defer func() {
		if !done {
			h.mailbox.Escalate(recover(), t)
		}
		h.mailbox.Unlock()
	}()
	h.engine.HandleTask(t)
	h.engine.Flush()
	done = true
	return
}

// TryLock takes the shard's mailbox lock and reports whether it succeeded. It fails unless the shard is idle and has no
// queued messages, so the caller never overtakes a message. The caller must not block before it calls Unlock.
func (h *Handle) TryLock() bool { return h.mailbox.TryLock() }

// TryLockSpin is like TryLock, but retries for about a microsecond.
func (h *Handle) TryLockSpin() bool { return h.mailbox.TryLockSpin() }

// Execute processes r on the calling goroutine, which must hold the lock. The outcome is in r. If the command
// panics, Execute escalates to the shard's supervisor and returns false, and the caller must unlock the shard.
func (h *Handle) Execute(r *engine.Request) (ok bool) { return h.mailbox.Invoke(r) }

// Unlock releases the shard's mailbox lock. It may first process a few messages that have arrived in the meantime.
func (h *Handle) Unlock() {
	if invariants.Enabled {
		h.assertLocked()
	}
	h.mailbox.Unlock()
}

// lockedEngine returns the engine of a shard whose lock the caller holds.
func (h *Handle) lockedEngine() *engine.Engine {
	if invariants.Enabled {
		h.assertLocked()
	}
	return h.engine
}

// assertLocked panics if no goroutine holds the mailbox lock. It cannot tell which goroutine does.
func (h *Handle) assertLocked() {
	if !h.mailbox.Locked() {
		panic(fmt.Sprintf("shard %d is used without its mailbox lock", h.Index))
	}
}
