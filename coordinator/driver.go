package coordinator

import (
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/batch"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/argbuf"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/reply"
	"github.com/troupedb/troupe/shard/txn"
)

// Driver is an event loop that drives sagas without an actor. The sagas' requests to other nodes go out with the loop's
// next write, and their responses are handled without waking another goroutine. Only Post may be called from outside
// the loop.
type Driver interface {
	// SendRequest sends a request to the dispatcher of another node. It returns false if there is no connection.
	SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool
	// SendMessage is like SendRequest, for a message of the commit protocol.
	SendMessage(to topology.MemberNumber, m *txn.Message) bool
	// Post runs f on the loop, even if the client has disconnected.
	Post(f func())
	// Done receives the reply to a call, on the loop. The slice out is valid only until Done returns.
	Done(ticket uint64, out []byte)
	// IsLoop reports whether the Driver belongs to the given event loop.
	IsLoop(loop any) bool
}

// loopState holds the instance fields that are used only when an event loop drives the saga.
type loopState struct {
	driver Driver // nil if an actor runs the saga
	ticket uint64
	refs   int                  // references that prevent reuse, such as posted functions; guarded by Coordinators.mu
	batch  *batch.Batch[Driver] // nil if the saga is a single call

	// Reusable buffers.
	ownCall saga.Call
	args    argbuf.List
	out     reply.Writer
}

// Drive starts a saga that the caller's event loop drives, and delivers the reply to driver.Done. The call's program
// must be short. Drive copies the call and uses post as its Post function.
func (cs *Coordinators) Drive(driver Driver, ticket uint64, call *saga.Call, post func(func())) {
	inst := cs.newInstance(call)
	inst.call.Post = post
	inst.coords, inst.id, inst.driver, inst.ticket = cs, cs.env.NewID(call.Now), driver, ticket
	cs.launch(inst)
}

// launch starts a saga that an event loop drives.
func (cs *Coordinators) launch(inst *instance) {
	cs.env.ResetCoordinator(&inst.coordinator, inst.id, inst.call, inst)
	cs.register(inst)
	inst.Handle(startMsg{})
}

// newInstance returns an instance with its own copy of the call. Instances that run a saga.Plan are pooled, because
// nothing refers to a plan's memory after its saga has ended.
func (cs *Coordinators) newInstance(call *saga.Call) *instance {
	if !cs.env.UsesPlan(call) {
		return &instance{call: call.Clone()}
	}
	inst := cs.pooledInstance()
	call.CloneInto(&inst.ownCall, &inst.args, &inst.out)
	inst.call = &inst.ownCall
	return inst
}

// pooledInstance returns an empty instance.
func (cs *Coordinators) pooledInstance() *instance {
	if inst, ok := cs.instancePool.Get().(*instance); ok {
		return inst
	}
	return &instance{}
}

// maxPooledBytes limits the argument buffer and the reply buffers of a pooled instance.
const maxPooledBytes = 16 << 10

// recycle unregisters an instance that has ended and pools it, unless something still refers to it.
func (cs *Coordinators) recycle(inst *instance) {
	cs.mu.Lock()
	offers := inst.unregisterLocked()
	referenced := inst.refs > 0
	cs.mu.Unlock()
	cs.declineOffers(offers)
	if inst.batch != nil {
		inst.endBatch(referenced)
		return
	}
	if referenced || inst.call != &inst.ownCall || inst.args.Size() > maxPooledBytes ||
		inst.coordinator.Memory() > maxPooledBytes {
		return
	}
	inst.reset()
	cs.instancePool.Put(inst)
}

// unref drops the reference held by a posted function.
func (inst *instance) unref() {
	inst.coords.mu.Lock()
	inst.refs--
	inst.coords.mu.Unlock()
}

// reset clears the instance but keeps its buffers.
func (inst *instance) reset() {
	inst.args.Reset()
	*inst = instance{coordinator: inst.coordinator, loopState: loopState{
		args: inst.args, out: reply.Writer{Buf: inst.out.Buf[:0]}, ownCall: saga.Call{Queue: inst.ownCall.Queue[:0]},
	}}
}

// HandleResponseOn delivers a response from a caller that runs on the given event loop. If that loop drives the saga,
// the response is handled immediately; otherwise it goes through HandleResponse. resp is not retained.
func (cs *Coordinators) HandleResponseOn(loop any, resp *engine.SagaResponse) {
	cs.mu.Lock()
	inst := cs.live[resp.Saga]
	onThisLoop := inst != nil && inst.driver != nil && inst.driver.IsLoop(loop)
	cs.mu.Unlock()
	if onThisLoop && resp.Kind != engine.ResponseIdle {
		inst.Handle(resp)
		return
	}
	cs.HandleResponse(resp)
}

// OnEventLoop implements saga.Escalator.
func (inst *instance) OnEventLoop() bool { return inst.driver != nil }

// Escalate implements saga.Escalator by restarting the call as an actor. A batch is not restarted; it is split, and
// each of its calls is retried individually on the event loop.
func (inst *instance) Escalate() {
	if inst.batch != nil {
		inst.batch.Escalate()
		return
	}
	driver, ticket, call := inst.driver, inst.ticket, inst.call
	done := inst.done
	if done == nil {
		done = func() { driver.Post(func() { driver.Done(ticket, call.Out.Buf) }) }
	}
	cs := inst.coords
	restarted := &instance{coords: cs, id: cs.env.NewID(call.Now), call: call, done: func() {
		done()
		if next := cs.slowCalls.finish(driver); next != nil {
			cs.startUnlessFenced(next)
		}
	}}
	if cs.slowCalls.add(driver, restarted) {
		cs.start(restarted)
	}
}

// startUnlessFenced starts a call that has waited, during which the node may have lost its lease.
func (cs *Coordinators) startUnlessFenced(inst *instance) {
	if fenced := cs.env.Liveness.Fenced; fenced != nil && fenced() {
		inst.call.Out.Error(saga.ErrDown)
		inst.done()
		return
	}
	cs.start(inst)
}

// slowCalls runs the escalated calls of each client one at a time, so that a pipeline takes the memory and the
// processor of only one. A call holds no locks while it waits, and the client's limit on calls in flight bounds its
// queue.
type slowCalls struct {
	mu      sync.Mutex
	waiting map[Driver][]*instance // has an entry for each client with a running call
}

// add reports whether a call may start now, and queues it otherwise.
func (s *slowCalls) add(client Driver, inst *instance) (mayStart bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue, isRunning := s.waiting[client]
	if isRunning {
		queue = append(queue, inst)
	}
	s.waiting[client] = queue
	return !isRunning
}

// finish ends a client's running call, and returns the one that must start next, if any.
func (s *slowCalls) finish(client Driver) (next *instance) {
	s.mu.Lock()
	defer s.mu.Unlock()
	queue := s.waiting[client]
	if len(queue) == 0 {
		delete(s.waiting, client)
		return nil
	}
	next, queue[0], s.waiting[client] = queue[0], nil, queue[1:]
	return next
}
