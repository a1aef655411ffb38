package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/ledger"
)

const (
	// packedFill is the fraction of its capacity up to which Pack leaves a node alone. The sizes are low estimates.
	packedFill = 0.7
	// minPackGain is the least fraction of its capacity by which a change must relieve the fullest node.
	minPackGain = 0.0002
	// maxPackTrials limits the changes that one call of Pack compares.
	maxPackTrials = 20_000_000
)

// Pack places shards that are empty, but are about to be filled to their loads. Moving them costs nothing, so it
// ignores all but flaws and room, and makes the fullest member as empty as it can. It does not spread a dense cluster.
// The shortage is nil unless a member would exceed even its overdraft.
func (c Cluster) Pack() (moves []Move, _ *Shortage) {
	c.Members = slices.Clone(c.Members)
	for i := range c.Members {
		c.Members[i].Limit = 0
	}
	p := newBalancer(c.after(c.Repair()...))
	if len(p.byStoredLoad) == 0 {
		return nil, nil
	}
	for !c.Dense && p.fullest().fill(0) > packedFill && p.trials < maxPackTrials {
		changes := p.relieve(p.fullest())
		if changes == nil {
			break
		}
		p.commit(Load, changes...)
	}
	if n := p.fullest(); n.Capacity > 0 && n.held.load-n.Capacity > ledger.Overdraft(n.Capacity) {
		return nil, &Shortage{Member: n.Number, Needed: n.held.load, Limit: n.Capacity}
	}
	for i, s := range p.shards {
		m := change{s, s.at}.move(Load)
		m.From = c.Shards[i].Primary
		isNew := func(n topology.MemberNumber) bool { return !c.Shards[i].Replicas.Contains(n) }
		if m.From != m.To || slices.ContainsFunc(m.Replicas.Members(), isNew) {
			moves = append(moves, m)
		}
	}
	return moves, nil
}

// fill returns the fraction of its capacity that n would use with more data, or 0 if that is unknown.
func (n *node) fill(more int64) float64 {
	if n.Capacity == 0 {
		return 0
	}
	return float64(n.held.load+more) / float64(n.Capacity)
}

func (p *planner) fullest() *node {
	return slices.MaxFunc(p.byStoredLoad, func(a, b *node) int { return cmp.Compare(a.fill(0), b.fill(0)) })
}

// relieve returns the best way to give one of from's copies to another node, possibly in exchange for a smaller one. It
// returns nil if there is none that leaves both nodes emptier than from is now.
func (p *planner) relieve(from *node) (best []change) {
	least := from.fill(0) - minPackGain
	consider := func(to *node, load int64, changes ...change) {
		p.trials++
		if fill := max(from.fill(-load), to.fill(load)); fill < least {
			best, least = slices.Clone(changes), fill
		}
	}
	for _, to := range p.byStoredLoad {
		if to == from || to.Capacity == 0 {
			continue
		}
		takes := p.handovers(to, from)
		for _, give := range p.handovers(from, to) {
			consider(to, give.load, give)
			for _, take := range takes {
				consider(to, give.load-take.load, give, take)
			}
		}
	}
	return best
}

// handovers returns the changes that give one of from's places to another node, and add no flaw.
func (p *planner) handovers(from, to *node) (changes []change) {
	p.trials += len(p.shards)
	for _, s := range p.shards {
		if i := slices.Index(s.at, from); i >= 0 && !s.at.has(to) && !s.Pinned && to.accepts() {
			l := slices.Clone(s.at)
			l[i] = to
			if p.allFlaws(l) <= p.allFlaws(s.at) && (to.Persistent || !from.Persistent) {
				changes = append(changes, change{s, l})
			}
		}
	}
	return changes
}
