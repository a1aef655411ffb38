package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// runSwitchovers hands off a restarting process's shards, and returns shards to their preferred primaries, as the real
// replication layer does.
func (w *clusterWorld) runSwitchovers(p *process, m *Member) {
	if p.restartDeadline != 0 && (w.now > p.restartDeadline || w.s.ShardCount(m.Number) == 0 && m.Restarting) &&
		w.hasQuorumWithout(p) {
		if p.up = false; w.now > quietFrom {
			w.restart(p)
		}
		return
	}
	for i := range w.s.Shards() { // Return shards to their preferred primaries.
		now := w.s.Assignment(i)
		preferred := w.s.ByNumber(now.PreferredPrimary)
		if now.Primary == m.Number && preferred != nil && preferred.State == topology.Up {
			if to := w.processOf(now.PreferredPrimary); to != nil && w.now >= to.pausedUntil {
				w.switchover(p, m, to, []int{i}, false)
			}
		}
	}
	if !m.Restarting {
		return
	}
	var own []int
	for i := range w.s.Shards() {
		if now := w.s.Assignment(i); now.Primary == m.Number && now.PreferredPrimary == 0 {
			own = append(own, i)
		}
	}
	for _, at := range slices.SortedFunc(maps.Keys(p.links), func(a, b topology.Replica) int {
		return int(a.IncarnationID) - int(b.IncarnationID)
	}) {
		t := p.links[at]
		present := func(i int) bool { return t.shards[i] == w.s.Assignment(i).Epoch }
		if to := w.s.ByNumber(at.Member); to != nil && m.HasInSyncReplica(&to.Member) && t.connected(w.now) &&
			!t.closing && !slices.ContainsFunc(own, func(i int) bool { return !present(i) }) && len(own) > 0 {
			w.switchover(p, m, t.to, own, true)
			return
		}
	}
}

// switchover transfers shards to another process, first giving it a replica if it has none.
func (w *clusterWorld) switchover(p *process, m *Member, to *process, shards []int, temporary bool) {
	var stored []topology.StoredShard
	other := w.s.ByID(to.m.ID)
	for _, i := range shards {
		now := w.s.Assignment(i)
		if p.open[i] != now.Epoch || p.switchoverTarget != nil && p.switchoverTarget != to {
			return
		}
		stored = append(stored, topology.StoredShard{Shard: i, Epoch: now.Epoch})
	}
	if other == nil || other.Incarnation != to.m.Incarnation {
		return
	}
	s := to.replication.standby[m.IncarnationID]
	if s == nil {
		s = &standby{data: map[int]int{}, arriving: map[uint64]int{}}
		to.replication.standby[m.IncarnationID] = s
	}
	for _, k := range stored {
		p.sealed[k.Shard], s.data[k.Shard] = k.Epoch, w.written[k.Shard]
	}
	p.switchoverTarget = to // until the outcome is certain
	w.submit(NewSwitchover(m, other.incarnationRef(), stored, temporary), func(r Result) {
		switch me := w.s.ByID(p.m.ID); {
		case me == nil || me.Incarnation != p.m.Incarnation:
		case r.Refused == Accepted:
			p.switchoverTarget = nil
		case r.Refused != StaleEpoch:
			w.submit(NewReplicaDrop(me, other.incarnationRef(), false), func(r Result) {
				// A delayed switchover entry can no longer take effect.
				if r.Refused == Accepted && p.switchoverTarget == to {
					p.switchoverTarget = nil
					clear(p.sealed)
				}
			})
		}
	})
}
