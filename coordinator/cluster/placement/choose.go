package placement

import "slices"

// shortlistSize is how many of the emptiest nodes are considered for a place. It keeps the work for one shard
// independent of the size of the cluster.
const shortlistSize = 4

// choice is the cheapest of the alternatives that have been considered. Its changes are nil until there is one.
type choice struct {
	changes []change
	cost    cost
}

// consider replaces best with the changes if they are cheaper.
func (p *planner) consider(best *choice, changes ...change) {
	c := p.evaluate(changes...)
	if best.changes == nil || c.compare(best.cost) < 0 {
		*best = choice{slices.Clone(changes), c}
	}
}

// shortlist returns the emptiest of the eligible nodes that would add the fewest flaws to l.
func (p *planner) shortlist(l layout, eligible func(*node) bool) (list []*node) {
	unavoidable, fewest := p.unavoidableFlaws(l), missingCopy
	for _, n := range p.byStoredLoad {
		added := l.flawsOf(n)
		if added > fewest || l.has(n) || !eligible(n) {
			continue
		}
		if added < fewest {
			list, fewest = list[:0], added
		}
		if len(list) < shortlistSize {
			list = append(list, n)
		}
		if len(list) == shortlistSize && fewest == unavoidable {
			break
		}
	}
	return list
}

// unavoidableFlaws returns a lower bound for the flaws that another replica adds to l.
func (p *planner) unavoidableFlaws(l layout) int {
	zones := 0
	for i, n := range l {
		if !l[:i].hasZone(n.Zone) {
			zones++
		}
	}
	if zones < p.zones {
		return 0
	}
	return sameZone
}

// replicaCandidates returns the nodes that are worth considering as the next replica of s in l. They are the primary's
// links, the nodes that have a copy, and the shortlist. If the primary is at its limit of links and one of them is
// suitable, only the links are returned.
func (p *planner) replicaCandidates(s *shard, l layout) (list layout) {
	eligible := func(n *node) bool { return !l.has(n) && !list.has(n) && p.mayHold(n, s) }
	if p.dense {
		return p.densest(l, eligible)
	}
	hasGoodLink := false
	for _, link := range l.primary().links {
		if eligible(link.to) {
			list = append(list, link.to)
			hasGoodLink = hasGoodLink || l.flawsOf(link.to) == p.unavoidableFlaws(l)
		}
	}
	if hasGoodLink && len(l.primary().links) == p.spread {
		return list
	}
	for _, number := range slices.Concat(s.Holders.Members(), s.Stale.Members()) {
		if n := p.node(number); eligible(n) {
			list = append(list, n)
		}
	}
	return append(list, p.shortlist(l, eligible)...)
}

// extend adds the cheapest of the candidates to l as a replica of s, until l is complete or there are no candidates.
func (p *planner) extend(s *shard, l layout, candidates func(*shard, layout) layout) layout {
	for len(l) < p.copies {
		switch list := candidates(s, l); len(list) {
		case 0:
			return l
		case 1:
			l = l.with(list[0])
		default:
			var best choice
			for _, n := range list {
				p.consider(&best, change{s, l.with(n)})
			}
			l = best.changes[0].to
		}
	}
	return l
}

// moveTo returns the change that makes n the primary of s, with the best replicas.
func (p *planner) moveTo(s *shard, n *node) change {
	return change{s, p.extend(s, layout{n}, p.replicaCandidates)}
}

// primaryCandidates returns the eligible nodes that are worth considering as the new primary of s: its replicas, and
// the nodes that serve or hold the least.
func (p *planner) primaryCandidates(s *shard, eligible func(*node) bool) (list layout) {
	if p.dense {
		return p.densest(nil, func(n *node) bool { return n != s.at.primary() && eligible(n) })
	}
	for _, nodes := range [...][]*node{s.at.replicas(), p.byPrimaryLoad, p.byStoredLoad} {
		found := 0
		for _, n := range nodes {
			if found == shortlistSize {
				break
			}
			if n == s.at.primary() || !eligible(n) {
				continue
			}
			found++
			if !list.has(n) {
				list = append(list, n)
			}
		}
	}
	return list
}

// mayServe reports whether n may become the primary of s.
func (p *planner) mayServe(n *node, s *shard) bool { return n.accepts() && p.mayHold(n, s) }
