package coordinator

import (
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// Handoff is a blocked call that has been woken. A shard has locked the ready key for the call's saga, so that nothing
// overtakes the call. Exactly one of the methods Schedule, Coordinate and Finish must be called, on any goroutine.
// Until then the saga counts as live, and collects the messages that arrive for it.
type Handoff struct {
	inst *instance
	key  saga.Handoff
}

// BeginHandoff prepares a blocked call to run again, as the saga with the given ID. It is for use in
// engine.Waiter.Handoff, which supplies db and key. call and done are as in Submit.
func (cs *Coordinators) BeginHandoff(id engine.SagaID, call *saga.Call, db int, key []byte, done func()) *Handoff {
	call.Grant = id
	inst := cs.pooledInstance()
	inst.coords, inst.id, inst.call, inst.done = cs, id, call, done
	cs.register(inst)
	return &Handoff{inst, saga.Handoff{DB: db, Key: slices.Clone(key)}}
}

// Coordinate runs the call as a saga in an actor.
func (h *Handoff) Coordinate() {
	inst := h.inst
	inst.coordinator = *inst.coords.env.NewCoordinator(inst.id, inst.call, inst, &h.key)
	inst.coords.runtime.Spawn(inst)
}

// Finish ends the handoff of a call that has got its reply without a saga.
func (h *Handoff) Finish() {
	h.inst.unregister()
	h.inst.done()
	pool := &h.inst.coords.instancePool
	h.inst.reset()
	pool.Put(h.inst)
}

// Schedule leaves the call to RunHandoffs. The goroutine that has made the key ready should call that once it has
// unlocked its shards, because its next command would otherwise find the key locked. If it does not, the blocked
// client's event loop does.
func (h *Handoff) Schedule() {
	cs, post := h.inst.coords, h.inst.call.Post
	cs.handoffs.push(h)
	post(cs.RunHandoffs)
}

// HasHandoffs reports whether RunHandoffs has work to do.
func (cs *Coordinators) HasHandoffs() bool { return cs.handoffs.len.Load() > 0 }

// RunHandoffs runs the scheduled calls inline, in order, including those that they wake in turn. A call that cannot run
// inline becomes a saga. The caller should hold no mailbox lock.
func (cs *Coordinators) RunHandoffs() {
	for cs.HasHandoffs() {
		switch h := cs.handoffs.pop(); {
		case h == nil:
		case h.runInline():
			h.Finish()
		default:
			h.Coordinate()
		}
	}
}

// runInline reports whether the call has completed.
func (h *Handoff) runInline() (done bool) {
	cs, out := h.inst.coords, h.inst.call.Out
	if fenced := cs.env.Liveness.Fenced; fenced != nil && fenced() {
		return false
	}
	runner, _ := cs.handoffs.runners.Get().(*saga.Runner)
	if runner == nil {
		runner = cs.env.NewRunner()
	}
	defer func() {
		if p := recover(); p != nil {
			cs.runtime.OnPanic(h.inst.id, p)
			if done = !runner.RolledBack(); !done {
				out.Buf = out.Buf[:0]
			}
		}
		cs.handoffs.runners.Put(runner)
	}()
	return runner.Inline(h.inst.call)
}

// handoffQueue holds the scheduled handoffs, of which each blocked client has at most one.
type handoffQueue struct {
	len     atomic.Int64
	runners sync.Pool // of *saga.Runner

	mu   sync.Mutex
	list []*Handoff
}

func (q *handoffQueue) push(h *Handoff) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.list = append(q.list, h)
	q.len.Add(1)
}

// pop removes and returns the oldest handoff, or returns nil if there is none.
func (q *handoffQueue) pop() (h *Handoff) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.list) > 0 {
		h, q.list[0], q.list = q.list[0], nil, q.list[1:]
		q.len.Add(-1)
	}
	return h
}
