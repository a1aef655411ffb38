package router

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
)

// callPath is a way to run a call. docs/internals/calls.md explains how a call gets from one to the next.
type callPath uint8

const (
	// pathUndecided means that the choice depends on the facts that Router.describe collects.
	pathUndecided callPath = iota
	// pathInline runs the call on the event loop at once. It fails unless all of the call's shards are local and idle.
	pathInline
	// pathDelegated sends the whole call to the node that has its keys. It fails if the call cannot be sent.
	pathDelegated
	// pathChained appends the call to the batch that holds the client's earlier calls.
	pathChained
	// pathDBSize answers a cluster-wide DBSIZE together with those of the loop's other clients; see dbsize.go.
	pathDBSize
	// pathLoop makes the event loop park the call or coordinate it, in a batch if batch.Batcher accepts it.
	pathLoop
	// pathActor gives the call back to the client, which passes it to Router.Submit.
	pathActor
	// pathHeld keeps the call until a later wave.
	pathHeld
)

// position tells where a call stands among its client's commands.
type position uint8

const (
	// positionFirst is that of a call from the input that is not ordered behind any command in flight.
	positionFirst position = iota
	// positionPipelined is that of a call from the input that comes after commands in flight.
	positionPipelined
	// positionHeld is that of a call that has been held, and is next to start.
	positionHeld
)

// callFacts is everything on which the path of a call depends.
type callFacts struct {
	position            position
	canChain            bool // see Router.canChain
	awaitsRecoveryPoint bool // see Loop.awaitsRecoveryPoint
	// These record the paths that have failed.
	triedInline, triedDelegation bool

	// The remaining facts are complete only if described is true. They take a pass over the call's keys, which a call
	// that runs inline at once must not pay for.
	described  bool
	needsActor bool // the event loop cannot coordinate the call, or its reply is not for the client
	isDBSize   bool // see Router.isClusterDBSize
	mustWait   bool // the call depends on a command of the wave that it cannot follow, or on a message
	delegable  bool // one other node has all of its keys or the hottest key of its group, and may run it
	remote     bool // it is known to have a key on another node
	blocks     bool // it may block its client
}

// choosePath returns the path that a call takes next. If that path fails, or is pathUndecided, the caller updates f and
// asks again. choosePath reads nothing but f, and changes nothing.
func choosePath(f *callFacts) callPath {
	first, held := f.position == positionFirst, f.position == positionHeld
	switch {
	case first && !f.triedInline:
		return pathInline
	case held && f.awaitsRecoveryPoint:
		return pathHeld
	case !first && f.canChain && !f.awaitsRecoveryPoint:
		return pathChained
	case !f.described:
		return pathUndecided
	case !held && f.needsActor, first && f.blocks && !f.delegable:
		return pathActor
	}
	mayStart := !f.mustWait && !f.awaitsRecoveryPoint
	switch {
	case !held && mayStart && !f.delegable && !f.remote && !f.triedInline:
		return pathInline
	case !held && f.isDBSize:
		return pathDBSize
	case !mayStart:
		return pathHeld
	case f.delegable && !f.triedDelegation:
		return pathDelegated
	case f.delegable:
		return pathHeld // It was admitted to the wave only as a forwarded command.
	case held && f.blocks:
		return pathActor
	case held && !f.triedInline:
		return pathInline
	}
	return pathLoop
}

// callRoute holds what the router has found out about a call. Its other fields are valid once the call is described.
type callRoute struct {
	callFacts
	topo    *topology.Topology
	access  access
	verdict verdict
}

// routeCall returns the path of a call, which is never pathUndecided. If it is pathInline, the call has completed.
func (rt *Router) routeCall(call *saga.Call, r *callRoute) callPath {
	for {
		switch p := choosePath(&r.callFacts); p {
		case pathUndecided:
			rt.describe(call, r)
		case pathInline:
			rt.loop.assertNotFenced()
			if rt.loop.runInline(call) {
				return p
			}
			r.triedInline = true
			r.described = r.described && call.FirstKey == nil
		default:
			return p
		}
	}
}

// describe collects the facts that depend on the call's keys and on the wave.
func (rt *Router) describe(call *saga.Call, r *callRoute) {
	r.described = true
	if r.position != positionHeld {
		r.needsActor = r.needsActor || rt.loop.peers == nil || !rt.env.LoopSafe(call)
		if r.needsActor {
			return // No other fact matters.
		}
		r.isDBSize, r.awaitsRecoveryPoint = rt.isClusterDBSize(call.Cmd), rt.loop.awaitsRecoveryPoint(call.Cmd)
	}
	r.topo = rt.topology()
	r.access = rt.accessOfCall(r.topo, call)
	a := &r.access
	if r.triedDelegation {
		a.path = unordered
	}
	r.verdict = rt.wave.admit(a)
	r.mustWait = r.verdict == mustWait || rt.awaitsMessages(a)
	r.delegable, r.remote, r.blocks = a.path != unordered, a.remote, a.blocks
}
