package mailbox

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// States of the mailbox lock.
const (
	unlocked int32 = iota
	locked
)

// throughput is the number of messages that drain processes before it yields to other goroutines.
const throughput = 64

// maxRunOnUnlock is the maximum number of queued messages that Unlock processes before it releases the lock.
const maxRunOnUnlock = 8

// maxSpins is the number of attempts that TryLockSpin makes. They take about a microsecond in total. Most commands
// finish within that time, whereas posting a message costs several microseconds. With a single CPU there is only one
// attempt, because the lock holder cannot make progress while another goroutine spins.
const maxSpins = 400

// Mailbox is an actor's message queue, combined with the lock that grants the right to run the actor.
type Mailbox struct {
	state     atomic.Int32
	suspended atomic.Bool
	pending   atomic.Int32 // number of queued user and system messages

	mu     sync.Mutex
	user   []any
	system []any

	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	panics     atomic.Uint64
	spins      int
}

// New returns an idle mailbox.
func New() *Mailbox {
	m := &Mailbox{spins: maxSpins}
	if runtime.GOMAXPROCS(0) == 1 || runtime.NumCPU() == 1 {
		m.spins = 1
	}
	return m
}

// RegisterHandlers implements actor.Mailbox.
func (m *Mailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	m.invoker, m.dispatcher = invoker, dispatcher
}

// Start implements actor.Mailbox.
func (m *Mailbox) Start() {}

// UserMessageCount implements actor.Mailbox.
func (m *Mailbox) UserMessageCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.user)
}

// PostUserMessage implements actor.Mailbox.
func (m *Mailbox) PostUserMessage(message any) {
	m.mu.Lock()
	if batch, ok := message.(actor.MessageBatch); ok {
		items := batch.GetMessages()
		m.user = append(m.user, items...)
		m.pending.Add(int32(len(items)))
	} else {
		m.user = append(m.user, message)
		m.pending.Add(1)
	}
	m.mu.Unlock()
	m.schedule()
}

// PostSystemMessage implements actor.Mailbox.
func (m *Mailbox) PostSystemMessage(message any) {
	m.mu.Lock()
	m.system = append(m.system, message)
	m.pending.Add(1)
	m.mu.Unlock()
	m.schedule()
}

// TryLock takes the mailbox lock if the actor is idle, is not suspended and has an empty queue, and reports whether it
// succeeded. Requiring an empty queue ensures that the caller never overtakes a message that was posted earlier.
func (m *Mailbox) TryLock() bool {
	return m.state.Load() == unlocked && m.pending.Load() == 0 && !m.suspended.Load() &&
		m.state.CompareAndSwap(unlocked, locked)
}

// TryLockSpin retries TryLock for about a microsecond. It gives up early if a message is queued.
func (m *Mailbox) TryLockSpin() bool {
	for range m.spins {
		if m.TryLock() {
			return true
		}
		if m.pending.Load() > 0 {
			return false
		}
	}
	return false
}

// Locked reports whether any goroutine holds the mailbox lock. It is meant for assertions.
func (m *Mailbox) Locked() bool { return m.state.Load() == locked }

// Unlock releases the mailbox lock. It first processes messages that were posted while the lock was held, so that brief
// contention costs no goroutine switch. It processes at most maxRunOnUnlock of them, to limit how long the next caller
// waits, and schedules drain for the rest.
func (m *Mailbox) Unlock() {
	for range maxRunOnUnlock {
		if m.pending.Load() == 0 {
			break
		}
		message, ok := m.nextUser()
		if !ok {
			break
		}
		m.Invoke(message)
	}
	m.state.Store(unlocked)
	if m.pending.Load() > 0 {
		m.schedule()
	}
}

// nextUser dequeues the next user message. ok is false if there is none, if the actor is suspended, or if a system
// message is waiting. System messages take priority, and only drain processes them.
func (m *Mailbox) nextUser() (message any, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.system) > 0 || len(m.user) == 0 || m.suspended.Load() {
		return nil, false
	}
	message, m.user = m.user[0], m.user[1:]
	m.pending.Add(-1)
	return message, true
}

// Invoke runs the actor with message on the caller's goroutine. The caller must hold the mailbox lock. If the actor
// panics, Invoke escalates to the supervisor and returns false.
func (m *Mailbox) Invoke(message any) (ok bool) {
	defer func() {
		if !ok {
			m.Escalate(recover(), message)
		}
	}()
	m.invoker.InvokeUserMessage(message)
	return true
}

// Escalate suspends the mailbox and reports to the supervisor that message caused a panic.
func (m *Mailbox) Escalate(reason, message any) {
	m.panics.Add(1)
	m.suspended.Store(true)
	m.invoker.EscalateFailure(reason, message)
}

// Panics returns the number of panics that the actor's messages have caused.
func (m *Mailbox) Panics() uint64 { return m.panics.Load() }

// runnable reports whether drain would find a message to process.
func (m *Mailbox) runnable() bool {
	if m.pending.Load() == 0 {
		return false
	}
	if !m.suspended.Load() {
		return true
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.system) > 0
}

func (m *Mailbox) schedule() {
	if m.runnable() && m.state.CompareAndSwap(unlocked, locked) {
		m.dispatcher.Schedule(m.drain)
	}
}

// drain processes queued messages and then releases the mailbox lock, which must be held on entry.
func (m *Mailbox) drain() {
	for n := 0; ; n++ {
		message, system, ok := m.next()
		if !ok {
			break
		}
		if system {
			m.invokeSystem(message)
		} else {
			m.Invoke(message)
		}
		if n%throughput == throughput-1 {
			runtime.Gosched()
		}
	}
	m.state.Store(unlocked)
	m.schedule() // A message may have been posted since the queue was found empty.
}

// next dequeues the next message. System messages come first, and user messages are held back while the actor is
// suspended.
func (m *Mailbox) next() (message any, system, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	switch {
	case len(m.system) > 0:
		message, m.system = m.system[0], m.system[1:]
		system = true
	case len(m.user) > 0 && !m.suspended.Load():
		message, m.user = m.user[0], m.user[1:]
	default:
		return nil, false, false
	}
	m.pending.Add(-1)
	return message, system, true
}

func (m *Mailbox) invokeSystem(message any) {
	switch message.(type) {
	case *actor.SuspendMailbox:
		m.suspended.Store(true)
		return
	case *actor.ResumeMailbox:
		m.suspended.Store(false)
		return
	}
	done := false
	defer func() {
		if !done {
			m.Escalate(recover(), message)
		}
	}()
	m.invoker.InvokeSystemMessage(message)
	done = true
}
