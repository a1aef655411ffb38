package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
)

// exchange hands over what a process that rests has, and gives back what others have lent it, as partner.Partners does.
func (w *clusterWorld) exchange(p *process, m *Member) {
	if p.rests != 0 && (w.now > p.rests || w.s.ShardCount(m.Number) == 0 && m.Restarting) && w.bears(p) {
		if p.up = false; w.now > quietFrom {
			w.restart(p)
		}
		return
	}
	for i := range w.s.Shards() { // back to whom they belong
		now := w.s.Assignment(i)
		lender := w.s.ByNumber(now.PreferredPrimary)
		if now.Primary == m.Number && lender != nil && lender.State == topology.Up {
			if to := w.of(now.PreferredPrimary); to != nil && w.now >= to.asleep {
				w.hand(p, m, to, []int{i}, false)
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
	for _, at := range slices.SortedFunc(maps.Keys(p.theirs), func(a, b topology.Replica) int { return int(a.IncarnationID) - int(b.IncarnationID) }) {
		t := p.theirs[at]
		present := func(i int) bool { return t.has[i] == w.s.Assignment(i).Epoch }
		if to := w.s.ByNumber(at.Member); to != nil && m.HasInSyncReplica(&to.Member) && t.there(w.now) && !t.leaves && !slices.ContainsFunc(own, func(i int) bool { return !present(i) }) && len(own) > 0 {
			w.hand(p, m, t.to, own, true)
			return
		}
	}
}

// hand makes a process the owner of shards, of which it is given a copy if it has none.
func (w *clusterWorld) hand(p *process, m *Member, to *process, shards []int, temporary bool) {
	var stored []topology.StoredShard
	other := w.s.ByID(to.m.ID)
	for _, i := range shards {
		now := w.s.Assignment(i)
		if p.open[i] != now.Epoch || p.handing != nil && p.handing != to {
			return
		}
		stored = append(stored, topology.StoredShard{Shard: i, Epoch: now.Epoch})
	}
	if other == nil || other.Incarnation != to.m.Incarnation {
		return
	}
	s := to.partners.standby[m.IncarnationID]
	if s == nil {
		s = &standby{data: map[int]int{}, arriving: map[uint64]int{}}
		to.partners.standby[m.IncarnationID] = s
	}
	for _, k := range stored {
		p.sealed[k.Shard], s.data[k.Shard] = k.Epoch, w.written[k.Shard]
	}
	p.handing = to // until the outcome is certain
	w.ask(NewSwitchover(m, other.incarnationRef(), stored, temporary), func(r Result) {
		switch me := w.s.ByID(p.m.ID); {
		case me == nil || me.Incarnation != p.m.Incarnation:
		case r.Refused == Accepted:
			p.handing = nil
		case r.Refused != StaleEpoch:
			w.ask(NewReplicaDrop(me, other.incarnationRef(), false), func(r Result) {
				if r.Refused == Accepted && p.handing == to { // no late entry has an effect
					p.handing = nil
					clear(p.sealed)
				}
			})
		}
	})
}
