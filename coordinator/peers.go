package coordinator

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// Peers sends messages to the other nodes of the cluster. Its methods are safe for concurrent use, never block and
// never call back. The methods that send a message return false if there is currently no connection to the node. A true
// result does not guarantee delivery.
type Peers interface {
	// SendRequest sends a request to the dispatcher of another node.
	SendRequest(to topology.MemberNumber, req *engine.SagaRequest) bool
	// SendResponse sends the response of this node to the saga's coordinator.
	SendResponse(to topology.MemberNumber, resp *engine.SagaResponse) bool
	// SendMessage sends a message of the commit protocol through the output gate. It does not retain the message.
	SendMessage(to topology.MemberNumber, m *txn.Message) bool
	// RemoveWaiter removes a local saga's waiter from a key's wait queue on another node. Unwatch releases a watch on
	// another node's key.
	RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool
	Unwatch(to topology.MemberNumber, shard, db int, key []byte, version uint64) bool
	// Suspected reports whether a node is suspected to be down, and Reachable whether there is a connection to it.
	Suspected(to topology.MemberNumber) bool
	Reachable(to topology.MemberNumber) bool
	// UnreachableMillis returns how long a node has been unreachable, or 0 if it is reachable.
	UnreachableMillis(to topology.MemberNumber) int64
}

// SetPeers sets the transport to other nodes. Call it before the cluster has any other members.
func (cs *Coordinators) SetPeers(p Peers) { cs.peers = p }

// sendRequest sends a request to member to, in incarnation p. It returns the response if one is available immediately,
// or the reason why the request was not sent. driver is the calling event loop, or nil.
func (cs *Coordinators) sendRequest(
	driver Driver, to topology.MemberNumber, p topology.IncarnationID, req *engine.SagaRequest,
) *engine.SagaResponse {
	topo := cs.env.Topology.Load()
	switch m := topo.Member(to); {
	case to == topo.Self && m != nil:
		if req.Time > req.Now { // The shards compare the call's time with the clock, and the saga may have waited long.
			req.Now = cs.runtime.Now()
		}
		return cs.dispatcher.Handle(req)
	case m == nil, m.IncarnationID != p:
		return &engine.SagaResponse{Kind: engine.ResponseLost}
	case m.State == topology.Down:
		return unavailableResponse(topo, to, req, engine.ResponseDown)
	case driver != nil && driver.SendRequest(to, req):
		return nil
	case driver != nil && req.Kind == engine.RequestProbe && cs.peers.Reachable(to):
		return nil // The loop's connection is full. On another one, the probe would overtake the round it asks about.
	case cs.peers.SendRequest(to, req):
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

// unavailableResponse returns the response to a request for an unavailable member. If the member is about to be failed
// over, the response makes the saga start again. Otherwise it has the given kind.
func unavailableResponse(
	topo *topology.Topology, to topology.MemberNumber, req *engine.SagaRequest, kind engine.ResponseKind,
) *engine.SagaResponse {
	if req.Kind != engine.RequestAbort && topo.CanFailOver(to) {
		kind = engine.ResponseUnsent
	}
	return &engine.SagaResponse{Kind: kind}
}

// connectTimeoutMillis is how long a saga waits for a connection to a node that is not suspected to be down, measured
// from the start of the call. It is also how long a node must be unreachable to count as partitioned.
const connectTimeoutMillis = 5000

// HandleRequest executes a request from another node. It returns the response if that is available immediately, and nil
// otherwise. The response is valid until the caller calls FinishRequest, which it must do in either case.
func (cs *Coordinators) HandleRequest(req *engine.SagaRequest) *engine.SagaResponse {
	resp := cs.dispatcher.HandleRemote(req)
	if resp != nil {
		resp.From = cs.env.Incarnation()
	}
	return resp
}

// FinishRequest ends the caller's use of the response that HandleRequest has returned for req.
func (cs *Coordinators) FinishRequest(req *engine.SagaRequest) { cs.dispatcher.Finish(req) }

// Fence fails the sagas of this node's clients. It is called when the node is no longer allowed to serve them.
func (cs *Coordinators) Fence() {
	cs.each(func(inst *instance) { inst.enqueue(fencedMsg{}) })
}

// Respond implements engine.Coordinators by sending the response of a local shard or of the dispatcher to the saga's
// coordinator.
func (cs *Coordinators) Respond(resp *engine.SagaResponse) {
	to, topo := saga.IncarnationOf(resp.Saga), cs.env.Topology.Load()
	m := topo.ByIncarnation(to)
	switch resp.From = cs.env.Incarnation(); {
	case to == resp.From:
		cs.HandleResponse(resp)
	case m != nil && m.State != topology.Down && !partitioned(cs.peers, m.Number):
		cs.peers.SendResponse(m.Number, resp) // A lost response is asked for or sent again later.
	case resp.Kind == engine.ResponseKeyOffered && (m != nil || topo.IncarnationEnded(to)):
		// The client is gone or will block again.
		cs.runtime.Send(resp.Shard, shard.DeclineOffer{
			Saga: resp.Saga, MayReturn: m != nil && m.State != topology.Down, Now: cs.runtime.Now(),
		})
	}
}

// HandleResponse delivers a response to its coordinator on this node.
func (cs *Coordinators) HandleResponse(resp *engine.SagaResponse) {
	switch {
	case resp.Kind == engine.ResponseIdle && cs.deliver(resp.Saga, resp):
		// The node answers on behalf of the saga, which may be busy running a script.
		cs.answer(resp, engine.RequestKeepLocks)
	case cs.deliver(resp.Saga, resp), resp.Kind == engine.ResponseKeyOffered && cs.wakeWaiter(resp):
	case resp.Kind == engine.ResponseIdle, resp.Kind == engine.ResponseKeyOffered, resp.Kind == engine.ResponseWound:
		cs.dismissOrphan(resp)
	}
}

// dismissOrphan handles a response that its saga no longer needs. It releases the saga's unprepared branches on the
// responding node, or declines the offered key.
func (cs *Coordinators) dismissOrphan(resp *engine.SagaResponse) {
	if resp.Attempt == 0 { // The shard holds only the key that it offered.
		cs.answer(resp, engine.RequestDecline)
	} else {
		cs.answer(resp, engine.RequestCoordinatorGone)
	}
}

// answer sends a one-way request to the node that sent resp.
func (cs *Coordinators) answer(resp *engine.SagaResponse, kind engine.RequestKind) {
	req := &engine.SagaRequest{Kind: kind, Saga: resp.Saga, Attempt: resp.Attempt, Now: cs.runtime.Now()}
	if kind == engine.RequestDecline {
		req.Work = []engine.Work{{Shard: resp.Shard, Epoch: 1}}
	}
	if m := cs.env.Topology.Load().ByIncarnation(resp.From); m != nil {
		cs.sendRequest(nil, m.Number, resp.From, req)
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
