package coordinator

import (
	"cmp"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
)

// Peers sends messages to the other nodes of the cluster. Its methods are safe for concurrent use, never block and
// never call back. The methods that send a message return false if there is currently no connection to the node. A true
// result does not guarantee delivery.
type Peers interface {
	// SendRequest sends a request to a saga's participant on another node.
	SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool
	// SendResponse sends the response of a local participant to the saga's coordinator.
	SendResponse(to topology.MemberNumber, resp *engine.SagaResponse) bool
	// RemoveWaiter removes a local saga's waiter from a key's wait queue on another node. Unwatch releases a watch on
	// another node's key.
	RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool
	Unwatch(to topology.MemberNumber, shard, db int, key []byte) bool
	// Suspected reports whether a node is suspected to be down, and Reachable whether there is a connection to it.
	Suspected(to topology.MemberNumber) bool
	Reachable(to topology.MemberNumber) bool
	// UnreachableMillis returns how long a node has been unreachable, or 0 if it is reachable.
	UnreachableMillis(to topology.MemberNumber) int64
}

// SetPeers sets the transport to other nodes. Call it before the cluster has any other members.
func (cs *Coordinators) SetPeers(p Peers) { cs.peers = p }

// sendRequest sends a request to a saga's participant on member to, in incarnation p. It returns the response if one is
// available immediately. If there is no connection yet, the request is resent on the next tick. driver is the calling
// event loop, or nil.
func (cs *Coordinators) sendRequest(
	driver Driver, to topology.MemberNumber, p topology.IncarnationID, req *engine.SagaRequest,
) *engine.SagaResponse {
	topo := cs.env.Topology.Load()
	m := topo.Member(to)
	successor, successorID := topo.Successor(p)
	switch failedOver := successor != nil && successorID != successor.IncarnationID; {
	case failedOver && req.Kind == engine.RequestRun:
		return movedResponse(req)
	case failedOver && to == topo.Self && successor.Number != to:
		// This process was failed over while it was paused, and the new primary may know nothing about the saga. End
		// the saga locally. The client never sees the reply, because the reply waits for this node's log, which will
		// never commit again.
		return cs.participants.handle(req)
	case failedOver:
		m, to, req.To = successor, successor.Number, successorID
	case req.Kind == engine.RequestRun:
		// An unprepared attempt does not survive its incarnation, even if the node has restarted and recovered its
		// data.
		successor = topo.ByIncarnation(p)
	}
	switch {
	case m == nil, successor != m && topo.IncarnationEnded(p):
		return &engine.SagaResponse{Kind: engine.ResponseLost}
	case to == topo.Self:
		return cs.participants.handle(req)
	case m.State == topology.Down:
		return unavailableResponse(topo, to, req, engine.ResponseDown)
	case !cs.env.Eras.MustWithhold(cmp.Or(successorID, p), req.Era) &&
		(driver != nil && driver.SendRequest(to, req) || cs.peers.SendRequest(to, req)):
		return nil
	case partitioned(cs.peers, to):
		return &engine.SagaResponse{Kind: engine.ResponsePartitioned}
	case cs.peers.Suspected(to), cs.runtime.Now()-req.Now > connectTimeoutMillis:
		return unavailableResponse(topo, to, req, engine.ResponseUnreachable)
	}
	return &engine.SagaResponse{Kind: engine.ResponseUnsent}
}

// partitioned reports whether a node has been unreachable for longer than it takes to declare a failed node down. If it
// has not been declared down by then, other nodes must be able to reach it, so no failover is coming and waiting is
// pointless. The node may still have executed the requests that were sent to it.
func partitioned(p Peers, to topology.MemberNumber) bool {
	return p.UnreachableMillis(to) >= connectTimeoutMillis
}

// unavailableResponse returns the response to a request for an unavailable member. If the member cannot be failed over,
// the response has the given kind. Otherwise a run request gets a response that restarts the saga, and any other
// request gets nil, so that it is resent until the new primary responds.
func unavailableResponse(
	topo *topology.Topology, to topology.MemberNumber, req *engine.SagaRequest, kind engine.ResponseKind,
) *engine.SagaResponse {
	switch {
	case !topo.CanFailOver(to):
		return &engine.SagaResponse{Kind: kind}
	case req.Kind == engine.RequestRun:
		return movedResponse(req)
	}
	return nil
}

// movedResponse returns the response for a request whose shards have moved to another node.
func movedResponse(req *engine.SagaRequest) *engine.SagaResponse {
	return &engine.SagaResponse{Kind: engine.ResponseWrongNode, Saga: req.Saga, Attempt: req.Attempt, Round: req.Round}
}

// connectTimeoutMillis is how long a saga waits for a connection to a node that is not suspected to be down, measured
// from the start of the call. It is also how long a node must be unreachable to count as partitioned.
const connectTimeoutMillis = 5000

// HandleRequest executes a request from another node. It returns the response if that is available immediately, and nil
// otherwise.
func (cs *Coordinators) HandleRequest(req *engine.SagaRequest) *engine.SagaResponse {
	resp := cs.participants.handle(req)
	if resp != nil {
		stampResponse(resp, cmp.Or(req.To, cs.env.Incarnation()))
	}
	return resp
}

// stampResponse records the sending incarnation in a response.
func stampResponse(resp *engine.SagaResponse, from topology.IncarnationID) {
	// A participant's own response is already stamped. Tick reads it concurrently, so it must not be written here.
	if resp.From != from {
		resp.From = from
	}
}

// Fence fails the sagas of this node's clients. It is called when the node is no longer allowed to serve them.
func (cs *Coordinators) Fence() {
	cs.each(func(inst *instance) { inst.enqueue(fencedMsg{}) })
}

// Respond implements engine.Coordinators by sending the response of a local shard or participant to the saga's
// coordinator.
func (cs *Coordinators) Respond(resp *engine.SagaResponse) {
	cs.sendResponse(resp, cs.env.Incarnation())
}

// sendResponse sends a response to the saga's coordinator. from is the incarnation on whose behalf it is sent.
func (cs *Coordinators) sendResponse(resp *engine.SagaResponse, from topology.IncarnationID) {
	to := saga.IncarnationOf(resp.Saga)
	if stampResponse(resp, from); to == cs.env.Incarnation() {
		cs.HandleResponse(resp)
		return
	}
	if status := (participantHost{cs, 0}).Status(to); status >= participant.Partitioned {
		if resp.Kind == engine.ResponseKeyOffered { // The client is gone or will block again.
			cs.runtime.Send(resp.Shard, shard.DeclineOffer{
				Saga: resp.Saga, MayReturn: status == participant.Partitioned, Now: cs.runtime.Now(),
			})
		}
		return
	}
	if m := cs.env.Topology.Load().ByIncarnation(to); m != nil {
		cs.peers.SendResponse(m.Number, resp) // A lost response is sent again later.
	}
}

// HandleResponse delivers a response to its coordinator on this node.
func (cs *Coordinators) HandleResponse(resp *engine.SagaResponse) {
	if cs.deliver(resp.Saga, resp) || resp.Kind == engine.ResponseKeyOffered && cs.wakeWaiter(resp) {
		return
	}
	cs.dismissOrphan(resp)
}

// dismissOrphan handles a response that its saga no longer needs. It ends the participant that sent the response, or
// declines the offered key.
func (cs *Coordinators) dismissOrphan(resp *engine.SagaResponse) {
	if m, _ := cs.env.Topology.Load().Successor(resp.From); m != nil {
		cs.sendRequest(nil, m.Number, resp.From, cs.orphanRequest(resp))
	}
}

// deliver passes a message to a local saga. It returns false if the saga is unknown or has ended.
func (cs *Coordinators) deliver(id engine.SagaID, message any) bool {
	cs.mu.Lock()
	defer cs.mu.Unlock()
	inst := cs.live[id]
	if inst == nil {
		return false
	}
	if resp, ok := message.(*engine.SagaResponse); ok {
		resp = resp.Clone()
		if message = resp; resp.Kind == engine.ResponseKeyOffered {
			inst.offers = append(inst.offers, resp)
			return true
		}
	}
	inst.enqueue(message)
	return true
}

// orphanRequest returns the request that ends a participant of a saga that has already ended.
func (cs *Coordinators) orphanRequest(resp *engine.SagaResponse) *engine.SagaRequest {
	req := &engine.SagaRequest{
		Kind: engine.RequestAbort, Saga: resp.Saga, Attempt: resp.Attempt, Era: cs.env.Eras.Current(),
		Now:        cs.runtime.Now(),
		EndOptions: engine.EndOptions{NoResponse: true},
	}
	cs.mu.Lock()
	defer cs.mu.Unlock()
	switch {
	case resp.Attempt == 0: // The shard holds only the key that it offered.
		req.Kind, req.Work = engine.RequestDecline, []engine.Work{{Shard: resp.Shard, Epoch: 1}}
	case cs.leftInDoubt(resp.Saga):
		req.Kind = engine.RequestResolve
	case resp.Kind == engine.ResponseCommitted:
		req.Kind = engine.RequestCommit
	}
	return req
}

// RegisterWaiter makes the waiter of a blocked call reachable from the shards of other nodes, until RemoveWaiter is
// called.
func (cs *Coordinators) RegisterWaiter(w *engine.Waiter) {
	cs.mu.Lock()
	cs.waiters[w.Saga] = w
	cs.mu.Unlock()
}

// wakeWaiter hands a ready key on another node to its waiter. It returns false if the call is no longer blocked.
func (cs *Coordinators) wakeWaiter(resp *engine.SagaResponse) bool {
	cs.mu.Lock()
	w := cs.waiters[resp.Saga]
	cs.mu.Unlock()
	if w == nil || w.Handoff == nil || !w.Claim() {
		return false
	}
	w.Handoff(resp.DB, resp.Key, resp.Position)
	return true
}

// RemoveWaiter removes a waiter from the wait queues of its keys, once its call is no longer blocked.
func (cs *Coordinators) RemoveWaiter(w *engine.Waiter, db int, keys [][]byte) {
	cs.mu.Lock()
	delete(cs.waiters, w.Saga)
	cs.mu.Unlock()
	for _, name := range keys {
		cs.onKeyShard(name, shard.RemoveWaiter{DB: db, Key: name, Waiter: w},
			func(to topology.MemberNumber, shard int) { cs.peers.RemoveWaiter(to, shard, db, name, w.Saga) })
	}
}

// Unwatch releases the given watches on their shards.
func (cs *Coordinators) Unwatch(watches []saga.Watch) {
	for _, w := range watches {
		cs.onKeyShard(w.Key, shard.Unwatch{DB: w.DB, Key: w.Key},
			func(to topology.MemberNumber, shard int) { cs.peers.Unwatch(to, shard, w.DB, w.Key) })
	}
}

// onKeyShard sends local to the key's shard if this node is its primary. Otherwise it calls remote, which sends a
// message to the primary. If that message is lost, the waiter or watch is cleaned up when the shard next uses it.
func (cs *Coordinators) onKeyShard(name []byte, local shard.Message, remote func(topology.MemberNumber, int)) {
	topo := cs.env.Topology.Load()
	index := cs.env.ShardOf(name)
	if primary := topo.Assignments[index].Primary; primary != topo.Self {
		remote(primary, index)
		return
	}
	cs.runtime.Send(index, local)
}
