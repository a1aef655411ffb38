package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/slot"
)

// ExpectWaiter announces that another node may queue a waiter with the given ID for this node. An offer can overtake
// the response that says so, and is therefore kept until RegisterWaiter or ForgetWaiter is called.
func (cs *Coordinators) ExpectWaiter(id engine.SagaID) {
	cs.mu.Lock()
	cs.expected[id] = nil
	cs.mu.Unlock()
}

// ForgetWaiter undoes ExpectWaiter. Any offers are declined, unless the waiter has been registered.
func (cs *Coordinators) ForgetWaiter(id engine.SagaID) {
	cs.mu.Lock()
	offers := cs.expected[id]
	delete(cs.expected, id)
	cs.mu.Unlock()
	for _, resp := range offers {
		cs.HandleResponse(resp)
	}
}

// RegisterWaiter makes the waiter of a blocked call reachable from the shards of other nodes, until RemoveWaiter is
// called. It wakes the waiter if a key has already been offered to it.
func (cs *Coordinators) RegisterWaiter(w *engine.Waiter) {
	cs.mu.Lock()
	cs.waiters[w.Saga] = w
	cs.mu.Unlock()
	cs.ForgetWaiter(w.Saga)
}

// wakeWaiter hands a ready key on another node to its waiter. It returns false if the offer must be declined.
func (cs *Coordinators) wakeWaiter(resp *engine.SagaResponse) bool {
	cs.mu.Lock()
	w := cs.waiters[resp.Saga]
	offers, expected := cs.expected[resp.Saga]
	// A repeated offer is declined, because the key must not stay locked. The first one will still wake the waiter.
	keep := expected && !slices.ContainsFunc(offers, func(o *engine.SagaResponse) bool { return o.Shard == resp.Shard })
	if keep {
		cs.expected[resp.Saga] = append(offers, resp.Clone())
	}
	cs.mu.Unlock()
	if expected || w == nil || w.Handoff == nil || !w.Claim() {
		return keep
	}
	w.Handoff(resp.DB, resp.Key)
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
		cs.onKeyShard(w.Key, shard.Unwatch{DB: w.DB, Key: w.Key, Version: uint64(w.Version)},
			func(to topology.MemberNumber, shard int) { cs.peers.Unwatch(to, shard, w.DB, w.Key, uint64(w.Version)) })
	}
}

// onKeyShard applies local to the key's shard if this node is its primary. Otherwise it calls remote, which sends a
// message to the primary. If that message is lost, the waiter or watch is cleaned up when the shard next uses it.
func (cs *Coordinators) onKeyShard(name []byte, local shard.Message, remote func(topology.MemberNumber, int)) {
	topo := cs.env.Topology.Load()
	index := slot.ShardIn(topo.Slots, name)
	if primary := topo.Assignments[index].Primary; primary != topo.Self {
		remote(primary, index)
		return
	}
	cs.env.Shards.Get(index).Apply(local)
}
