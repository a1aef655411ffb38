package mailbox

import (
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"
)

// States of the mailbox lock.
const (
	unlocked int32 = iota
	// locked means that a caller holds the lock, and is expected to release it within microseconds.
	locked
	// lockedLong means that the lock is held and is not worth waiting for. Either drain holds it, or TryLockWait has
	// already waited for the present holder in vain.
	lockedLong
)

// throughput is the number of messages that drain processes before it yields to other goroutines.
const throughput = 64

// maxRunOnUnlock is the maximum number of queued messages that Unlock processes before it releases the lock.
const maxRunOnUnlock = 8

// maxSpins is the number of attempts that TryLockSpin makes. They take about a microsecond in total. Most commands
// finish within that time, whereas posting a message costs several microseconds.
const maxSpins = 400

// maxWait is how long TryLockWait waits for one holder. It covers a transaction on a few dozen keys, or a short script.
const maxWait = 50 * time.Microsecond

// spinsPerClockRead is the number of attempts that TryLockWait makes between two readings of the clock, and
// maxClockReads ends the wait if the clock stands still, as it does in a simulation.
const (
	spinsPerClockRead = 200
	maxClockReads     = 2000
)

// Mailbox is an actor's message queue, combined with the lock that grants the right to run the actor.
type Mailbox struct {
	state     atomic.Int32
	suspended atomic.Bool
	blocked   atomic.Bool  // see SetBlocked
	pending   atomic.Int32 // number of queued user and system messages

	mu     sync.Mutex
	user   []any
	system []any

	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	panics     atomic.Uint64
	drained    atomic.Uint64 // see Drained
	draining   bool          // see Draining
	parallel   bool          // another goroutine can release the lock while the caller spins
}

// New returns an idle mailbox.
func New() *Mailbox {
	return &Mailbox{parallel: runtime.GOMAXPROCS(0) > 1 && runtime.NumCPU() > 1}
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

// slowMessage wraps a user message that only drain may process, because the caller of Unlock may be an event loop.
type slowMessage struct{ message any }

// PostSlow posts a message that is processed only while Draining is true.
func (m *Mailbox) PostSlow(message any) { m.PostUserMessage(slowMessage{message}) }

// Postpone is like PostSlow for the message that the actor is processing, which keeps its place at the head of the
// queue. The caller must hold the mailbox lock.
func (m *Mailbox) Postpone(message any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.user = slices.Insert(m.user, 0, any(slowMessage{message}))
	m.pending.Add(1)
}

// Draining reports whether the actor is running on a goroutine of its own, instead of that of a caller. The caller must
// hold the mailbox lock.
func (m *Mailbox) Draining() bool { return m.draining }

// Drained returns the number of messages that the actor has processed on a goroutine of its own.
func (m *Mailbox) Drained() uint64 { return m.drained.Load() }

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

// TryLockSpin retries TryLock for about a microsecond. It gives up early if a message is queued, because the holder
// processes messages before it unlocks.
func (m *Mailbox) TryLockSpin() bool {
	for range maxSpins {
		if m.TryLock() {
			return true
		}
		if m.pending.Load() > 0 || !m.parallel {
			return false
		}
	}
	return false
}

// TryLockWait retries TryLock for up to maxWait while another caller holds the lock. It is for callers to whom failure
// costs far more than such a wait. A caller that holds other mailbox locks must take them in a fixed order, or use
// TryLockOutOfOrder.
//
// TryLockWait fails at once if the actor is working through its queue or is suspended. It also does so if an earlier
// call has given up on the same holder, so a holder that does long work or has lost its CPU delays each other
// goroutine at most once.
func (m *Mailbox) TryLockWait() bool { return m.TryLock() || m.parallel && m.wait(false) }

// TryLockOutOfOrder is like TryLockWait for a caller whose other locks the holder may be waiting for. It gives up as
// soon as the holder is blocked itself, which breaks any cycle of callers that wait for each other.
func (m *Mailbox) TryLockOutOfOrder() bool { return m.TryLock() || m.parallel && m.wait(true) }

// SetBlocked records whether the holder of the lock is waiting for another mailbox. The holder must set it for as long
// as it waits.
func (m *Mailbox) SetBlocked(blocked bool) { m.blocked.Store(blocked) }

func (m *Mailbox) wait(outOfOrder bool) bool {
	var began time.Time
	for reads := range maxClockReads {
		for range spinsPerClockRead {
			if m.TryLock() {
				return true
			}
			if m.state.Load() == lockedLong || m.suspended.Load() || outOfOrder && m.blocked.Load() {
				return false
			}
		}
		if reads == 0 {
			began = time.Now() // Most waits end before this point, without the cost of reading the clock.
		} else if time.Since(began) > maxWait {
			break
		}
	}
	m.state.CompareAndSwap(locked, lockedLong)
	return false
}

// Locked reports whether any goroutine holds the mailbox lock. It is meant for assertions.
func (m *Mailbox) Locked() bool { return m.state.Load() != unlocked }

// Suspended reports whether the actor is waiting for its supervisor after a panic. It is meant for assertions.
func (m *Mailbox) Suspended() bool { return m.suspended.Load() }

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

// nextUser dequeues the next user message. ok is false if there is none, if it is slow, if the actor is suspended, or
// if a system message is waiting. System messages take priority, and only drain processes them.
func (m *Mailbox) nextUser() (message any, ok bool) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.system) > 0 || len(m.user) == 0 || m.suspended.Load() {
		return nil, false
	}
	if _, isSlow := m.user[0].(slowMessage); isSlow {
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
	if m.runnable() && m.state.CompareAndSwap(unlocked, lockedLong) {
		m.dispatcher.Schedule(m.drain)
	}
}

// drain processes queued messages and then releases the mailbox lock, which must be held on entry.
func (m *Mailbox) drain() {
	m.draining = true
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
		m.drained.Add(1)
		if n%throughput == throughput-1 {
			runtime.Gosched()
		}
	}
	m.draining = false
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
		if slow, isSlow := message.(slowMessage); isSlow {
			message = slow.message
		}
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
