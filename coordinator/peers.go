package coordinator

import (
	"cmp"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Peers sends messages to the other nodes of the cluster. Its methods are safe for concurrent use, never block and
// never call back. Those that send return false if there is currently no connection to the node. A true result does not
// guarantee delivery.
type Peers interface {
	// SendRequest sends a request to a saga's participant on another node.
	SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool
	// SendResponse sends the response of a local participant to the saga's coordinator.
	SendResponse(to topology.MemberNumber, a *engine.SagaResponse) bool
	// RemoveWaiter removes a local saga's waiter from the queue of a key on another node. Unwatch releases a watch on a
	// key there.
	RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool
	Unwatch(to topology.MemberNumber, shard, db int, key []byte) bool
	// Suspected reports whether a node is suspected to be down, and Reachable whether there is a connection to it.
	Suspected(to topology.MemberNumber) bool
	Reachable(to topology.MemberNumber) bool
	// UnreachableMillis returns how long a node has been unreachable, or 0 if it is reachable.
	UnreachableMillis(to topology.MemberNumber) int64
}

// SetPeers sets the transport to other nodes. Call it before the cluster has any other members.
func (n *Coordinators) SetPeers(p Peers) { n.peers = p }

// sendRequest sends a request to the participant in incarnation p of a member, and returns the response if it is
// available immediately. If there is no connection yet, the request is resent on the next tick. driver is the calling
// event loop, or nil.
func (n *Coordinators) sendRequest(
	d Driver, to topology.MemberNumber, p topology.IncarnationID, o *engine.SagaRequest,
) *engine.SagaResponse {
	topo := n.env.Topology.Load()
	m := topo.Member(to)
	successor, as := topo.Successor(p)
	switch failedOver := successor != nil && as != successor.IncarnationID; {
	case failedOver && o.Kind == engine.RequestRun:
		return movedResponse(o)
	case failedOver && to == topo.Self && successor.Number != to:
		// This process was failed over while it was paused. End the saga locally, where the reply waits for a log that
		// will never commit again. The new primary may know nothing about the saga.
		return n.participants.handle(o)
	case failedOver:
		m, to, o.To = successor, successor.Number, as
	case o.Kind == engine.RequestRun:
		// An unprepared attempt does not survive its incarnation, even if the node has restarted and recovered its
		// data.
		successor = topo.ByIncarnation(p)
	}
	switch {
	case m == nil, successor != m && topo.IncarnationEnded(p):
		return &engine.SagaResponse{Kind: engine.ResponseLost}
	case to == topo.Self:
		return n.participants.handle(o)
	case m.State == topology.Down:
		return unavailableResponse(topo, to, o, engine.ResponseDown)
	case !n.env.Eras.MustWithhold(cmp.Or(as, p), o.Era) &&
		(d != nil && d.SendRequest(to, o) || n.peers.SendRequest(to, o)):
		return nil
	case partitioned(n.peers, to):
		return &engine.SagaResponse{Kind: engine.ResponsePartitioned}
	case n.peers.Suspected(to), n.runtime.Now()-o.Now > connectTimeoutMillis:
		return unavailableResponse(topo, to, o, engine.ResponseUnreachable)
	}
	return &engine.SagaResponse{Kind: engine.ResponseUnsent}
}

// partitioned reports whether a node has been unreachable for so long that it would have been declared down if it had
// failed. Other nodes can therefore reach it, no failover is coming, and waiting for it is pointless. This says nothing
// about what that node has done.
func partitioned(p Peers, to topology.MemberNumber) bool {
	return p.UnreachableMillis(to) >= connectTimeoutMillis
}

// unavailableResponse returns the response to a request for an unavailable member. If the member cannot be failed over,
// the response has the given kind. Otherwise a run request gets a response that restarts the saga, and any other
// request gets nil, so that it is resent until the new primary responds.
func unavailableResponse(
	topo *topology.Topology, to topology.MemberNumber, o *engine.SagaRequest, kind engine.ResponseKind,
) *engine.SagaResponse {
	switch {
	case !topo.CanFailOver(to):
		return &engine.SagaResponse{Kind: kind}
	case o.Kind == engine.RequestRun:
		return movedResponse(o)
	}
	return nil
}

// movedResponse returns the response that says that a request was sent to the wrong node for its shards.
func movedResponse(o *engine.SagaRequest) *engine.SagaResponse {
	return &engine.SagaResponse{Kind: engine.ResponseWrongNode, Saga: o.Saga, Attempt: o.Attempt, Round: o.Round}
}

// connectTimeoutMillis is how long after the start of its call a saga waits for a connection to a node that is not
// suspected. It is also how long a node must be unreachable to count as partitioned.
const connectTimeoutMillis = 5000

// HandleRequest executes a request from another node. It returns the response if that is available immediately, and nil
// otherwise.
func (n *Coordinators) HandleRequest(o *engine.SagaRequest) *engine.SagaResponse {
	a := n.participants.handle(o)
	if a != nil {
		stampResponse(a, cmp.Or(o.To, n.env.Incarnation()))
	}
	return a
}

// stampResponse records the sending incarnation in a response.
func stampResponse(a *engine.SagaResponse, from topology.IncarnationID) {
	// A participant's own response is already stamped. Tick reads it concurrently, so it must not be written here.
	if a.From != from {
		a.From = from
	}
}

// Fence fails the sagas of this node's clients, because the node may no longer serve.
func (n *Coordinators) Fence() {
	n.each(func(c *instance) { c.enqueue(fencedMsg{}) })
}

// Respond implements engine.Coordinators by sending the response of a local shard or participant to the saga's
// coordinator.
func (n *Coordinators) Respond(a *engine.SagaResponse) { n.sendResponse(a, n.env.Incarnation()) }

// sendResponse sends a response to its saga's coordinator on behalf of the incarnation from.
func (n *Coordinators) sendResponse(a *engine.SagaResponse, from topology.IncarnationID) {
	to := saga.IncarnationOf(a.Saga)
	if stampResponse(a, from); to == n.env.Incarnation() {
		n.HandleResponse(a)
		return
	}
	if status := (participantHost{n, 0}).Status(to); status >= participant.Partitioned {
		how := engine.TaskAbort // The client is gone or will block again.
		if status == participant.Partitioned {
			how = engine.TaskWithdraw
		}
		if a.Kind == engine.ResponseKeyOffered {
			n.runtime.RunOnShard(a.Shard, func(e *engine.Engine) {
				e.HandleTask(&engine.Task{Kind: how, Saga: a.Saga, Now: n.runtime.Now()})
			})
		}
		return
	}
	if m := n.env.Topology.Load().ByIncarnation(to); m != nil {
		n.peers.SendResponse(m.Number, a) // A lost response is sent again later.
	}
}

// HandleResponse delivers a response to its coordinator on this node.
func (n *Coordinators) HandleResponse(a *engine.SagaResponse) {
	if n.deliver(a.Saga, a) || a.Kind == engine.ResponseKeyOffered && n.wakeWaiter(a) {
		return
	}
	n.dismissOrphan(a)
}

// dismissOrphan ends a participant, or declines an offered key, that its saga no longer needs.
func (n *Coordinators) dismissOrphan(a *engine.SagaResponse) {
	if m, _ := n.env.Topology.Load().Successor(a.From); m != nil {
		n.sendRequest(nil, m.Number, a.From, n.orphanRequest(a))
	}
}

// deliver passes a message to a local saga. It returns false if the saga is unknown or has ended.
func (n *Coordinators) deliver(id engine.SagaID, message any) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	c := n.live[id]
	if c == nil {
		return false
	}
	if a, ok := message.(*engine.SagaResponse); ok {
		a = a.Clone()
		if message = a; a.Kind == engine.ResponseKeyOffered {
			c.offers = append(c.offers, a)
			return true
		}
	}
	c.enqueue(message)
	return true
}

// orphanRequest returns the request that ends a participant whose saga has already ended.
func (n *Coordinators) orphanRequest(a *engine.SagaResponse) *engine.SagaRequest {
	o := &engine.SagaRequest{
		Kind: engine.RequestAbort, Saga: a.Saga, Attempt: a.Attempt, Era: n.env.Eras.Current(), Now: n.runtime.Now(),
		EndOptions: engine.EndOptions{NoResponse: true},
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case a.Attempt == 0: // The shard holds only the key that it offered.
		o.Kind, o.Work = engine.RequestDecline, []engine.Work{{Shard: a.Shard, Epoch: 1}}
	case n.leftInDoubt(a.Saga):
		o.Kind = engine.RequestResolve
	case a.Kind == engine.ResponseCommitted:
		o.Kind = engine.RequestCommit
	}
	return o
}

// RegisterWaiter makes the waiter of a blocked call reachable from the shards of other nodes, until RemoveWaiter is
// called.
func (n *Coordinators) RegisterWaiter(w *engine.Waiter) {
	n.mu.Lock()
	n.waiters[w.Saga] = w
	n.mu.Unlock()
}

// wakeWaiter hands a ready key on another node to its waiter. It returns false if the call is no longer blocked.
func (n *Coordinators) wakeWaiter(a *engine.SagaResponse) bool {
	n.mu.Lock()
	w := n.waiters[a.Saga]
	n.mu.Unlock()
	if w == nil || w.Handoff == nil || !w.Claim() {
		return false
	}
	w.Handoff(a.DB, a.Key, a.Position)
	return true
}

// RemoveWaiter removes the waiter of a call that is no longer blocked from the queues of its keys.
func (n *Coordinators) RemoveWaiter(w *engine.Waiter, db int, keys [][]byte) {
	n.mu.Lock()
	delete(n.waiters, w.Saga)
	n.mu.Unlock()
	for _, name := range keys {
		n.onKeyShard(name, func(e *engine.Engine, k *keyspace.Key) { e.RemoveWaiter(k, w) }, db,
			func(to topology.MemberNumber, shard int) { n.peers.RemoveWaiter(to, shard, db, name, w.Saga) })
	}
}

// Unwatch releases the given watches on their shards.
func (n *Coordinators) Unwatch(watches []saga.Watch) {
	for _, w := range watches {
		n.onKeyShard(w.Key, (*engine.Engine).Unwatch, w.DB,
			func(to topology.MemberNumber, shard int) { n.peers.Unwatch(to, shard, w.DB, w.Key) })
	}
}

// onKeyShard runs local on the key's shard if this node is its primary. Otherwise it calls remote, which sends a
// message to the primary. If that message is lost, the waiter or watch is cleaned up when the shard next uses it.
func (n *Coordinators) onKeyShard(
	name []byte, local func(*engine.Engine, *keyspace.Key), db int, remote func(topology.MemberNumber, int),
) {
	d := n.env.Topology.Load()
	index := n.env.ShardOf(name)
	if primary := d.Assignments[index].Primary; primary != d.Self {
		remote(primary, index)
		return
	}
	n.runtime.RunOnShard(index, func(e *engine.Engine) {
		var k keyspace.Key
		e.KS.Key(&k, db, name)
		local(e, &k)
	})
}
