package session

import (
	"cmp"
	"slices"
	"time"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/saga"
)

// A shard that moves, or whose node is lost, forgets the clients that are blocked on its keys. Their gateways learn
// of it from the directory and run the blocked commands again: they are served, or wait, at the shard's new node, or
// fail as a node is down. If a copy is to take over from that node, they wait for it.

// standsOf returns the queues of keys by shard.
func waitQueuesOf(env *saga.Env, d *topology.Topology, keys [][]byte) (queues []waitQueue) {
	for _, key := range keys {
		shard := env.ShardOf(key)
		if !slices.ContainsFunc(queues, func(at waitQueue) bool { return at.shard == shard }) {
			queues = append(queues, waitQueue{shard, d.Assignments[shard].Epoch, key})
		}
	}
	return queues
}

// moved returns the first queue whose shard has moved or whose node is down, nil if there is none.
func (b *blockedCommand) movedQueue(d *topology.Topology) *waitQueue {
	for i := range b.queues {
		at := &b.queues[i]
		p := &d.Assignments[at.shard]
		if m := d.Member(p.Primary); p.Epoch != at.epoch || m == nil || m.State == topology.Down && !d.CanFailOver(m.Number) {
			return at
		}
	}
	return nil
}

// rerun runs blocked commands again, apart from those that were claimed meanwhile. Each starts when the one before it
// has blocked again or ended, so that they keep their order in the queues of their keys.
func rerunBlocked(waits []*blockedCommand) {
	for len(waits) > 0 && !waits[0].block.Waiter.Claim() {
		waits = waits[1:]
	}
	if len(waits) == 0 {
		return
	}
	b := waits[0]
	b.s.poster.postAlways(func() {
		b.next = func() { rerunBlocked(waits[1:]) }
		if b.s.blocked != b { // its connection has ended
			b.next()
			return
		}
		b.removeWaiter()
		b.call.Now = time.Now().UnixMilli()
		b.s.Server.Sagas.Submit(nil, b.call, b.rerunDone)
	})
}

// Relocated makes the blocked clients follow a directory, which differs from the one
// before. It is to be called once d is the newest, and costs nothing to speak of
// unless shards have moved or nodes gone down, and clients are blocked.
func (srv *Server) TopologyChanged(before, d *topology.Topology) {
	srv.admission.minInSync.Store(int32(d.FaultTolerance()))
	if srv.Stats.Blocked.Load() > 0 && placementChanged(before, d) {
		requeueBlocked(srv.blockedCommands(), func(b *blockedCommand) *waitQueue { return b.movedQueue(d) })
	}
}

// waitAnew runs the commands again of the blocked clients for which lost returns a queue, in
// the order in which they stood there.
func requeueBlocked(clients []*blockedCommand, lost func(*blockedCommand) *waitQueue) {
	type queue struct {
		db  int
		key string
	}
	queues := map[queue][]*blockedCommand{}
	for _, b := range clients {
		if at := lost(b); at != nil {
			q := queue{b.block.DB, string(at.key)}
			queues[q] = append(queues[q], b)
		}
	}
	for _, waits := range queues {
		rerunBlocked(waits)
	}
}

// blocked returns the blocked commands, in the order in which they have blocked.
func (srv *Server) blockedCommands() (waits []*blockedCommand) {
	srv.mu.Lock()
	for _, s := range srv.clients {
		s.shared.mu.Lock()
		if s.shared.blocked != nil {
			waits = append(waits, s.shared.blocked)
		}
		s.shared.mu.Unlock()
	}
	srv.mu.Unlock()
	slices.SortFunc(waits, func(a, b *blockedCommand) int { return cmp.Compare(a.block.Waiter.Saga, b.block.Waiter.Saga) })
	return waits
}

// displaced tells whether a shard has another place in d than before, or a member has
// gone down, or is down and has lost a copy.
func placementChanged(before, d *topology.Topology) bool {
	if len(before.Assignments) != len(d.Assignments) {
		return true
	}
	for i := range d.Assignments {
		if before.Assignments[i].Epoch != d.Assignments[i].Epoch {
			return true
		}
	}
	return slices.ContainsFunc(d.Members, func(m topology.Member) bool {
		prev := before.Member(m.Number)
		return m.State == topology.Down && (prev == nil || prev.State != topology.Down || prev.InSync != m.InSync)
	})
}
