package coordinator

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/storage/changelog"
)

// Base runs coordinators and participants: with actors in a node, by a schedule in simulations,
// which use the same Coordinators.
type Runtime interface {
	// Do makes a shard of this node carry out a task. A busy shard gets a copy
	// (engine.Task.Post).
	Do(t *engine.Task)
	// Prefetch prepares the next tasks of a saga, which have this work, and returns how many.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Run runs f on a shard of this node, soon and in order.
	RunOnShard(shard int, f func(*engine.Engine))
	// Spawn runs a saga that no event loop drives.
	Spawn(s Saga)
	// Log is the node's log of changes, nil: it has none, or that is asleep.
	Log() *changelog.Log
	// Now is the time by this node's clock, in Unix milliseconds.
	Now() int64
	// Panicked is called when a coordinator has panicked, which then goes on.
	OnPanic(id engine.SagaID, p any)
	// Began is called when a saga begins, with its call, or with the tickets of its calls if an
	// event loop drives it, or did before it became long.
	OnBegin(id engine.SagaID, call *saga.Call, tickets []uint64)
}

// Saga is a saga for Base to run. Base calls Run first, and then Turn with each message that the
// saga has told itself, one after the other, until it has Ended.
type Saga interface {
	Start(send func(message any))
	Handle(message any)
	Ended() bool
}

// New returns the coordinators of a node.
func New(env *saga.Env, base Runtime) *Coordinators {
	n := &Coordinators{
		env: env, runtime: base,
		live: map[engine.SagaID]*instance{}, waiters: map[engine.SagaID]*engine.Waiter{},
	}
	n.participants.local = participant.New(participantHost{n, 0}, 0, saga.IncarnationOf)
	return n
}

// host is the participant.Host of a node, or of a process of another one that it has taken over.
type participantHost struct {
	n           *Coordinators
	incarnation topology.IncarnationID // 0: the node's own
}

// Self implements participant.Host.
func (h participantHost) Self() topology.IncarnationID {
	return cmp.Or(h.incarnation, h.n.env.Incarnation())
}

// Do implements participant.Host.
func (h participantHost) Do(t *engine.Task) { h.n.runtime.Do(t) }

// Prefetch implements participant.Host.
func (h participantHost) Prefetch(id engine.SagaID, work []engine.Work) int {
	return h.n.runtime.Prefetch(id, work)
}

// Tell implements participant.Host.
func (h participantHost) SendResponse(a *engine.SagaResponse) { h.n.sendResponse(a, h.Self()) }

// Ask implements participant.Host.
func (h participantHost) SendQuery(to topology.IncarnationID, o *engine.SagaRequest) {
	if m, _ := h.n.env.Topology.Load().Successor(to); m != nil {
		o.Now = h.n.runtime.Now()
		h.n.sendRequest(nil, m.Number, to, o)
	}
}

// Standing implements participant.Host.
func (h participantHost) Status(p topology.IncarnationID) participant.Status {
	d := h.n.env.Topology.Load()
	if m := d.ByIncarnation(p); m != nil || !d.IncarnationEnded(p) {
		return h.memberStatus(d, m)
	}
	return participant.Gone
}

// Heir implements participant.Host.
func (h participantHost) Successor(p topology.IncarnationID) (topology.IncarnationID, participant.Status) {
	d := h.n.env.Topology.Load()
	m, as := d.Successor(p)
	switch {
	case m == nil:
		return p, h.Status(p)
	case m.State == topology.Down && d.CanFailOver(m.Number): // another node is about to take it over
		return as, participant.Unreachable
	}
	return as, h.memberStatus(d, m)
}

// Missing implements participant.Host.
func (h participantHost) AnyMemberMissing() bool {
	d := h.n.env.Topology.Load()
	return slices.ContainsFunc(d.Members, func(m topology.Member) bool { return h.memberStatus(d, &m) != participant.Up })
}

// Log implements participant.Host.
func (h participantHost) Log() *changelog.Log { return h.n.runtime.Log() }

// standing tells what is known of a member's process; nil: the directory does not know it yet.
func (h participantHost) memberStatus(d *topology.Topology, m *topology.Member) participant.Status {
	switch {
	case m == nil:
		return participant.Unreachable
	case m.Number == d.Self:
		return participant.Up
	case m.State == topology.Down:
		return participant.Down
	case partitioned(h.n.peers, m.Number):
		return participant.Partitioned
	case !h.n.peers.Reachable(m.Number):
		return participant.Unreachable
	}
	return participant.Up
}

// actors is the Base of a node.
type actorRuntime struct {
	env              *saga.Env
	sendToSupervisor func(message any) // to the supervisor
	prefetchers      sync.Pool         // of *shard.Prefetcher
}

// Do implements Base.
func (a *actorRuntime) Do(t *engine.Task) {
	if s := a.env.Shards[t.Shard]; !s.TryTask(t) {
		s.Send(t.CloneForSend())
		t.Result = engine.Waiting
	}
}

// Prefetch implements Base.
func (a *actorRuntime) Prefetch(id engine.SagaID, work []engine.Work) int {
	if !a.env.Cold.Load() {
		return len(work)
	}
	f, _ := a.prefetchers.Get().(*shard.Prefetcher)
	if f == nil {
		f = &shard.Prefetcher{}
	}
	defer a.prefetchers.Put(f)
	return f.FetchWork(a.env.Shards, id, work)
}

// Run implements Base.
func (a *actorRuntime) RunOnShard(at int, f func(*engine.Engine)) {
	a.env.Shards[at].Send(shard.Func(f))
}

// Spawn implements Base.
func (a *actorRuntime) Spawn(s Saga) { a.sendToSupervisor(s) }

// Log implements Base.
func (a *actorRuntime) Log() *changelog.Log {
	if log := a.env.Log; !log.Asleep() {
		return log
	}
	return nil
}

// Now implements Base.
func (a *actorRuntime) Now() int64 { return time.Now().UnixMilli() }

// Began implements Base.
func (a *actorRuntime) OnBegin(engine.SagaID, *saga.Call, []uint64) {}
