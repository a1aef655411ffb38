package placement

import (
	"cmp"
	"slices"
)

// opsTolerance sets the tolerated difference between two members' command rates, which is 1/opsTolerance of the mean.
const opsTolerance = 4

// Limits on the search for a swap.
const (
	maxBusyNodes  = 4 // busiest nodes to consider
	maxCandidates = 8 // shards to consider on each node
	maxSwapTries  = 8 // swaps to check against Plan
)

// PlanOpsBalance returns a swap of two shards that shifts traffic from a busy member to the least busy member, or nil
// if no swap helps. minOpsDiff is the difference in commands per second that is always tolerated.
//
// It should be called only when Plan, given minLoadDiff, finds no moves. It rejects any swap that would make Plan find
// moves, because the two functions would otherwise undo each other's work forever.
func PlanOpsBalance(shards []Shard, members []Member, minLoadDiff, minOpsDiff int64) []Move {
	p := newPlanner(shards, members, minLoadDiff)
	if len(p.nodes) < 2 {
		return nil
	}
	slices.SortFunc(p.nodes, func(a, b *node) int { return byOps(b, a) })
	idle, slack := p.nodes[len(p.nodes)-1], max(minOpsDiff, p.mean.opsPerSec/opsTolerance)
	for _, busy := range p.nodes[:min(len(p.nodes), maxBusyNodes)] {
		if busy.opsPerSec-idle.opsPerSec <= slack {
			break
		}
		for _, s := range p.candidateSwaps(busy, idle, max(1, slack/2)) {
			after := slices.Clone(shards)
			after[s.give].Primary, after[s.take].Primary = idle.Number, busy.Number
			if len(Plan(after, members, minLoadDiff)) == 0 && p.keepsSlotLimit(s, busy, idle) {
				p.move(s.give, busy, idle, Busy)
				p.move(s.take, idle, busy, Busy)
				return p.moves
			}
		}
	}
	return nil
}

// swap is an exchange of two shards. gap is the resulting difference between the two nodes' command rates.
type swap struct {
	give, take int
	gap        int64
}

// keepsSlotLimit reports whether a swap avoids pushing either node beyond the slot limit, which would cause a split.
func (p *planner) keepsSlotLimit(s swap, busy, idle *node) bool {
	shift := p.shards[s.give].Slots - p.shards[s.take].Slots
	return max(busy.slots-shift, idle.slots+shift) <= max(p.slotLimit(), busy.slots+1, idle.slots+1)
}

// candidateSwaps returns swaps that reduce the difference in command rates by at least gain, best first.
func (p *planner) candidateSwaps(busy, idle *node, gain int64) (swaps []swap) {
	byRate := func(a, b int) int { return cmp.Compare(p.shards[a].OpsPerSec, p.shards[b].OpsPerSec) }
	gives, takes := p.lightestFirst(busy), p.lightestFirst(idle)
	slices.SortStableFunc(gives, byRate)
	slices.SortStableFunc(takes, byRate)
	gap := busy.opsPerSec - idle.opsPerSec
	for _, give := range gives[max(0, len(gives)-maxCandidates):] {
		for _, take := range takes[:min(len(takes), maxCandidates)] {
			if newGap := distance(gap, 2*(p.shards[give].OpsPerSec-p.shards[take].OpsPerSec)); newGap <= gap-gain {
				swaps = append(swaps, swap{give, take, newGap})
			}
		}
	}
	slices.SortStableFunc(swaps, func(a, b swap) int { return cmp.Compare(a.gap, b.gap) })
	return swaps[:min(len(swaps), maxSwapTries)]
}
