package placement

import (
	"cmp"
	"slices"
)

// Limits of the search for an exchange.
const (
	maxBusy       = 4 // nodes for which one is looked for
	maxCandidates = 8 // shards of each node that are considered
	maxTries      = 8 // exchanges that are checked against Plan
)

// Relief returns an exchange of two shards that takes commands from a busy member and gives them to the idlest one, or nil
// if none helps. It is meant for a cluster in which Plan with leastLoad finds no moves, and keeps it so: otherwise the two
// would undo each other's moves for ever. leastWork is by how many commands a second the members must differ at least.
func PlanOpsBalance(shards []Shard, members []Member, minLoadDiff, minOpsDiff int64) []Move {
	p := newPlanner(shards, members)
	if p.assignCurrent(members); len(p.nodes) < 2 {
		return nil
	}
	total := int64(0)
	for _, n := range p.nodes {
		for _, i := range n.shards {
			n.opsPerSec += p.shards[i].OpsPerSec
		}
		total += n.opsPerSec
	}
	slices.SortStableFunc(p.nodes, func(a, b *node) int { return cmp.Compare(b.opsPerSec, a.opsPerSec) })
	idle, slack := p.nodes[len(p.nodes)-1], max(minOpsDiff, total/int64(len(p.nodes))/LoadSlack)
	for _, busy := range p.nodes[:min(len(p.nodes), maxBusy)] {
		if busy.opsPerSec-idle.opsPerSec <= slack {
			break
		}
		for _, s := range p.candidateSwaps(busy, idle, max(1, slack/2)) {
			after := slices.Clone(shards)
			after[s.give].Primary, after[s.take].Primary = idle.Number, busy.Number
			if len(Plan(after, members, minLoadDiff)) == 0 {
				return []Move{{s.give, busy.Number, idle.Number, Busy}, {s.take, idle.Number, busy.Number, Busy}}
			}
		}
	}
	return nil
}

// swap is an exchange of two shards, and by how much the work of their nodes differs after it.
type swap struct {
	give, take int
	gap        int64
}

// swaps returns exchanges that lower the difference in work by gain at least, the best first.
func (p *planner) candidateSwaps(busy, idle *node, gain int64) (all []swap) {
	byOps := func(a, b int) int { return cmp.Compare(p.shards[a].OpsPerSec, p.shards[b].OpsPerSec) }
	gives, takes := p.byLoad(busy), p.byLoad(idle)
	slices.SortStableFunc(gives, byOps)
	slices.SortStableFunc(takes, byOps)
	gap := busy.opsPerSec - idle.opsPerSec
	for _, give := range gives[max(0, len(gives)-maxCandidates):] {
		for _, take := range takes[:min(len(takes), maxCandidates)] {
			if left := distance(gap, 2*(p.shards[give].OpsPerSec-p.shards[take].OpsPerSec)); left <= gap-gain {
				all = append(all, swap{give, take, left})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b swap) int { return cmp.Compare(a.gap, b.gap) })
	return all[:min(len(all), maxTries)]
}
