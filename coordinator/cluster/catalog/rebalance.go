package catalog

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// proposedMove is a move that has been proposed but may not have been applied yet.
type proposedMove struct {
	placement.Move
	epoch uint64
	at    int64
}

// isPending reports whether the move may still be applied.
func (m proposedMove) isPending(s *State, now int64) bool {
	sh := &s.shards[m.Shard]
	return now-m.at < reproposeInterval && sh.Epoch == m.epoch && sh.MoveTarget == 0 &&
		!(m.KeepsPrimary() && sh.Wanted == m.Replicas)
}

// abortMoves proposes to abort the moves that cannot finish, and a split that would delay a drain or a restart.
func (c *Controller) abortMoves(s *State) (actions []Action) {
	for i := range s.shards {
		if sh := &s.shards[i]; sh.MoveTarget != 0 && s.mustAbortMove(sh) {
			actions = append(actions,
				Propose{NewMoveAbort(i, sh.MoveID), fmt.Sprint("abort move ", sh.MoveID, " of shard ", i)})
		}
	}
	return actions
}

func (s *State) mustAbortMove(sh *shard) bool {
	from, to := s.ByNumber(sh.Primary), s.ByNumber(sh.MoveTarget)
	return from.State == topology.Down || to.State != topology.Up || s.isQuarantined(to) ||
		sh.SplitAt != 0 && (from.State != topology.Up || s.isQuarantined(from))
}

// followPlan begins the steps or the split of the current plan. If there is no such plan, it requests one.
func (c *Controller) followPlan(s *State, v View, in *PlanInput) []Action {
	if !c.memory.trusts(in.cluster, v.Now) {
		return nil
	}
	if !c.plan.matchesLayout(in) || v.Now-c.plannedAt >= replanInterval && !c.plan.matchesMeasurements(in) {
		c.plan, c.planRequest = nil, in
		return nil
	}
	actions := c.beginSteps(s, v, c.plan)
	return append(actions, c.beginSplit(s, v, c.plan)...)
}

// isMoving reports whether a move or split is running, or any change of a shard has been proposed.
func (c *Controller) isMoving(s *State) bool {
	return len(c.proposedMoves) > 0 || slices.ContainsFunc(s.shards, func(sh shard) bool { return sh.MoveTarget != 0 })
}

// beginSteps proposes the steps of p that may begin now. One entry holds all changes of replicas alone.
func (c *Controller) beginSteps(s *State, v View, p *Plan) (actions []Action) {
	c.trackImbalance(p.steps, v.Now)
	if len(p.steps) == 0 {
		return nil
	}
	moving := c.isMoving(s)
	steps := p.input.cluster.Startable(p.steps, func(step placement.Step) bool {
		return c.mayBegin(step.Reason(), s, v, moving) && !slices.ContainsFunc(step, func(m placement.Move) bool {
			return m.Reason != placement.Repair && !(v.alive(s.ByNumber(m.From)) && v.alive(s.ByNumber(m.To)))
		})
	})
	var placed []placement.Move
	for _, m := range slices.Concat(steps...) {
		if isLoadReason(m.Reason) {
			c.movedForLoad, c.lastLoadMoveAt = true, v.Now
		}
		if m.KeepsPrimary() {
			placed = append(placed, m)
		} else {
			actions = append(actions, c.proposeMove(s, m, v.Now))
		}
	}
	if placed != nil {
		actions = append(actions, c.proposeReplicas(s, placed, v.Now))
	}
	return actions
}

// proposeMove returns the action that begins a move or a split.
func (c *Controller) proposeMove(s *State, m placement.Move, now int64) Action {
	epoch := s.shards[m.Shard].Epoch
	c.proposedMoves = append(c.proposedMoves, proposedMove{m, epoch, now})
	entry := NewSplitBegin(m.Shard, epoch, m.SplitAt, s.ByNumber(m.To).ID, m.Replicas.Members()...)
	entry.GetMoveBegin().Reason = uint32(m.Reason)
	what := fmt.Sprintf("move shard %d at epoch %d", m.Shard, epoch)
	if m.SplitAt != 0 {
		what = fmt.Sprintf("split shard %d at slot %d", m.Shard, m.SplitAt)
	}
	return Propose{entry, fmt.Sprintf("%s from member %d to member %d: %s", what, m.From, m.To, m.Reason)}
}

// maxDescribedShards limits the shards that the description of one action lists.
const maxDescribedShards = 8

// proposeReplicas returns the action that gives shards other replicas.
func (c *Controller) proposeReplicas(s *State, moves []placement.Move, now int64) Action {
	var placements []Placement
	var described []string
	for _, m := range moves {
		epoch := s.shards[m.Shard].Epoch
		c.proposedMoves = append(c.proposedMoves, proposedMove{m, epoch, now})
		placements = append(placements, Placement{m.Shard, epoch, m.Replicas})
		if len(described) < maxDescribedShards {
			described = append(described, fmt.Sprintf("%d on %v", m.Shard, m.Replicas.Members()))
		}
	}
	return Propose{NewPlaceReplicas(placements...), fmt.Sprintf("place replicas of %d shards at epoch %d (%s): %s",
		len(moves), s.epoch, strings.Join(described, ", "), moves[0].Reason)}
}

// isLoadReason reports whether a step for the given reason balances data size or command rate.
func isLoadReason(r placement.Reason) bool { return r == placement.Load || r == placement.Busy }

// trackImbalance records when the load became unbalanced.
func (c *Controller) trackImbalance(plan []placement.Step, now int64) {
	imbalanced := slices.ContainsFunc(plan, func(s placement.Step) bool { return isLoadReason(s.Reason()) })
	if imbalanced && !c.imbalanced {
		c.imbalancedSince = now
	}
	c.imbalanced = imbalanced
}

// mayBegin reports whether a step for the given reason may start now. Repairs start immediately, and so do drains once
// the leader knows what fits where. Other steps wait until membership has been stable for settleTime. Those that
// balance loads also require a sustained imbalance. Traffic is balanced in rounds, while nothing else is moving,
// because it must be measured again after a move.
func (c *Controller) mayBegin(reason placement.Reason, s *State, v View, moving bool) bool {
	settled := !s.paused && v.Now >= c.settledAt && !c.snapshots.applies(s, v.Now) && !c.points.applies(v.Now)
	switch reason {
	case placement.Repair:
		return true
	case placement.Evacuate:
		return s.hasHeardFromAll(v)
	case placement.Even, placement.Layout, placement.Gather:
		return settled && s.splitting() < 0 // The plan does not know where the slots of a split will end up.
	case placement.Load:
		isDue := v.Now-c.imbalancedSince >= sizeImbalanceTime || s.mode == placement.ModeSpreadForMemory
		return settled && s.splitting() < 0 && isDue
	case placement.Busy:
		sustained := v.Now-c.imbalancedSince >= opsImbalanceTime
		return settled && !moving && sustained && (!c.movedForLoad || v.Now-c.lastLoadMoveAt >= loadMoveInterval)
	}
	return false // placement.Orphan cannot occur, because every shard in the catalog has a primary.
}
