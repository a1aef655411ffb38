package coordinator

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
	"github.com/troupedb/troupe/shard/engine"
	"github.com/troupedb/troupe/shard/txn"
)

// This file routes the messages of the commit protocol, which are addressed to shards, by the node's topology. A
// message for a shard that this node does not know yet is dropped, and its sender repeats it.

// ShardCount implements txn.Catalog.
func (cs *Coordinators) ShardCount() int { return cs.env.Shards.Len() }

// LostBefore implements txn.Catalog.
func (cs *Coordinators) LostBefore(shard int) uint64 {
	return cs.env.Topology.Load().AssignmentOf(shard).LostBefore
}

// CoordinatorFailed implements txn.Catalog. It is always false on a node that is down or has left, because that
// node's own sagas would count as failed, and they commit without confirming their local branches.
func (cs *Coordinators) CoordinatorFailed(id uint64) bool {
	incarnation, topo := saga.IncarnationOf(engine.SagaID(id)), cs.env.Topology.Load()
	if self := topo.LocalMember(); self == nil || self.State == topology.Down {
		return false
	}
	m := topo.ByIncarnation(incarnation)
	return m != nil && m.State == topology.Down || topo.IncarnationEnded(incarnation)
}

// CanFailOver implements txn.Catalog.
func (cs *Coordinators) CanFailOver(shard int) bool {
	topo := cs.env.Topology.Load()
	return topo.CanFailOver(topo.AssignmentOf(shard).Primary)
}

// SendMessage implements engine.Coordinators.
func (cs *Coordinators) SendMessage(m *txn.Message) { cs.sendMessage(nil, m) }

// sendMessage sends a message to the primaries of the shards that it addresses. driver is the calling event loop, or
// nil.
func (cs *Coordinators) sendMessage(driver Driver, m *txn.Message) {
	topo := cs.env.Topology.Load()
	splitByPrimary(topo, m, func(to topology.MemberNumber, part *txn.Message) {
		switch {
		case to == 0:
			return
		case to == topo.Self:
			cs.postMessage(part)
			return
		case driver == nil || !driver.SendMessage(to, part):
			cs.peers.SendMessage(to, part)
		}
		if part.Relay && !part.Forwarded {
			if via := cs.pickRelay(topo, to); via != 0 {
				cs.peers.SendMessage(via, part)
			}
		}
	})
}

// splitByPrimary calls f for each member that is the primary of a shard that m addresses, with a message that addresses
// only that member's shards.
func splitByPrimary(topo *topology.Topology, m *txn.Message, f func(topology.MemberNumber, *txn.Message)) {
	if m.Kind.ToHome() {
		f(topo.AssignmentOf(m.Home.Shard).Primary, m)
		return
	}
	for len(m.Shards) > 0 {
		to := topo.AssignmentOf(m.Shards[0].Shard).Primary
		elsewhere := func(s txn.ShardEpoch) bool { return topo.AssignmentOf(s.Shard).Primary != to }
		if !slices.ContainsFunc(m.Shards, elsewhere) {
			f(to, m)
			return
		}
		part, rest := m.Clone(), m.Clone()
		part.Shards = slices.DeleteFunc(part.Shards, elsewhere)
		rest.Shards = slices.DeleteFunc(rest.Shards, func(s txn.ShardEpoch) bool { return !elsewhere(s) })
		f(to, part)
		m = rest
	}
}

// postMessage posts a message to the local shards that it addresses. It needs no output gate, because whatever the
// receiver logs follows the sender's records in the same log.
func (cs *Coordinators) postMessage(m *txn.Message) {
	shards := m.Shards
	if m.Kind.ToHome() {
		shards = []txn.ShardEpoch{m.Home}
	}
	for _, to := range shards {
		t := engine.Task{
			Kind: engine.TaskMessage, Message: m, Now: cs.runtime.Now(),
			Work: engine.Work{Shard: to.Shard, Epoch: to.Epoch},
		}
		cs.env.Shards.Get(to.Shard).SendTask(t.CloneForSend())
	}
}

// pickRelay returns a third node through which a message can be relayed to the given member, or 0 if there is none. It
// takes the candidates in turn, because some of them may not reach that member either.
func (cs *Coordinators) pickRelay(topo *topology.Topology, to topology.MemberNumber) topology.MemberNumber {
	first := int(cs.relays.Add(1) % topology.MaxMembers)
	for i := range topo.Members {
		m := &topo.Members[(first+i)%len(topo.Members)]
		if m.Number != to && m.Number != topo.Self && m.State != topology.Down && cs.peers.Reachable(m.Number) {
			return m.Number
		}
	}
	return 0
}

// HandleMessage processes a message from another node without retaining it. It forwards the message if it is for
// another node and has not been forwarded yet. If local shards acknowledge a Commit immediately, HandleMessage turns m
// into their Ack and returns true, and the caller must send it back through the output gate. now is in Unix
// milliseconds.
func (cs *Coordinators) HandleMessage(m *txn.Message, now int64) (sendBack bool) {
	topo := cs.env.Topology.Load()
	var buf [128]txn.ShardEpoch
	acked := buf[:0]
	splitByPrimary(topo, m, func(to topology.MemberNumber, part *txn.Message) {
		switch {
		case to == topo.Self && to != 0:
			acked = cs.dispatcher.Deliver(part, now, acked)
		case to != 0 && !part.Forwarded:
			forwarded := *part
			forwarded.Forwarded = true
			cs.peers.SendMessage(to, &forwarded)
		}
	})
	if len(acked) == 0 {
		return false
	}
	m.Kind, m.Shards, m.Saga, m.Forwarded = txn.Ack, append(m.Shards[:0], acked...), 0, false
	return true
}
