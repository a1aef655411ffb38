package catalog

import (
	"maps"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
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

// failedTargets returns the members to which a move from the given member has recently failed, in order.
func (h *moveHistory) failedTargets(from topology.MemberNumber) (targets []topology.MemberNumber) {
	for r := range h.failedAt {
		if r.from == from {
			targets = append(targets, r.to)
		}
	}
	slices.Sort(targets)
	return targets
}
