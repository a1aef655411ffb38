package session

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/slot"
)

// A shard's queues of blocked clients are lost when the shard moves or its node fails. Each client's gateway detects
// this from the topology and reruns the blocked command. Each command is then served or blocks again on the shard's new
// primary, or fails because the node is down. If a replica is about to be promoted, the commands wait for the failover.
// A command that blocks again regains its position (saga.Blocked.Positions), so the clients of all nodes stay in order.

// blockingKey identifies a key on which clients are blocked.
type blockingKey struct {
	db   int
	name string
}

// waitQueuesOf returns one waitQueue for each shard that holds some of the keys.
func waitQueuesOf(topo *topology.Topology, keys [][]byte) (queues []waitQueue) {
	patterns := topo.KeyPatterns().Generation()
	for _, key := range keys {
		shard := slot.ShardIn(topo.Slots, key)
		if !slices.ContainsFunc(queues, func(q waitQueue) bool { return q.shard == shard }) {
			queues = append(queues, waitQueue{shard, topo.Assignments[shard].Epoch, key, patterns})
		}
	}
	return queues
}

// movedQueue returns the first queue whose shard has moved, or whose node is down with no replica to promote. It
// returns nil if there is none. All queues count as moved once the key patterns have changed.
func (b *blockedCommand) movedQueue(topo *topology.Topology) *waitQueue {
	for i := range b.queues {
		q := &b.queues[i]
		assignment := topo.AssignmentOf(q.shard)
		if m := topo.Member(assignment.Primary); assignment.Epoch != q.epoch || m == nil ||
			m.State == topology.Down && !topo.CanFailOver(m.Number) || topo.KeyPatterns().Generation() != q.patterns {
			return q
		}
	}
	return nil
}

// rerunBlocked reruns blocked commands, skipping those that have been claimed in the meantime. Each starts only after
// the previous one has finished or blocked again, which serves them in order if the key already has elements.
func rerunBlocked(waits []*blockedCommand) {
	for len(waits) > 0 && !waits[0].claimToRerun() {
		waits = waits[1:]
	}
	if len(waits) == 0 {
		return
	}
	b := waits[0]
	b.s.poster.PostAlways(func() {
		b.next = func() { rerunBlocked(waits[1:]) }
		if b.s.blocked != b { // the connection has closed
			b.next()
			return
		}
		b.removeWaiter()
		b.call.Now = b.s.Server.Clock.UnixMilli()
		b.s.Server.Sagas.Submit(nil, b.call, b.rerunDone)
	})
}

// TopologyChanged requeues the blocked clients that are affected by a topology change. Call it once topo has been
// published in place of prev. It is cheap unless clients are blocked and a shard has moved or a node has gone down.
func (srv *Server) TopologyChanged(prev, topo *topology.Topology) {
	srv.DownPeersFencedIn() // This starts the wait for a node that has just been failed over.
	if srv.PeerNet != nil && srv.PeerNet.RetainedCalls() > 0 && placementChanged(prev, topo) {
		srv.PeerNet.InterruptWaits() // The clients' own nodes find out whether their queues have moved.
	}
	if srv.Stats.Blocked.Load() > 0 && placementChanged(prev, topo) {
		requeueBlocked(srv.Clients.blocked(), func(b *blockedCommand) *waitQueue { return b.movedQueue(topo) })
	}
}

// requeueBlocked reruns the blocked commands that have lost their place in a queue, preserving their order within each
// queue. lostQueueOf returns that queue, or nil if a command is not affected.
func requeueBlocked(clients []*blockedCommand, lostQueueOf func(*blockedCommand) *waitQueue) {
	queues := map[blockingKey][]*blockedCommand{}
	for _, b := range clients {
		if lostQueue := lostQueueOf(b); lostQueue != nil {
			q := blockingKey{b.block.DB, string(lostQueue.key)}
			queues[q] = append(queues[q], b)
		}
	}
	for _, waits := range queues {
		rerunBlocked(waits)
	}
}

// placementChanged reports whether, between the two topologies, a shard has been reassigned, a member has gone down,
// the in-sync set of a member that is down has changed, or the key patterns have changed.
func placementChanged(before, after *topology.Topology) bool {
	if len(before.Assignments) != len(after.Assignments) ||
		before.KeyPatterns().Generation() != after.KeyPatterns().Generation() {
		return true
	}
	for i := range after.Assignments {
		if before.Assignments[i].Epoch != after.Assignments[i].Epoch {
			return true
		}
	}
	return slices.ContainsFunc(after.Members, func(m topology.Member) bool {
		prev := before.Member(m.Number)
		return m.State == topology.Down &&
			(prev == nil || prev.State != topology.Down || !slices.Equal(prev.InSync, m.InSync))
	})
}

// blocked returns the blocked commands in the order in which they blocked.
func (c *Clients) blocked() (waits []*blockedCommand) {
	c.each(func(s *Session) {
		s.shared.mu.Lock()
		defer s.shared.mu.Unlock()
		if s.shared.blocked != nil {
			waits = append(waits, s.shared.blocked)
		}
	})
	slices.SortFunc(waits, func(a, b *blockedCommand) int {
		return cmp.Or(cmp.Compare(a.waitStart, b.waitStart), cmp.Compare(a.block.Waiter.Saga, b.block.Waiter.Saga))
	})
	return waits
}

// BlockingKeys returns the number of distinct keys on which this node's clients are blocked. mustExist counts those
// whose deletion would unblock a client.
func (c *Clients) BlockingKeys() (total, mustExist int) {
	keys := map[blockingKey]bool{}
	for _, b := range c.blocked() {
		if b.claimed.Load() {
			continue
		}
		for _, name := range b.block.Keys {
			key := blockingKey{b.block.DB, string(name)}
			if !keys[key] && b.block.Waiter.FailsIfDeleted {
				mustExist++
			}
			keys[key] = keys[key] || b.block.Waiter.FailsIfDeleted
		}
	}
	return len(keys), mustExist
}
