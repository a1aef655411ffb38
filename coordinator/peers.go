package coordinator

import (
	"cmp"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/participant"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/keyspace"
)

// Peers sends messages to the other nodes of the cluster. Its methods may be called from
// any goroutine, do not block and do not call back. They return false if there is no
// connection to the node now; true does not mean that the message arrives.
type Peers interface {
	// Order sends an order to the participant of a saga at another node.
	SendRequest(to topology.MemberNumber, o *engine.SagaRequest) bool
	// Answer sends an answer of this node's participant to the saga's coordinator.
	SendResponse(to topology.MemberNumber, a *engine.SagaResponse) bool
	// RemoveWaiter removes the waiter of a saga of this node from the queue of a key, and
	// Unwatch ends a watch of a key, at a shard of another node.
	RemoveWaiter(to topology.MemberNumber, shard, db int, key []byte, id engine.SagaID) bool
	Unwatch(to topology.MemberNumber, shard, db int, key []byte) bool
	// Suspected tells whether a node is suspected to be down, Reachable whether there is a
	// connection to it.
	Suspected(to topology.MemberNumber) bool
	Reachable(to topology.MemberNumber) bool
	// Unreached returns for how many milliseconds there has been no way to a node, 0 if there is one.
	UnreachableMillis(to topology.MemberNumber) int64
}

// SetPeers sets how other nodes are reached. Call it before there are any.
func (n *Coordinators) SetPeers(p Peers) { n.peers = p }

// order sends an order to the participant at a member's process, and returns the answer if
// that is known at once. If there is no connection yet the order is sent
// again with the next tick. d is the event loop that calls, if one does.
func (n *Coordinators) sendRequest(d Driver, to topology.MemberNumber, p topology.IncarnationID, o *engine.SagaRequest) *engine.SagaResponse {
	topo := n.env.Topology.Load()
	m := topo.Member(to)
	successor, as := topo.Successor(p)
	switch failedOver := successor != nil && as != successor.IncarnationID; {
	case failedOver && o.Kind == engine.RequestRun:
		return movedResponse(o)
	case failedOver && to == topo.Self && successor.Number != to:
		// This process was taken over while it stood still. Its saga ends here, where the reply waits for a log that is never
		// safe again. The heir may know nothing of the saga.
		return n.participants.handle(o)
	case failedOver:
		m, to, o.To = successor, successor.Number, as
	case o.Kind == engine.RequestRun: // what has not run is lost, whatever its node has kept
		successor = topo.ByIncarnation(p)
	}
	switch {
	case m == nil, successor != m && topo.IncarnationEnded(p):
		return &engine.SagaResponse{Kind: engine.ResponseLost}
	case to == topo.Self:
		return n.participants.handle(o)
	case m.State == topology.Down:
		return unavailableResponse(topo, to, o, engine.ResponseDown)
	case !n.env.Eras.MustWithhold(cmp.Or(as, p), o.Era) && (d != nil && d.SendRequest(to, o) || n.peers.SendRequest(to, o)):
		return nil
	case partitioned(n.peers, to):
		return &engine.SagaResponse{Kind: engine.ResponsePartitioned}
	case n.peers.Suspected(to), n.runtime.Now()-o.Now > connectTimeoutMillis:
		return unavailableResponse(topo, to, o, engine.ResponseUnreachable)
	}
	return &engine.SagaResponse{Kind: engine.ResponseUnsent}
}

// cutOff tells that there has been no way to a node for so long that it would be down if it had failed. So others reach it, nobody
// will take it over, and nothing is to wait for it. It says nothing of what that node has done.
func partitioned(p Peers, to topology.MemberNumber) bool {
	return p.UnreachableMillis(to) >= connectTimeoutMillis
}

// away returns the answer to an order for a member that is away, of this kind unless another node will take its shards
// over. Then the saga runs again, or goes on to ask until that node answers.
func unavailableResponse(topo *topology.Topology, to topology.MemberNumber, o *engine.SagaRequest, kind engine.ResponseKind) *engine.SagaResponse {
	switch {
	case !topo.CanFailOver(to):
		return &engine.SagaResponse{Kind: kind}
	case o.Kind == engine.RequestRun:
		return movedResponse(o)
	}
	return nil
}

// moved tells that the shards of an order are not where it was to go.
func movedResponse(o *engine.SagaRequest) *engine.SagaResponse {
	return &engine.SagaResponse{Kind: engine.ResponseWrongNode, Saga: o.Saga, Attempt: o.Attempt, Round: o.Round}
}

// reachPatience is how long after its call a saga waits for a stream to a node that is not
// suspected, and how long the way to one is lost before it is cutOff, in milliseconds.
const connectTimeoutMillis = 5000

// Order carries out an order of another node, and returns the answer if that is known at
// once.
func (n *Coordinators) HandleRequest(o *engine.SagaRequest) *engine.SagaResponse {
	a := n.participants.handle(o)
	if a != nil {
		stampResponse(a, cmp.Or(o.To, n.env.Incarnation()))
	}
	return a
}

// sign notes in an answer whose it is.
func stampResponse(a *engine.SagaResponse, from topology.IncarnationID) {
	// A participant's own answer already has these values. It is shared with Tick, so it must only be read here.
	if a.From != from {
		a.From = from
	}
}

// Fence ends the sagas of this node's clients, as the node may not serve any more.
func (n *Coordinators) Fence() {
	n.each(func(c *instance) { c.enqueue(fencedMsg{}) })
}

// Answer implements engine.Coordinators: it sends an answer of a shard or a participant of
// this node to the saga's coordinator.
func (n *Coordinators) Respond(a *engine.SagaResponse) { n.sendResponse(a, n.env.Incarnation()) }

// tell sends the answer of a process's participant to its saga's coordinator.
func (n *Coordinators) sendResponse(a *engine.SagaResponse, from topology.IncarnationID) {
	to := saga.IncarnationOf(a.Saga)
	if stampResponse(a, from); to == n.env.Incarnation() {
		n.HandleResponse(a)
		return
	}
	if status := (participantHost{n, 0}).Status(to); status >= participant.Partitioned {
		how := engine.TaskAbort // its client is gone, or will wait anew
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
		n.peers.SendResponse(m.Number, a) // if it is lost, it is sent again
	}
}

// Take takes an answer for a coordinator of this node.
func (n *Coordinators) HandleResponse(a *engine.SagaResponse) {
	if n.deliver(a.Saga, a) || a.Kind == engine.ResponseKeyOffered && n.wakeWaiter(a) {
		return
	}
	n.dismissOrphan(a)
}

// sendAway ends the participant, or the offer, of a saga that has no use for it.
func (n *Coordinators) dismissOrphan(a *engine.SagaResponse) {
	if m, _ := n.env.Topology.Load().Successor(a.From); m != nil {
		n.sendRequest(nil, m.Number, a.From, n.orphanRequest(a))
	}
}

// send gives a message to a saga of this node; false: that is not known, or has ended.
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

// orphan returns the order that ends a participant whose saga has ended.
func (n *Coordinators) orphanRequest(a *engine.SagaResponse) *engine.SagaRequest {
	o := &engine.SagaRequest{
		Kind: engine.RequestAbort, Saga: a.Saga, Attempt: a.Attempt, Era: n.env.Eras.Current(), Now: n.runtime.Now(), EndOptions: engine.EndOptions{NoResponse: true},
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case a.Attempt == 0: // it has only the key that it was offered
		o.Kind, o.Work = engine.RequestDecline, []engine.Work{{Shard: a.Shard, Epoch: 1}}
	case n.leftInDoubt(a.Saga):
		o.Kind = engine.RequestResolve
	case a.Kind == engine.ResponseCommitted:
		o.Kind = engine.RequestCommit
	}
	return o
}

// Await registers the waiter of a blocked call, so that shards of other nodes can reach it,
// until RemoveWaiter.
func (n *Coordinators) RegisterWaiter(w *engine.Waiter) {
	n.mu.Lock()
	n.waiters[w.Saga] = w
	n.mu.Unlock()
}

// wake gives a ready key of another node's shard to its waiter; false: the call is not
// blocked any more.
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

// RemoveWaiter removes the waiter of a call that is not blocked any more from the queues of
// its keys.
func (n *Coordinators) RemoveWaiter(w *engine.Waiter, db int, keys [][]byte) {
	n.mu.Lock()
	delete(n.waiters, w.Saga)
	n.mu.Unlock()
	for _, name := range keys {
		n.onKeyShard(name, func(e *engine.Engine, k *keyspace.Key) { e.RemoveWaiter(k, w) }, db,
			func(to topology.MemberNumber, shard int) { n.peers.RemoveWaiter(to, shard, db, name, w.Saga) })
	}
}

// Unwatch ends watches.
func (n *Coordinators) Unwatch(watches []saga.Watch) {
	for _, w := range watches {
		n.onKeyShard(w.Key, (*engine.Engine).Unwatch, w.DB,
			func(to topology.MemberNumber, shard int) { n.peers.Unwatch(to, shard, w.DB, w.Key) })
	}
}

// at calls here on the shard of a key if this node has it, else there, which sends a message
// to its node. The message may be lost. Then the waiter or watch ends when the shard next
// uses it.
func (n *Coordinators) onKeyShard(name []byte, local func(*engine.Engine, *keyspace.Key), db int, remote func(topology.MemberNumber, int)) {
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
