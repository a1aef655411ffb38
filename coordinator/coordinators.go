package coordinator

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/troupedb/troupe/coordinator/dispatch/dispatcher"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
)

// Coordinators runs the coordinated sagas of a node's clients. It also runs this node's part of every saga, wherever
// that saga is coordinated. It is safe for concurrent use.
type Coordinators struct {
	env        *saga.Env
	runtime    Runtime
	dispatcher *dispatcher.Dispatcher
	peers      Peers
	relays     atomic.Uint32 // the number of messages relayed; see pickRelay

	mu       sync.Mutex
	live     map[engine.SagaID]*instance
	waiters  map[engine.SagaID]*engine.Waiter         // waiters of blocked calls; see RegisterWaiter
	expected map[engine.SagaID][]*engine.SagaResponse // the offers for each waiter that ExpectWaiter has announced

	handoffs handoffQueue

	instancePool sync.Pool // of *instance
	slowCalls    slowCalls
}

// Submit starts a saga for a call. The call must own its memory (see Call.Clone) and have Post set. Submit calls done
// once, on any goroutine, when the reply is in call.Out. If call.Block was called, call.Out stays empty and the reply
// is delivered through the call's waiter instead.
//
// If driver is not nil, the caller's event loop drives the saga, so that its first requests are sent before the loop's
// later commands. Otherwise an actor drives it.
func (cs *Coordinators) Submit(driver Driver, call *saga.Call, done func()) {
	inst := &instance{coords: cs, id: cs.env.NewID(call.Now), call: call, done: done}
	inst.driver = driver
	if driver != nil {
		cs.launch(inst)
		return
	}
	cs.start(inst)
}

// Live returns the number of unfinished sagas that this node coordinates, plus the number that its dispatcher tracks.
func (cs *Coordinators) Live() int {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	return len(cs.live) + cs.dispatcher.Live()
}

// Tick drives retransmissions and timeouts. It must be called about every 100 ms, with the time in Unix milliseconds. A
// single node needs ticks too: local responses are never lost, but only a tick retries an attempt that is backing off,
// or probes whether the round of a wounded saga is still waiting.
func (cs *Coordinators) Tick(now int64) {
	cs.dispatcher.Tick(now, cs.env.Clock.Elapsed, cs.CoordinatorFailed)
	cs.TickSagas()
}

// TickSagas sends a tick to the sagas that this node coordinates. They ask about their unanswered requests, and retry
// if they were backing off or their shards have moved. It must be called whenever the topology changes.
func (cs *Coordinators) TickSagas() {
	cs.each(func(inst *instance) {
		// A saga that has just started has nothing to ask about yet.
		if inst.ticks++; inst.ticks > 1 && !inst.tickQueued {
			inst.tickQueued = true
			inst.enqueue(tickMsg{})
		}
	})
}

// each calls f for every live saga, oldest first.
func (cs *Coordinators) each(f func(*instance)) {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	for _, id := range slices.Sorted(maps.Keys(cs.live)) {
		f(cs.live[id])
	}
}

func (cs *Coordinators) start(inst *instance) {
	inst.coordinator = *cs.env.NewCoordinator(inst.id, inst.call, inst, nil)
	cs.register(inst)
	cs.runtime.Spawn(inst)
}

func (cs *Coordinators) register(inst *instance) {
	cs.mu.Lock()
	cs.live[inst.id] = inst
	cs.mu.Unlock()
}

// unregister removes a saga that has ended from the node.
func (inst *instance) unregister() {
	inst.coords.mu.Lock()
	offers := inst.unregisterLocked()
	inst.coords.mu.Unlock()
	inst.coords.declineOffers(offers)
}

// declineOffers releases the ready keys that shards offered to a saga while it was running. Otherwise, other clients
// blocked on those keys would have to wait until the shards repeated their offers.
func (cs *Coordinators) declineOffers(offers []*engine.SagaResponse) {
	for _, resp := range offers {
		cs.HandleResponse(resp)
	}
}

// declineOffersEarly declines the offers of a saga that has replied but not ended. The saga may be waiting for an
// unreachable node, and the keys must not stay locked for that long.
func (inst *instance) declineOffersEarly() {
	inst.coords.mu.Lock()
	offers := inst.offers
	inst.offers = nil
	inst.coords.mu.Unlock()
	for _, resp := range offers {
		inst.coords.dismissOrphan(resp)
	}
}

// unregisterLocked removes the saga from the node and returns the offers to decline. The caller must hold
// Coordinators.mu.
func (inst *instance) unregisterLocked() (offers []*engine.SagaResponse) {
	delete(inst.coords.live, inst.id)
	offers, inst.offers = inst.offers, nil
	return offers
}
