package coordinator

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/changelog"
	"github.com/troupedb/troupe/shard/engine"
)

// Base runs coordinators and participants: with actors in a node, by a schedule in simulations,
// which use the same Coordinators.
type Base interface {
	// Do makes a shard of this node carry out a task. A busy shard gets a copy
	// (engine.Task.Post).
	Do(t *engine.Task)
	// Prefetch prepares the next tasks of a saga, which have this work, and returns how many.
	Prefetch(saga engine.SagaID, work []engine.Work) int
	// Run runs f on a shard of this node, soon and in order.
	Run(shard int, f func(*engine.Engine))
	// Spawn runs a saga that no event loop drives.
	Spawn(s Saga)
	// Log is the node's log of changes, nil: it has none, or that is asleep.
	Log() *changelog.Log
	// Now is the time by this node's clock, in Unix milliseconds.
	Now() int64
	// Panicked is called when a coordinator has panicked, which then goes on.
	Panicked(id engine.SagaID, p any)
	// Began is called when a saga begins, with its call, or with the tickets of its calls if an
	// event loop drives it, or did before it became long.
	Began(id engine.SagaID, call *saga.Call, tickets []uint64)
}

// Saga is a saga for Base to run. Base calls Run first, and then Turn with each message that the
// saga has told itself, one after the other, until it has Ended.
type Saga interface {
	Run(tell func(message any))
	Turn(message any)
	Ended() bool
}

// New returns the coordinators of a node.
func New(env *saga.Env, base Base) *Coordinators {
	n := &Coordinators{
		env: env, base: base,
		live: map[engine.SagaID]*instance{}, waiters: map[engine.SagaID]*engine.Waiter{},
	}
	n.participants.own = participant.New(host{n, 0}, 0, saga.IncarnationOf)
	return n
}

// host is the participant.Host of a node, or of a process of another one that it has taken over.
type host struct {
	n  *Coordinators
	of directory.IncarnationID // 0: the node's own
}

// Self implements participant.Host.
func (h host) Self() directory.IncarnationID { return cmp.Or(h.of, h.n.env.Incarnation()) }

// Do implements participant.Host.
func (h host) Do(t *engine.Task) { h.n.base.Do(t) }

// Prefetch implements participant.Host.
func (h host) Prefetch(id engine.SagaID, work []engine.Work) int { return h.n.base.Prefetch(id, work) }

// Tell implements participant.Host.
func (h host) Tell(a *engine.SagaResponse) { h.n.sendResponse(a, h.Self()) }

// Ask implements participant.Host.
func (h host) Ask(to directory.IncarnationID, o *engine.SagaRequest) {
	if m, _ := h.n.env.Topology.Load().Successor(to); m != nil {
		o.Now = h.n.base.Now()
		h.n.sendRequest(nil, m.Number, to, o)
	}
}

// Standing implements participant.Host.
func (h host) Standing(p directory.IncarnationID) participant.Standing {
	d := h.n.env.Topology.Load()
	if m := d.ByIncarnation(p); m != nil || !d.IncarnationEnded(p) {
		return h.standing(d, m)
	}
	return participant.Gone
}

// Heir implements participant.Host.
func (h host) Heir(p directory.IncarnationID) (directory.IncarnationID, participant.Standing) {
	d := h.n.env.Topology.Load()
	m, as := d.Successor(p)
	switch {
	case m == nil:
		return p, h.Standing(p)
	case m.State == directory.Down && d.CanFailOver(m.Number): // another node is about to take it over
		return as, participant.Away
	}
	return as, h.standing(d, m)
}

// Missing implements participant.Host.
func (h host) Missing() bool {
	d := h.n.env.Topology.Load()
	return slices.ContainsFunc(d.Members, func(m directory.Member) bool { return h.standing(d, &m) != participant.Up })
}

// Log implements participant.Host.
func (h host) Log() *changelog.Log { return h.n.base.Log() }

// standing tells what is known of a member's process; nil: the directory does not know it yet.
func (h host) standing(d *directory.Topology, m *directory.Member) participant.Standing {
	switch {
	case m == nil:
		return participant.Away
	case m.Number == d.Self:
		return participant.Up
	case m.State == directory.Down:
		return participant.Down
	case cutOff(h.n.peers, m.Number):
		return participant.Cut
	case !h.n.peers.Reachable(m.Number):
		return participant.Away
	}
	return participant.Up
}

// actors is the Base of a node.
type actors struct {
	env         *saga.Env
	supervise   func(message any) // to the supervisor
	prefetchers sync.Pool         // of *shard.Prefetcher
}

// Do implements Base.
func (a *actors) Do(t *engine.Task) {
	if s := a.env.Shards[t.Shard]; !s.TryTask(t) {
		s.Send(t.CloneForSend())
		t.Result = engine.Waiting
	}
}

// Prefetch implements Base.
func (a *actors) Prefetch(id engine.SagaID, work []engine.Work) int {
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
func (a *actors) Run(at int, f func(*engine.Engine)) { a.env.Shards[at].Send(shard.Func(f)) }

// Spawn implements Base.
func (a *actors) Spawn(s Saga) { a.supervise(s) }

// Log implements Base.
func (a *actors) Log() *changelog.Log {
	if log := a.env.Log; !log.Asleep() {
		return log
	}
	return nil
}

// Now implements Base.
func (a *actors) Now() int64 { return time.Now().UnixMilli() }

// Began implements Base.
func (a *actors) Began(engine.SagaID, *saga.Call, []uint64) {}
