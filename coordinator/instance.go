package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/data/bulk"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// instance represents one saga on its coordinator's node. It connects the saga's state machine to the actor or event
// loop that runs the saga, and handles one message at a time.
type instance struct {
	coords        *Coordinators
	id            engine.SagaID
	call          *saga.Call
	coordinator   saga.Coordinator
	done          func()            // called once the reply is ready; nil if the driver receives the reply
	sendToActor   func(message any) // nil unless an actor runs the saga; guarded by Coordinators.mu
	earlyMessages []any             // messages that arrived before sendToActor was set; guarded by Coordinators.mu
	ticks         int               // ticks since the saga started; guarded by Coordinators.mu
	tickQueued    bool              // a tickMsg has not been handled yet; guarded by Coordinators.mu
	panics        int
	fenced        bool // The node is no longer allowed to serve clients.
	blocked       *saga.Blocked
	// offers holds the keys that shards offered to the blocked client while the saga was already running. It is guarded
	// by Coordinators.mu.
	offers []*engine.SagaResponse

	loopState
}

// The messages that an instance handles in addition to *engine.SagaResponse.
type (
	startMsg    struct{}
	postedMsg   struct{} // A posted function has run.
	tickMsg     struct{}
	fencedMsg   struct{} // The node is no longer allowed to serve its shards.
	panickedMsg struct{} // The coordinator panicked while handling the previous message.
)

// Ended implements Saga.
func (inst *instance) Ended() bool { return inst.coordinator.Ended() }

// Start implements Saga.
func (inst *instance) Start(send func(message any)) {
	inst.coords.mu.Lock()
	inst.sendToActor = send
	early := inst.earlyMessages
	inst.earlyMessages = nil
	inst.coords.mu.Unlock()
	inst.Handle(startMsg{})
	for _, m := range early {
		send(m)
	}
}

// enqueue sends a message to the actor or event loop that runs the saga. The caller must hold Coordinators.mu.
func (inst *instance) enqueue(message any) {
	switch {
	case inst.driver != nil:
		inst.refs++
		inst.driver.Post(func() {
			inst.unref()
			inst.Handle(message)
		})
	case inst.sendToActor != nil:
		inst.sendToActor(message)
	default:
		inst.earlyMessages = append(inst.earlyMessages, message)
	}
}

// Handle implements Saga by passing a message to the state machine. If the state machine panics, Handle recovers and
// calls HandlePanic, which aborts the saga unless it has already committed.
func (inst *instance) Handle(message any) {
	stateMachine := &inst.coordinator
	if stateMachine.Ended() {
		return // The saga ended before this message arrived.
	}
	defer func() {
		if p := recover(); p != nil {
			inst.coords.runtime.OnPanic(inst.id, p)
			inst.handlePanic()
		}
	}()
	switch message := message.(type) {
	case startMsg:
		stateMachine.Start()
	case *engine.SagaResponse:
		stateMachine.HandleResponse(message)
	case postedMsg:
		stateMachine.PostDone()
	case tickMsg:
		inst.coords.mu.Lock()
		inst.tickQueued = false
		inst.coords.mu.Unlock()
		stateMachine.Tick()
		if stateMachine.Replied() && !stateMachine.Ended() {
			inst.declineOffersEarly()
		}
	case fencedMsg:
		inst.fenced = true
		stateMachine.HandleLeaseLoss()
	case panickedMsg:
		stateMachine.HandlePanic()
	}
	inst.cleanUpIfEnded()
}

// cleanUpIfEnded removes the saga from the node if it has ended. It is called after each message.
func (inst *instance) cleanUpIfEnded() {
	switch {
	case inst.Ended() && inst.driver != nil:
		inst.coords.recycle(inst)
	case inst.Ended():
		inst.unregister()
	}
}

// maxPanics is the number of panics after which a coordinator is abandoned.
const maxPanics = 3

// errAbandoned is the reply to a call whose coordinator was abandoned.
const errAbandoned reply.Error = "UNKNOWN An internal error hid the outcome; the command may or may not " +
	"have been executed"

func (inst *instance) handlePanic() {
	if inst.Ended() {
		inst.cleanUpIfEnded()
		return
	}
	if inst.panics++; inst.panics < maxPanics {
		inst.Handle(panickedMsg{})
		return
	}
	inst.unregister() // The participants learn the outcome from the home, or release their locks.
	inst.coordinator.Abandon()
	if !inst.coordinator.Replied() {
		out := reply.Writer{Proto: inst.call.Out.Proto}
		out.Error(errAbandoned)
		inst.Reply(&out, nil)
	}
	if inst.batch != nil {
		inst.endBatch(true)
	}
}

// SendRequest implements saga.Port.
func (inst *instance) SendRequest(
	to topology.MemberNumber, incarnation topology.IncarnationID, req *engine.SagaRequest,
) *engine.SagaResponse {
	return inst.coords.sendRequest(inst.driver, to, incarnation, req)
}

// SendMessage implements saga.Port.
func (inst *instance) SendMessage(m *txn.Message) { inst.coords.sendMessage(inst.driver, m) }

// Post implements saga.Port.
func (inst *instance) Post(f func()) {
	inst.call.Post(func() {
		defer func() { // Resume the saga even if f panics, because other calls may be waiting for the saga's locks.
			inst.coords.deliver(inst.id, postedMsg{})
		}()
		f()
	})
}

// Background implements saga.Port.
func (inst *instance) Background(f func()) {
	go func() {
		f()
		inst.coords.deliver(inst.id, postedMsg{})
	}()
}

// Blocked implements saga.Port.
func (inst *instance) Blocked(b *saga.Blocked) { inst.blocked = b }

// Reply implements saga.Port.
func (inst *instance) Reply(out *reply.Writer, deferred []func()) {
	if inst.batch != nil { // It runs on the event loop of its clients, so the functions need not be posted.
		defer inst.replyToBatch(out.Buf)
		for _, f := range deferred {
			f()
		}
		return
	}
	if inst.done == nil && len(deferred) == 0 {
		inst.driver.Done(inst.ticket, out.Buf)
		return
	}
	if b := inst.blocked; b == nil {
		inst.call.Out.Buf = bulk.Adopt(inst.call.Out.Buf, out.Buf)
		inst.call.Out.Errs += out.Errs
		if out.Proto != 0 { // A HELLO in a transaction may have changed the protocol.
			inst.call.Out.Proto = out.Proto
		}
	} else if len(out.Buf) > 0 && b.Waiter.Claim() {
		b.Waiter.Done(out.Buf)
	}
	if len(deferred) == 0 {
		inst.done()
		return
	}
	done := inst.done
	if driver, ticket, call := inst.driver, inst.ticket, inst.call; done == nil {
		done = func() { driver.Done(ticket, call.Out.Buf) }
	}
	if beforeReply, send := inst.coordinator.BeforeReply(), done; beforeReply != nil {
		done = func() { beforeReply(send) }
	}
	inst.call.Post(func() {
		defer done()
		for _, f := range deferred {
			f()
		}
	})
}
