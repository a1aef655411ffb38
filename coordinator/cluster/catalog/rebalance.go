package catalog

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// proposedMove is a move that has been proposed but may not have been applied yet.
type proposedMove struct {
	shard int
	epoch uint64
	to    topology.MemberNumber
	at    int64
}

// abortMoves proposes to abort the moves that cannot finish, and a split that would delay a drain or a restart.
func (c *Controller) abortMoves(s *State, v View) (actions []Action) {
	for i := range s.shards {
		sh := &s.shards[i]
		if sh.MoveTarget == 0 {
			continue
		}
		from, to := s.ByNumber(sh.Primary), s.ByNumber(sh.MoveTarget)
		if from.State == topology.Down || to.State != topology.Up || sh.SplitAt != 0 && from.State != topology.Up {
			actions = append(actions,
				Propose{NewMoveAbort(i, sh.MoveID), fmt.Sprint("abort move ", sh.MoveID, " of shard ", i)})
		}
	}
	return actions
}

// activeMoves counts the moves in progress, and records which pairs of members they connect.
type activeMoves struct {
	total int
	pairs map[route]bool
}

func (a *activeMoves) add(from, to topology.MemberNumber) {
	a.total++
	a.pairs[route{from, to}] = true
}

// followPlan begins the moves or the split of the current plan. If there is no such plan, it requests one.
func (c *Controller) followPlan(s *State, v View) []Action {
	in, active := s.planInput(v.Loads, c.proposedMoves)
	if !c.plan.matchesLayout(in) || v.Now-c.plannedAt >= replanInterval && !c.plan.matchesMeasurements(in) {
		c.plan, c.planRequest = nil, in
		return nil
	}
	actions := c.beginMoves(s, v, c.plan.moves, active)
	return append(actions, c.beginSplit(s, v, c.plan, active)...)
}

// beginMoves proposes new moves, and adds them to active. Draining starts immediately. Moves that even out slot counts
// wait until membership has been stable for settleTime. Load-balancing moves also require a sustained imbalance and no
// other moves in progress.
func (c *Controller) beginMoves(s *State, v View, plan []placement.Move, active *activeMoves) (actions []Action) {
	noActiveMoves := active.total == 0
	c.trackImbalance(plan, v.Now)
	for _, m := range plan {
		if active.total >= MaxMoves {
			break
		}
		m.To = c.moves.target(s, v, m)
		from, to := s.ByNumber(m.From), s.ByNumber(m.To)
		if !c.mayBegin(m.Reason, s, v, noActiveMoves) || active.pairs[route{m.From, m.To}] ||
			!v.alive(from) || !v.alive(to) {
			continue
		}
		if from.DiskID != 0 && !v.Loads.fits(s, m.Shard, 0, to) {
			// The shard does not fit on the target. The source can keep it on disk, even if the source shuts down.
			continue
		}
		if isLoadMove(m) {
			c.movedForLoad, c.lastLoadMoveAt = true, v.Now
		}
		active.add(m.From, m.To)
		epoch := s.shards[m.Shard].Epoch
		c.proposedMoves = append(c.proposedMoves, proposedMove{m.Shard, epoch, m.To, v.Now})
		entry := NewMoveBegin(m.Shard, epoch, to.ID, s.ReplicasAt(to, v.Loads).Members()...)
		entry.GetMoveBegin().Reason = uint32(m.Reason)
		actions = append(actions, Propose{entry,
			fmt.Sprintf("move shard %d at epoch %d from member %d to member %d: %s",
				m.Shard, epoch, m.From, m.To, m.Reason)})
	}
	return actions
}

// isLoadMove reports whether m balances data size or command rate.
func isLoadMove(m placement.Move) bool {
	return m.Reason == placement.Load || m.Reason == placement.Busy
}

// trackImbalance records when the load became unbalanced.
func (c *Controller) trackImbalance(plan []placement.Move, now int64) {
	imbalanced := slices.ContainsFunc(plan, isLoadMove)
	if imbalanced && !c.imbalanced {
		c.imbalancedSince = now
	}
	c.imbalanced = imbalanced
}

// mayBegin reports whether a move for the given reason may start now.
func (c *Controller) mayBegin(reason placement.Reason, s *State, v View, noActiveMoves bool) bool {
	switch settled := !s.paused && v.Now-c.membersChangedAt >= settleTime; reason {
	case placement.Evacuate:
		return true
	case placement.Even:
		return settled && s.splitting() < 0 // The plan does not know where the slots of a split will end up.
	case placement.Load, placement.Busy:
		sustained := v.Now-c.imbalancedSince >= opsImbalanceTime ||
			reason == placement.Load && v.Now-c.imbalancedSince >= sizeImbalanceTime
		// Load-balancing moves may come in pairs, and do not overlap with other moves. All moves of a round start
		// in the same call, which is why lastLoadMoveAt may equal v.Now.
		return settled && noActiveMoves && sustained &&
			(!c.movedForLoad || c.lastLoadMoveAt == v.Now || v.Now-c.lastLoadMoveAt >= loadMoveInterval)
	}
	return false // placement.Orphan cannot occur, because every shard in the catalog has a primary.
}

// placementShards returns the shards in the form that placement.Plan expects, and the moves in progress. A moving shard
// counts toward its target, unless the move is about to be aborted.
func (s *State) placementShards(loads *Loads, proposed []proposedMove) ([]placement.Shard, *activeMoves) {
	shards, active := make([]placement.Shard, len(s.shards)), &activeMoves{pairs: map[route]bool{}}
	for i := range s.shards {
		sh := &s.shards[i]
		shards[i] = s.placementShard(i, loads)
		if sh.PreferredPrimary != 0 { // The shard will return to its preferred primary by switchover, without a move.
			shards[i].Primary, shards[i].Pinned = sh.PreferredPrimary, true
		}
		if sh.MoveTarget == 0 {
			continue
		}
		active.add(sh.Primary, sh.MoveTarget)
		shards[i].Pinned = true
		if sh.SplitAt == 0 && s.ByNumber(sh.MoveTarget).State == topology.Up &&
			s.ByNumber(sh.Primary).State != topology.Down {
			shards[i].Primary = sh.MoveTarget
		}
	}
	for _, move := range proposed {
		active.add(s.shards[move.shard].Primary, move.to)
		shards[move.shard].Pinned = true
		if s.ByNumber(move.to) != nil {
			shards[move.shard].Primary = move.to
		}
	}
	return shards, active
}

// planInput returns the input of a plan for the moves other than the active ones, which it also returns.
func (s *State) planInput(loads *Loads, proposed []proposedMove) (*PlanInput, *activeMoves) {
	shards, active := s.placementShards(loads, proposed)
	autoSplit, _ := s.Setting("auto-split")
	in := &PlanInput{
		shards: shards, members: s.placementMembers(), autoSplit: autoSplit != "no", reported: true,
		minOps: s.intSetting("rebalance-min-ops", topology.DefaultRebalanceOps),
	}
	maxSize := s.intSetting("auto-split-size", DefaultSplitSize)
	for i := range shards {
		load, ok := loads.current(s, i)
		in.reported = in.reported && ok
		if sh := &shards[i]; ok && in.autoSplit {
			sh.Oversized, sh.Hot = load.Load >= maxSize/LoadUnit, load.Hot
			sh.DataMedian, sh.OpsMedian = load.DataMedian, load.OpsMedian
		}
	}
	return in, active
}

// intSetting returns the value of a numeric setting, or its default if the cluster has none.
func (s *State) intSetting(name string, value int64) int64 {
	if text, ok := s.Setting(name); ok {
		value, _ = strconv.ParseInt(text, 10, 64) // validated by CONFIG SET
	}
	return value
}

// PlanInput returns the input of a plan for the next moves and splits, other than those in progress. loads may be nil.
func (s *State) PlanInput(loads *Loads) *PlanInput {
	in, _ := s.planInput(loads, nil)
	return in
}

// PlannedMoves returns the moves of p, and its splits that have room. p may stem from an earlier state.
func (s *State) PlannedMoves(p *Plan, loads *Loads) []placement.Move {
	return slices.Concat(p.moves, s.fittingSplits(p.splits, loads))
}
