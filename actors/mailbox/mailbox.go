package mailbox

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// States of a mailbox.
const (
	unlocked int32 = iota
	locked
)

// throughput is how many messages a drain runs before it lets other goroutines run.
const throughput = 64

// maxHelped is how many posted messages an owner runs before it releases the mailbox.
const maxRunOnUnlock = 8

// maxSpins is how often TryAcquireSpin tries: for about a microsecond. Most commands
// end within that, and posting a message costs several. With one processor there is
// one try, as the owner cannot go on while another goroutine spins.
const maxSpins = 400

// Mailbox is the mailbox of one actor.
type Mailbox struct {
	state     atomic.Int32
	suspended atomic.Bool
	pending   atomic.Int32 // messages queued, of both kinds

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

// TryAcquire makes the caller the owner if the actor is idle and its queue is empty,
// so that a caller never overtakes a message that was posted before.
func (m *Mailbox) TryLock() bool {
	return m.state.Load() == unlocked && m.pending.Load() == 0 && !m.suspended.Load() &&
		m.state.CompareAndSwap(unlocked, locked)
}

// TryAcquireSpin is TryAcquire, tried for about a microsecond.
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

// Release ends the caller's ownership. Before that it runs messages that were posted
// meanwhile, so that a moment's contention costs no switch of goroutines. These are
// maxHelped at most, so that the next owner need not wait long; a drain runs the rest.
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

// nextUser takes the next user message. It takes none while the actor is suspended or
// a system message waits, which only a drain runs.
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

// Invoke runs the actor with message on the caller's goroutine. The caller is the owner.
// A panic escalates to the supervisor; ok tells that there was none.
func (m *Mailbox) Invoke(message any) (ok bool) {
	defer func() {
		if !ok {
			m.Escalate(recover(), message)
		}
	}()
	m.invoker.InvokeUserMessage(message)
	return true
}

// Escalate tells the supervisor of a panic that a message has caused.
func (m *Mailbox) Escalate(reason, message any) {
	m.panics.Add(1)
	m.suspended.Store(true)
	m.invoker.EscalateFailure(reason, message)
}

// Recovered returns how many panics the actor's messages have caused.
func (m *Mailbox) Panics() uint64 { return m.panics.Load() }

// runnable tells whether a drain would find something to do.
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

// drain runs queued messages as the owner, and then releases the mailbox.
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
	m.schedule() // for messages posted since the queue was seen empty
}

// next takes the next message: system messages first, user messages only while
// the actor is not suspended.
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
