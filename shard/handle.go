package shard

import (
	"fmt"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/troupedb/troupe/actors/invariants"
	"github.com/troupedb/troupe/actors/mailbox"
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/data"
	"github.com/troupedb/troupe/shard/engine"
)

// Handle is how other components on this node reach a shard actor. It is safe for concurrent use.
//
// The invariant is that the shard's engine runs only on the goroutine that holds the shard's mailbox lock. A caller on
// the hot path takes the lock with TryLockWait, runs any number of commands with Execute, and releases it
// with Unlock. All other methods take care of the lock themselves.
//
// Operations take effect in the order in which one goroutine requests them. A method does not wait for a busy shard
// unless its comment says that it blocks, and event loops must not call those that do. A callback that is called "on
// the shard" runs with the mailbox lock held, so it must not block or wait for the same shard.
type Handle struct {
	Index int // the shard's number

	mailbox       *mailbox.Mailbox
	engine        *engine.Engine
	pid           *actor.PID
	root          *actor.RootContext
	remotePrimary atomic.Uint32
	queuedTick    atomic.Pointer[int64] // the time for the tick in the mailbox, or nil if there is none
	vacant        atomic.Bool           // the result of engine.Engine.Vacant at the last tick

	busy        atomic.Uint64               // the bits of the float64 that Busy returns
	slowSamples atomic.Int32                // the idle samples until IsSlow is false
	splitPoints atomic.Pointer[SplitPoints] // nil until the first measurement
	measuring   atomic.Bool                 // a measurement is waiting for the shard
}

// RemotePrimary returns the member number of the shard's primary, or 0 if this node is the primary. The result is only
// a hint that reflects the last call to SetRemotePrimary; the engine is authoritative.
func (h *Handle) RemotePrimary() topology.MemberNumber {
	return topology.MemberNumber(h.remotePrimary.Load())
}

// SetRemotePrimary records the member number of the shard's primary. Zero means this node.
func (h *Handle) SetRemotePrimary(primary topology.MemberNumber) {
	h.remotePrimary.Store(uint32(primary))
	h.vacant.Store(false)
}

// Stats returns the statistics that the shard publishes. Reading them needs no lock.
func (h *Handle) Stats() *engine.Stats { return &h.engine.Stats }

// Panics returns the number of panics from which the actor has recovered.
func (h *Handle) Panics() uint64 { return h.mailbox.Panics() }

// Progress returns a number that grows while the shard works through a long queue.
func (h *Handle) Progress() uint64 { return h.mailbox.Drained() }

// QueueLen returns the number of messages that are waiting in the shard's mailbox.
func (h *Handle) QueueLen() int { return h.mailbox.UserMessageCount() }

// SendRequest posts a command to the shard. r.Done reports the outcome.
func (h *Handle) SendRequest(r *engine.Request) {
	r.Scratch = nil
	h.root.Send(h.pid, r)
}

// SendGuarded is like SendRequest for a GuardedRequest.
func (h *Handle) SendGuarded(m *GuardedRequest) { h.root.Send(h.pid, m) }

// SendTask posts a saga task to the shard, which takes ownership of it; see engine.Task.CloneForSend.
func (h *Handle) SendTask(t *engine.Task) { h.root.Send(h.pid, t) }

// Send posts m to the shard.
func (h *Handle) Send(m Message) { h.root.Send(h.pid, m) }

func (h *Handle) send(op operation) { h.Send(op) }

// Apply processes m on the calling goroutine if it can lock the shard with TryLockWait, and posts m otherwise. A posted
// message keeps the shard busy until another goroutine has been scheduled, so no command runs inline in the meantime.
func (h *Handle) Apply(m Message) {
	if !h.TryLockWait() {
		h.Send(m)
		return
	}
	h.mailbox.Invoke(m)
	h.Unlock()
}

// runOrSend runs op on the calling goroutine if the shard is idle, and sends it as a message otherwise. Either way, op
// runs before any later message from the same caller.
func (h *Handle) runOrSend(op operation) {
	if !h.TryLockSpin() {
		h.send(op)
		return
	}
	h.mailbox.Invoke(op)
	h.Unlock()
}

// call is like runOrSend, but waits for op to return.
func (h *Handle) call(op operation) {
	done := make(chan struct{})
	h.runOrSend(func(e *engine.Engine) {
		defer close(done)
		op(e)
	})
	<-done
}

// TryTask runs a saga task on the calling goroutine and reports whether it did. It does nothing if the shard is still
// busy after TryLockWait, or if the task is too large. A panic is escalated to the shard's supervisor.
func (h *Handle) TryTask(t *engine.Task) (ran bool) {
	if !h.TryLockWait() {
		return false
	}
	if h.engine.TooSlowHere(t) {
		h.mailbox.Unlock()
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
	h.engine.FlushEffects()
	done = true
	return
}

// TryLock takes the shard's mailbox lock and reports whether it succeeded. It fails unless the shard is idle and has no
// queued messages, so the caller never overtakes a message. The caller must not block before it calls Unlock.
func (h *Handle) TryLock() bool { return h.mailbox.TryLock() }

// TryLockSpin is like TryLock, but keeps retrying for about a microsecond before it gives up.
func (h *Handle) TryLockSpin() bool { return h.mailbox.TryLockSpin() }

// TryLockWait is like TryLock, but waits for some tens of microseconds while another event loop uses the shard. The
// caller should hold no other mailbox lock. See mailbox.Mailbox.TryLockWait.
func (h *Handle) TryLockWait() bool { return h.mailbox.TryLockWait() }

// prefetchForLock starts taking the cache lines that every command writes away from the core that used the shard last.
func (h *Handle) prefetchForLock() {
	data.PrefetchForWrite(h.mailbox)
	data.PrefetchForWrite(h.engine)
}

// Execute processes r on the calling goroutine, which must hold the lock. The outcome is in r. If the command
// panics, Execute escalates to the shard's supervisor and returns false, and the caller must unlock the shard.
//
// It calls the engine directly, because Proto.Actor writes to the actor's context for every message, which costs
// another cache line that moves between cores.
func (h *Handle) Execute(r *engine.Request) (ok bool) {
	defer func() {
		if !ok {
			h.mailbox.Escalate(recover(), r)
		}
	}()
	e := h.lockedEngine()
	if r.Waits = e.Handle(r); r.Waits {
		r.OverBudget = e.Abandoned()
	}
	e.FlushEffects()
	return true
}

// Unlock releases the shard's mailbox lock. It may first process a few messages that have arrived in the meantime.
func (h *Handle) Unlock() {
	if invariants.Enabled {
		h.assertLocked()
		h.assertLogged() // write-path.md, invariant 1
	}
	h.mailbox.Unlock()
}

// lockedEngine returns the shard's engine. The caller must hold the mailbox lock (actors.md, invariant 1; memory.md,
// invariant 5).
func (h *Handle) lockedEngine() *engine.Engine {
	if invariants.Enabled {
		h.assertLocked()
	}
	return h.engine
}

// assertLocked panics if no goroutine holds the mailbox lock. It cannot verify that the caller is the holder.
func (h *Handle) assertLocked() {
	if !h.mailbox.Locked() {
		panic(fmt.Sprintf("shard %d is used without its mailbox lock", h.Index))
	}
}

// assertLogged panics if the shard has changes that are not in the log. A command that has panicked may leave some
// behind, because the mailbox is then suspended, and the actor logs them when it restarts.
func (h *Handle) assertLogged() {
	if log := h.engine.Changelog(); log != nil && log.HasPendingChanges() && !h.mailbox.Suspended() {
		panic(fmt.Sprintf("shard %d is unlocked before its changes are logged", h.Index))
	}
}
