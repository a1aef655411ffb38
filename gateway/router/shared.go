package router

import (
	"github.com/troupedb/troupe/coordinator"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/gateway/node/admission"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/gateway/peer"
	"github.com/troupedb/troupe/shard/engine"
)

// Shared holds what all routers of a node share. Its fields must not change once a Loop has been created.
type Shared struct {
	Env        *saga.Env
	Sagas      Sagas
	Peers      *peer.Network // nil if the node never has peers
	Admission  *admission.Controller
	Lease      *admission.Lease
	Loading    *admission.Loading
	Membership *control.Membership
	Tracker    Tracker // nil if client-side caching is unavailable
	Stats      *stats.Counters
	Handoffs   Handoffs
	// Sessionless runs the connection-level commands of the calls that other nodes delegate.
	Sessionless saga.Local
}

// Sagas runs calls as message-driven sagas.
type Sagas interface {
	// Submit runs the call, which must own its memory. done is called once, on any goroutine, when the reply is in
	// call.Out or the call has blocked. The event loop of d coordinates the saga, or an actor does if d is nil.
	Submit(d coordinator.Driver, call *saga.Call, done func())
	// Drive runs the call as a saga on the event loop of d, and passes the reply to d.Done together with the ticket.
	Drive(d coordinator.Driver, ticket uint64, call *saga.Call, post func(func()))
	// NewBatcher returns a batcher, which combines calls from one event loop into a single saga.
	NewBatcher() *coordinator.Batcher

	// The remaining methods serve blocked calls, and are described in package coordinator.
	BeginHandoff(id engine.SagaID, call *saga.Call, db int, key []byte, done func()) *coordinator.Handoff
	RunHandoffs()
	ExpectWaiter(id engine.SagaID)
	ForgetWaiter(id engine.SagaID)
	RemoveWaiter(w *engine.Waiter, db int, keys [][]byte)
}

// Tracker sends invalidations to clients that use client-side caching.
type Tracker interface {
	// Active reports whether any client of this node has tracking enabled.
	Active() bool
	// Batch collects the invalidations for the given keys so that they are delivered together, in the order of keys.
	// They are delivered when the returned function is called, or after a short timeout. Batch returns nil if it cannot
	// start a batch.
	Batch(keys []string) (flush func())
}
