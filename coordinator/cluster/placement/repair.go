package placement

import (
	"cmp"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/shard/ledger"
)

// Repair returns the moves that cannot wait: those that give a primary to the shards of leaving and removed members,
// and then those that replace missing, down, leaving and avoided replicas, for the shards with the fewest copies
// first. It changes no other place, and the caller may skip any of the moves.
//
// A repair that can finish may use all memory. One that cannot leaves room for writes. If nothing more fits and
// c.MayEvict is set, Repair returns the moves for which members must evict keys.
func (c Cluster) Repair() (steps []Step) {
	allowances := []allowance{withinLimits, withOverdrafts, leavingRoom}
	if c.Dense { // The data of a full hub fits on one equal member only with an overdraft, and must not be divided.
		allowances = allowances[1:]
	}
	for _, a := range allowances {
		var finishes bool
		if steps, finishes = c.repair(a); finishes {
			return steps
		}
	}
	if len(steps) == 0 && c.MayEvict && slices.ContainsFunc(c.Members, func(m Member) bool { return m.Evicts }) {
		steps, _ = c.allowingEviction().repair(leavingRoom)
	}
	return steps
}

// allowance says how far a repair may fill the members.
type allowance uint8

const (
	withinLimits allowance = iota
	// withOverdrafts gives a member that returns to a full cluster its replicas back; see planner.mayOverdraw.
	withOverdrafts
	// leavingRoom stops at balancedFill, except where a member has a stale copy.
	leavingRoom
)

// drainTolerance is the inverse of the fraction by which a drain may exceed a member's limit in order to finish. Writes
// stop only once a primary is past its limit, so its replicas are slightly too large for an equal member.
const drainTolerance = 64

// mayOverdraw reports whether n may exceed its limit for a missing replica of s. A stale member has had that replica,
// and still uses memory for it. A member that serves nothing may have restarted without its data, and has no writes to
// refuse and no keys to evict.
func (p *planner) mayOverdraw(n *node, s *shard) bool {
	excess := n.reserved + s.load - n.Limit
	switch {
	case p.allowance == withinLimits || !n.accepts() || n.Unmeasured || excess > ledger.Overdraft(n.Limit):
		return false
	case s.Stale.Contains(n.Number):
		return true
	case p.allowance == leavingRoom:
		return false
	case p.runningCopies(s) < p.copies:
		return n.served.slots == 0
	}
	isLeaving := func(holder topology.MemberNumber) bool { return p.node(holder).State == topology.Leaving }
	return excess <= n.Limit/drainTolerance && slices.ContainsFunc(s.Holders.Members(), isLeaving)
}

// repair plans a repair, and reports whether it gives all copies to every shard that it could change.
func (c Cluster) repair(a allowance) (steps []Step, finishes bool) {
	p := newPlanner(c, 1)
	p.allowance = a
	if a == leavingRoom {
		p.maxFill = balancedFill
	}
	shards := slices.DeleteFunc(slices.Clone(p.shards), func(s *shard) bool { return s.Pinned || s.Source != 0 })
	slices.SortStableFunc(shards, func(a, b *shard) int { // Large shards go first, and small ones fill the gaps.
		return cmp.Or(cmp.Compare(p.runningCopies(a), p.runningCopies(b)), cmp.Compare(b.weight, a.weight))
	})
	for _, s := range shards {
		if primary := s.at.primary(); !primary.stays() && primary.State != topology.Down {
			steps = append(steps, p.evacuate(s))
		}
	}
	for _, s := range shards {
		if s.at.primary().Number == s.Primary && s.at.primary().State < topology.Down {
			steps = append(steps, p.repairReplicas(s))
		}
	}
	finishes = !slices.ContainsFunc(shards, func(s *shard) bool {
		primary := s.at.primary()
		return primary.State != topology.Down &&
			(len(s.at) < p.copies || !primary.stays() || slices.ContainsFunc(s.at, primary.avoids))
	})
	return slices.DeleteFunc(steps, func(s Step) bool { return s == nil }), finishes
}

// runningCopies counts the current copies of s on members that are not down.
func (p *planner) runningCopies(s *shard) int {
	return s.Holders.Filter(func(n topology.MemberNumber) bool { return p.node(n).State < topology.Down }).Len()
}

// The drawbacks of a target for an evacuation. Each outweighs the earlier ones.
const (
	noDisk = 1 << iota
	unreachable
	noRoom
)

// evacuate gives s another primary with as few drawbacks as possible, or returns nil if there is none. A shard that is
// on a disk waits for a node with a disk, unless no other member has one, because the whole cluster may be stopping.
func (p *planner) evacuate(s *shard) Step {
	from := s.at.primary()
	needsDisk := from.Persistent && p.hasOtherDisk(from)
	// A shard that a replica can take over must not use up the room that a partial repair leaves for writes.
	leavesRoom := p.allowance == leavingRoom && slices.ContainsFunc(s.at.replicas(), func(n *node) bool {
		return n.accepts() && (n.Persistent || !needsDisk)
	})
	for tolerated := 0; tolerated < noRoom || from.Forced && tolerated < 2*noRoom; tolerated++ {
		eligible := func(n *node) bool {
			fits := !n.DiskFull && (s.isOn(n) || !n.lacks(s.load) && (!leavesRoom || p.hasRoom(n, s.load)))
			return n.State == topology.Up && !n.Restarting &&
				(n.Persistent || !needsDisk && tolerated&noDisk != 0) &&
				(!from.avoids(n) || tolerated&unreachable != 0) && (fits || tolerated&noRoom != 0)
		}
		var best choice
		for _, n := range p.primaryCandidates(s, eligible) {
			move := p.moveTo(s, n)
			if tolerated&unreachable != 0 { // A replica that the target cannot use would abort the move again.
				move.to = slices.DeleteFunc(move.to, n.avoids)
			}
			p.consider(&best, move)
		}
		if best.changes != nil && from.State == removed {
			return p.commit(Orphan, best.changes...)
		} else if best.changes != nil {
			return p.commit(Evacuate, best.changes...)
		}
	}
	return nil
}

func (p *planner) hasOtherDisk(than *node) bool {
	for _, n := range p.nodes {
		if n != than && n.Persistent {
			return true
		}
	}
	return false
}

// repairReplicas keeps as many of the usable replicas of s as it needs, and adds the rest. It returns nil if that
// changes nothing.
func (p *planner) repairReplicas(s *shard) Step {
	primary := s.at.primary()
	l := p.extend(s, layout{primary}, func(s *shard, l layout) layout {
		usable := slices.DeleteFunc(slices.Clone(s.at), func(n *node) bool {
			return l.has(n) || !n.stays() || primary.avoids(n)
		})
		if p.dense {
			return p.densest(l, usable.has)
		}
		return usable
	})
	l = p.extend(s, l, p.replicaCandidates)
	lost := slices.ContainsFunc(s.at.replicas(), func(n *node) bool { return !n.stays() })
	excess := len(s.at) > p.copies && primary.stays()
	improved := p.allFlaws(l)/avoided < p.allFlaws(s.at)/avoided // It has more copies, or fewer of them are avoided.
	if !lost && !excess && !improved {
		return nil
	}
	return p.commit(Repair, change{s, l})
}
