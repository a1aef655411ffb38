package coordinator

import (
	"sync"

	"github.com/troupedb/troupe/coordinator/dispatch/dispatcher"
	"github.com/troupedb/troupe/coordinator/nodestep"
	"github.com/troupedb/troupe/coordinator/programs/ft"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Runtime is the environment in which a node's coordinators and its dispatcher run. A node implements it with actors.
type Runtime interface {
	// Do runs a task on a shard of this node. If the shard is busy, it is sent a copy of the task instead (see
	// engine.Task.CloneForSend).
	Do(t *engine.Task)
	// Prefetch warms the CPU cache for a prefix of the saga's work, and returns the length of that prefix.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Send posts a message to a shard of this node. Messages are processed in the order in which they were sent.
	Send(index int, m shard.Message)
	// Spawn runs a saga that is not driven by an event loop.
	Spawn(s Saga)
	// Log returns the node's change log, or nil if there is none or it is disabled.
	Log() *changelog.Log
	// Now returns the node's wall-clock time in Unix milliseconds.
	Now() int64
	// OnPanic is called when a coordinator has panicked. The coordinator keeps running afterward.
	OnPanic(id engine.SagaID, p any)
}

// Saga is a saga that a Runtime runs. The Runtime first calls Start. It then calls Handle for each message passed to
// send, one message at a time, until Ended reports true.
type Saga interface {
	Start(send func(message any))
	Handle(message any)
	Ended() bool
}

// New returns the Coordinators of a node that runs on the given Runtime.
func New(env *saga.Env, rt Runtime) *Coordinators {
	cs := &Coordinators{
		env: env, runtime: rt,
		live: map[engine.SagaID]*instance{}, waiters: map[engine.SagaID]*engine.Waiter{},
		expected:  map[engine.SagaID][]*engine.SagaResponse{},
		slowCalls: slowCalls{waiting: map[Driver][]*instance{}},
	}
	cs.dispatcher = dispatcher.New(dispatchHost{rt, cs, &nodestep.Runner{
		NewSession: func(a *nodestep.Attempt) nodestep.Session { return ft.NewSession(env, a) },
		Timer:      &env.Shards.Timer, OnPanic: rt.OnPanic,
	}})
	return cs
}

// dispatchHost implements dispatcher.Host.
type dispatchHost struct {
	Runtime
	coords    *Coordinators
	nodeSteps *nodestep.Runner
}

// Do implements dispatcher.Host.
func (h dispatchHost) Do(t *engine.Task) {
	if t.Shard == engine.WholeNode {
		h.nodeSteps.Do(t)
	} else {
		h.Runtime.Do(t)
	}
}

// Respond implements dispatcher.Host.
func (h dispatchHost) Respond(resp *engine.SagaResponse) { h.coords.Respond(resp) }

// actorRuntime is the Runtime of a real node.
type actorRuntime struct {
	env              *saga.Env
	sendToSupervisor func(message any)
	prefetchers      sync.Pool // of *shard.Prefetcher
}

// Do implements Runtime.
func (a *actorRuntime) Do(t *engine.Task) {
	if t.Shard >= a.env.Shards.Len() { // The sender knows of a split that this node does not.
		t.FinishWithoutShard()
		return
	}
	if s := a.env.Shards.Get(t.Shard); !s.TryTask(t) {
		s.SendTask(t.CloneForSend())
		t.Result = engine.Waiting
	}
}

// Prefetch implements Runtime.
func (a *actorRuntime) Prefetch(id engine.SagaID, work []engine.Work) int {
	if !a.env.Shards.ShouldPrefetch.Load() {
		return len(work)
	}
	prefetcher, _ := a.prefetchers.Get().(*shard.Prefetcher)
	if prefetcher == nil {
		prefetcher = &shard.Prefetcher{}
	}
	defer a.prefetchers.Put(prefetcher)
	return prefetcher.FetchWork(a.env.Shards.All(), id, work)
}

// Send implements Runtime.
func (a *actorRuntime) Send(index int, m shard.Message) { a.env.Shards.Get(index).Send(m) }

// Spawn implements Runtime.
func (a *actorRuntime) Spawn(s Saga) { a.sendToSupervisor(s) }

// Log implements Runtime.
func (a *actorRuntime) Log() *changelog.Log {
	if log := a.env.Log; !log.Disabled() {
		return log
	}
	return nil
}

// Now implements Runtime.
func (a *actorRuntime) Now() int64 { return a.env.Clock.UnixMilli() }
