package gateway

import (
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/gateway/eventloop"
)

// iteration asks a gateway actor to run one iteration of its event loop. A mailbox reuses one such message, so that
// delivering it does not allocate.
type iteration struct {
	loop    eventloop.Poller
	events  int                // the number of ready events
	failure *eventloop.Failure // set by the actor; nil unless the iteration failed
}

// loopMailbox is the mailbox of a gateway actor whose loop uses epoll. While no message is queued, it waits for the
// loop's events and delivers them as an iteration. It has one goroutine, which runs until the actor has stopped.
//
// Functions that are posted to the loop stay in the loop's own queue, so they keep their order and survive a restart.
// The mailbox does not recover from panics, because only the loop can tell whether it is safe to continue.
type loopMailbox struct {
	iteration  iteration
	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher
	suspended  bool // used only by the mailbox's goroutine

	mu           sync.Mutex
	system, user []any
	posted       sync.Cond // wakes a suspended mailbox
	// polling is true while the mailbox delivers iterations, which implies that both queues are empty. It is written
	// under mu, and read without it between iterations.
	polling atomic.Bool
}

func newLoopMailbox(loop eventloop.Poller) *loopMailbox {
	m := &loopMailbox{iteration: iteration{loop: loop}}
	m.posted.L = &m.mu
	return m
}

// RegisterHandlers implements actor.Mailbox.
func (m *loopMailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	m.invoker, m.dispatcher = invoker, dispatcher
}

// Start implements actor.Mailbox.
func (m *loopMailbox) Start() { m.dispatcher.Schedule(m.run) }

// UserMessageCount implements actor.Mailbox.
func (m *loopMailbox) UserMessageCount() int {
	m.mu.Lock()
	defer m.mu.Unlock()
	return len(m.user)
}

// PostUserMessage implements actor.Mailbox.
func (m *loopMailbox) PostUserMessage(message any) { m.post(&m.user, message) }

// PostSystemMessage implements actor.Mailbox.
func (m *loopMailbox) PostSystemMessage(message any) { m.post(&m.system, message) }

func (m *loopMailbox) post(queue *[]any, message any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	*queue = append(*queue, message)
	if m.polling.Load() {
		m.polling.Store(false)
		m.iteration.loop.Wake()
	}
	m.posted.Signal()
}

// run delivers messages and iterations until the actor has stopped.
func (m *loopMailbox) run() {
	for {
		switch message := m.next().(type) {
		case nil:
			m.poll()
		case *actor.SuspendMailbox:
			m.suspended = true
		case *actor.ResumeMailbox:
			m.suspended = false
		case *actor.Stop:
			m.invoker.InvokeSystemMessage(message) // completes the stop, because the actor has no children
			return
		case actor.SystemMessage:
			m.invoker.InvokeSystemMessage(message)
		default:
			m.invoker.InvokeUserMessage(message)
		}
	}
}

// next dequeues a message, or returns nil if the mailbox should poll. System messages come first. A suspended mailbox
// waits for them here and not in epoll, because it must not consume events that the actor cannot handle.
func (m *loopMailbox) next() (message any) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for m.suspended && len(m.system) == 0 {
		m.posted.Wait()
	}
	switch {
	case len(m.system) > 0:
		message, m.system = m.system[0], m.system[1:]
	case len(m.user) > 0:
		message, m.user = m.user[0], m.user[1:]
	default:
		m.polling.Store(true)
	}
	return message
}

// poll delivers iterations until a message is posted. An iteration follows every wait, because epoll reports each event
// only once.
func (m *loopMailbox) poll() {
	for it := &m.iteration; m.polling.Load(); {
		it.events = it.loop.Wait()
		m.invoker.InvokeUserMessage(it)
		if it.failure != nil {
			m.invoker.EscalateFailure(it.failure, it) // posts SuspendMailbox, which ends the polling
		}
	}
}
