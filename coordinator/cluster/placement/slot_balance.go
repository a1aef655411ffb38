package placement

import "slices"

// minBusyOps is the command rate below which a shard's traffic is too light to influence where its slots go.
const minBusyOps = 1000

// balanceSlots evens out the nodes' slots. Each move reduces the sum of the squares of their slot counts.
func (p *planner) balanceSlots() {
	for p.moveSlotsOnce() {
	}
}

// moveSlotsOnce moves one shard from a node above the mean to a node below it, trying the extremes first. It reports
// whether it found a useful move. A node with only half of its share may receive from any other node.
func (p *planner) moveSlotsOnce() bool {
	slices.SortFunc(p.nodes, bySlots)
	for _, from := range slices.Backward(p.nodes) {
		for _, to := range p.nodes {
			if from.received || from.slots < p.mean.slots && to.slots > p.mean.slots/2 || to.slots > p.mean.slots {
				break
			}
			if shard, ok := p.bestFit(from, to); ok && !to.gave {
				p.move(shard, from, to, Even)
				return true
			}
		}
	}
	return false
}

// bestFit returns the shard whose move brings one of the two nodes closest to the mean number of slots. Among shards of
// the same width, it prefers the one that leads the recipient toward the mean load.
func (p *planner) bestFit(from, to *node) (shard int, ok bool) {
	deficit := p.mean.slots - to.slots
	wanted := min(from.slots-p.mean.slots, deficit)
	var best [2]int64
	for _, i := range from.movable {
		s := p.shards[i]
		if !p.evensSlots(s, from, to) {
			continue
		}
		cost := [2]int64{distance(s.Slots, wanted), distance(s.Load, (p.mean.load-to.load)/max(1, deficit/s.Slots))}
		if !ok || slices.Compare(cost[:], best[:]) < 0 {
			shard, best, ok = i, cost, true
		}
	}
	return shard, ok
}

// evensSlots reports whether moving s narrows the difference between two nodes' slots by enough to be worth copying s.
// It is false if the move would unbalance their data or their traffic, because another move would then undo it.
func (p *planner) evensSlots(s Shard, from, to *node) bool {
	busy := s.OpsPerSec >= minBusyOps && s.OpsPerSec > 2*p.mean.opsPerSec/max(1, p.mean.slots/s.Slots)
	return narrows(from.slots-to.slots, s.Slots) &&
		(p.overflow(s, to) == 0 || to.load+s.Load <= from.load) &&
		(!busy || to.opsPerSec+s.OpsPerSec <= from.opsPerSec)
}

// narrows reports whether shifting amount from one node to another, which has gap less, lowers the greater of their
// totals by at least a third of amount.
func narrows(gap, amount int64) bool { return 3*(gap-amount) >= amount }
