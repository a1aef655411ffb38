package coordinator

import (
	"cmp"
	"slices"
	"sync"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Runtime is the environment in which coordinators and participants run. A real node implements it with actors, and the
// simulator with a seeded schedule.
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
	// OnBegin is called when a saga begins. tickets holds the tickets of the saga's calls if the saga was started by an
	// event loop, even if it has since been escalated to an actor.
	OnBegin(id engine.SagaID, call *saga.Call, tickets []uint64)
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
	}
	cs.participants.local = participant.New(participantHost{cs, 0}, 0, saga.IncarnationOf)
	return cs
}

// participantHost implements participant.Host, either for this node or on behalf of an adopted incarnation of a failed
// node.
type participantHost struct {
	coords      *Coordinators
	incarnation topology.IncarnationID // the adopted incarnation, or 0 for this node
}

// Self implements participant.Host.
func (h participantHost) Self() topology.IncarnationID {
	return cmp.Or(h.incarnation, h.coords.env.Incarnation())
}

// Do implements participant.Host.
func (h participantHost) Do(t *engine.Task) { h.coords.runtime.Do(t) }

// Prefetch implements participant.Host.
func (h participantHost) Prefetch(id engine.SagaID, work []engine.Work) int {
	return h.coords.runtime.Prefetch(id, work)
}

// SendResponse implements participant.Host.
func (h participantHost) SendResponse(resp *engine.SagaResponse) {
	h.coords.sendResponse(resp, h.Self())
}

// SendQuery implements participant.Host.
func (h participantHost) SendQuery(to topology.IncarnationID, req *engine.SagaRequest) {
	if m, _ := h.coords.env.Topology.Load().Successor(to); m != nil {
		req.Now = h.coords.runtime.Now()
		h.coords.sendRequest(nil, m.Number, to, req)
	}
}

// Status implements participant.Host.
func (h participantHost) Status(p topology.IncarnationID) participant.Status {
	topo := h.coords.env.Topology.Load()
	if m := topo.ByIncarnation(p); m != nil || !topo.IncarnationEnded(p) {
		return h.memberStatus(topo, m)
	}
	return participant.Gone
}

// Successor implements participant.Host.
func (h participantHost) Successor(p topology.IncarnationID) (topology.IncarnationID, participant.Status) {
	topo := h.coords.env.Topology.Load()
	m, successorID := topo.Successor(p)
	switch {
	case m == nil:
		return p, h.Status(p)
	case m.State == topology.Down && topo.CanFailOver(m.Number): // A failover is imminent.
		return successorID, participant.Unreachable
	}
	return successorID, h.memberStatus(topo, m)
}

// AnyMemberMissing implements participant.Host.
func (h participantHost) AnyMemberMissing() bool {
	topo := h.coords.env.Topology.Load()
	return slices.ContainsFunc(topo.Members, func(m topology.Member) bool {
		return h.memberStatus(topo, &m) != participant.Up
	})
}

// Log implements participant.Host.
func (h participantHost) Log() *changelog.Log { return h.coords.runtime.Log() }

// memberStatus returns the status of a member's current incarnation. m is nil if the topology does not list the member
// yet.
func (h participantHost) memberStatus(topo *topology.Topology, m *topology.Member) participant.Status {
	switch {
	case m == nil:
		return participant.Unreachable
	case m.Number == topo.Self:
		return participant.Up
	case m.State == topology.Down:
		return participant.Down
	case partitioned(h.coords.peers, m.Number):
		return participant.Partitioned
	case !h.coords.peers.Reachable(m.Number):
		return participant.Unreachable
	}
	return participant.Up
}

// actorRuntime is the Runtime of a real node.
type actorRuntime struct {
	env              *saga.Env
	sendToSupervisor func(message any)
	prefetchers      sync.Pool // of *shard.Prefetcher
}

// Do implements Runtime.
func (a *actorRuntime) Do(t *engine.Task) {
	if s := a.env.Shards[t.Shard]; !s.TryTask(t) {
		s.SendTask(t.CloneForSend())
		t.Result = engine.Waiting
	}
}

// Prefetch implements Runtime.
func (a *actorRuntime) Prefetch(id engine.SagaID, work []engine.Work) int {
	if !a.env.Cold.Load() {
		return len(work)
	}
	prefetcher, _ := a.prefetchers.Get().(*shard.Prefetcher)
	if prefetcher == nil {
		prefetcher = &shard.Prefetcher{}
	}
	defer a.prefetchers.Put(prefetcher)
	return prefetcher.FetchWork(a.env.Shards, id, work)
}

// Send implements Runtime.
func (a *actorRuntime) Send(index int, m shard.Message) { a.env.Shards[index].Send(m) }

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

// OnBegin implements Runtime.
func (a *actorRuntime) OnBegin(engine.SagaID, *saga.Call, []uint64) {}
