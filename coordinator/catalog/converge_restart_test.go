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
		if p.up = false; w.now > faultsEndAt {
			w.restart(p)
		}
		return
	}
	for i := range w.s.Shards() { // Return shards to their preferred primaries.
		a := w.s.Assignment(i)
		preferred := w.s.ByNumber(a.PreferredPrimary)
		if a.Primary == m.Number && preferred != nil && preferred.State == topology.Up {
			if to := w.processOf(a.PreferredPrimary); to != nil && w.now >= to.pausedUntil {
				w.switchover(p, m, to, []int{i}, false)
			}
		}
	}
	if !m.Restarting {
		return
	}
	var handoff []int
	for i := range w.s.Shards() {
		if a := w.s.Assignment(i); a.Primary == m.Number && a.PreferredPrimary == 0 {
			handoff = append(handoff, i)
		}
	}
	for _, replica := range slices.SortedFunc(maps.Keys(p.links), func(a, b topology.Replica) int {
		return int(a.IncarnationID) - int(b.IncarnationID)
	}) {
		link := p.links[replica]
		present := func(i int) bool { return link.shards[i] == w.s.Assignment(i).Epoch }
		if to := w.s.ByNumber(replica.Member); to != nil && m.HasInSyncReplica(&to.Member) && link.connected(w.now) &&
			!link.closing && !slices.ContainsFunc(handoff, func(i int) bool { return !present(i) }) &&
			len(handoff) > 0 {
			w.switchover(p, m, link.to, handoff, true)
			return
		}
	}
}

// switchover transfers shards to the process to, first copying their data to its standby.
func (w *clusterWorld) switchover(p *process, m *Member, to *process, shards []int, temporary bool) {
	var stored []topology.StoredShard
	other := w.s.ByID(to.m.ID)
	for _, i := range shards {
		a := w.s.Assignment(i)
		if p.open[i] != a.Epoch || p.switchoverTarget != nil && p.switchoverTarget != to {
			return
		}
		stored = append(stored, topology.StoredShard{Shard: i, Epoch: a.Epoch})
	}
	if other == nil || other.Incarnation != to.m.Incarnation {
		return
	}
	s := to.replication.standby[m.IncarnationID]
	if s == nil {
		s = &standby{data: map[int]int{}, arriving: map[uint64]int{}}
		to.replication.standby[m.IncarnationID] = s
	}
	for _, sh := range stored {
		p.sealed[sh.Shard], s.data[sh.Shard] = sh.Epoch, w.written[sh.Shard]
	}
	p.switchoverTarget = to // stays set until the outcome is certain
	w.submit(NewSwitchover(m, other.incarnationRef(), stored, temporary), func(r Result) {
		switch self := w.s.ByID(p.m.ID); {
		case self == nil || self.Incarnation != p.m.Incarnation:
		case r.Refused == Accepted:
			p.switchoverTarget = nil
		case r.Refused != StaleEpoch:
			w.submit(NewReplicaDrop(self, other.incarnationRef(), false), func(r Result) {
				// A delayed switchover entry can no longer take effect.
				if r.Refused == Accepted && p.switchoverTarget == to {
					p.switchoverTarget = nil
					clear(p.sealed)
				}
			})
		}
	})
}
