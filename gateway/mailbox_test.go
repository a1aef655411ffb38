package gateway

import (
	"fmt"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/troupedb/troupe/gateway/eventloop"
)

// mailboxRig is both the loop and the actor of a loopMailbox, and records the messages that are delivered.
type mailboxRig struct {
	eventloop.Poller
	mailbox   *loopMailbox
	events    chan int
	delivered []string
}

// failingEvents is the number of events for which a mailboxRig fails the iteration.
const failingEvents = 13

func (r *mailboxRig) Wait() int { return <-r.events }

func (r *mailboxRig) Wake() { r.events <- 0 }

func (r *mailboxRig) InvokeSystemMessage(message any) {
	r.delivered = append(r.delivered, fmt.Sprintf("%T", message))
}

func (r *mailboxRig) InvokeUserMessage(message any) {
	if it, ok := message.(*iteration); ok {
		message, it.failure = it.events, nil
		if it.events == failingEvents {
			it.failure = &eventloop.Failure{}
		}
	}
	r.delivered = append(r.delivered, fmt.Sprint(message))
}

func (r *mailboxRig) EscalateFailure(_, _ any) { r.mailbox.PostSystemMessage(&actor.SuspendMailbox{}) }

func TestLoopMailbox(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := &mailboxRig{events: make(chan int, 4)}
		m := newLoopMailbox(r)
		r.mailbox = m
		want := func(when string, want ...string) {
			t.Helper()
			synctest.Wait()
			if !slices.Equal(r.delivered, want) {
				t.Errorf("%s: delivered %q, want %q", when, r.delivered, want)
			}
			r.delivered = nil
		}
		m.RegisterHandlers(r, actor.NewDefaultDispatcher(1))
		m.PostSystemMessage(&actor.Started{})
		m.Start()
		want("at the start", "*actor.Started")
		r.events <- 2
		want("after events", "2")
		m.PostUserMessage("first")
		want("after a message", "0", "first")

		r.events <- failingEvents
		want("after a failure", "13")
		r.events <- 3
		m.PostUserMessage("second")
		m.PostSystemMessage(&actor.Restart{})
		want("while suspended", "*actor.Restart")
		m.PostSystemMessage(&actor.ResumeMailbox{})
		want("after resuming", "second", "0", "3")

		r.events <- failingEvents
		want("after another failure", "13")
		m.PostSystemMessage(&actor.Stop{})
		want("at the end", "*actor.Stop") // synctest also checks that the mailbox's goroutine exits
	})
}
