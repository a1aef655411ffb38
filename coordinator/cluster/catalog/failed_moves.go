package catalog

import (
	"maps"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// failedMoveMemory is how long a draining member avoids a target to which a move has failed, in milliseconds.
const failedMoveMemory = 30_000

// route is the source and the target of a move.
type route struct{ from, to topology.MemberNumber }

// moveHistory remembers which moves have failed. Two members that the leader can reach may be unable to reach each
// other, and the leader learns of that in no other way.
type moveHistory struct {
	running  map[int]route // by shard
	failedAt map[route]int64
}

// observe records the moves that have begun or failed since the last call. A move whose target is down says nothing
// about the route.
func (h *moveHistory) observe(s *State, v View) {
	maps.DeleteFunc(h.failedAt, func(_ route, at int64) bool { return v.Now-at >= failedMoveMemory })
	for i := range s.shards {
		sh := &s.shards[i]
		if r, ok := h.running[i]; ok && sh.MoveTarget == 0 && sh.Primary == r.from && v.alive(s.ByNumber(r.to)) {
			h.failedAt[r] = v.Now
		}
		delete(h.running, i)
		if sh.MoveTarget != 0 && sh.SplitAt == 0 {
			h.running[i] = route{sh.Primary, sh.MoveTarget}
		}
	}
}

func (h *moveHistory) failed(r route) bool {
	_, ok := h.failedAt[r]
	return ok
}

// target returns the destination of a planned move. If the source is draining and a recent move from it to m.To has
// failed, target chooses the eligible member with the fewest slots instead, provided that there is one.
func (h *moveHistory) target(s *State, v View, m placement.Move) topology.MemberNumber {
	if m.Reason != placement.Evacuate || !h.failed(route{m.From, m.To}) {
		return m.To
	}
	best, from, planned := m.To, s.ByNumber(m.From), s.ByNumber(m.To)
	for i := range s.members {
		other := &s.members[i]
		usable := other.AcceptsShards() && v.alive(other) && v.Loads.fits(s, m.Shard, 0, other) &&
			!h.failed(route{m.From, other.Number}) &&
			(planned.DiskID == 0 || placement.MayHandOff(&from.Member, &other.Member))
		if usable && (best == m.To || s.slotCount(other.Number) < s.slotCount(best)) {
			best = other.Number
		}
	}
	return best
}
