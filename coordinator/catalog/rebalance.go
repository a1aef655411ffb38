package catalog

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/directory"
	"github.com/troupedb/troupe/coordinator/placement"
)

// begun is a move that was proposed, and may not be in the state yet.
type begun struct {
	shard int
	epoch uint64
	to    directory.MemberNumber
	at    int64
}

// aborts ends moves that cannot go on.
func (c *Controller) aborts(s *State, v View) (actions []Action) {
	for i := range s.shards {
		p := &s.shards[i]
		if p.MoveTarget == 0 {
			continue
		}
		from, to := s.ByNumber(p.Primary), s.ByNumber(p.MoveTarget)
		if from.State == directory.Down || to.State != directory.Up {
			actions = append(actions, Propose{NewMoveAbort(i, p.MoveID), fmt.Sprint("abort move ", p.MoveID, " of shard ", i)})
		}
	}
	return actions
}

// traffic has the moves under way.
type traffic struct {
	total int
	pairs map[[2]directory.MemberNumber]bool
}

func (t *traffic) add(from, to directory.MemberNumber) {
	t.total++
	t.pairs[[2]directory.MemberNumber{from, to}] = true
}

// begins starts moves: at once if a shard must leave a member; for even numbers once the members have not
// changed for settleTime; for load once it has been uneven for slopeTime and there are no other moves.
func (c *Controller) begins(s *State, v View) (actions []Action) {
	shards, under := c.assigned(s, v)
	quiet := under.total == 0
	plan := s.planMoves(shards)
	c.slope(plan, v.Now)
	for _, m := range plan {
		if under.total >= MaxMoves {
			break
		}
		from, to := s.ByNumber(m.From), s.ByNumber(m.To)
		if from.DiskID != 0 && !v.Loads.room(s, m.Shard, to) {
			continue // it keeps the shard on its disk if it leaves
		}
		if s.MoveReducesReplication(from, to) && v.Now-c.changedAt < ReplicaWaitTimeout {
			continue // its copies are about to come, unless nobody has room for them
		}
		if !c.due(m.Why, s, v, quiet) || under.pairs[[2]directory.MemberNumber{m.From, m.To}] || !v.alive(from) || !v.alive(to) {
			continue
		}
		if levels(m) {
			c.loaded, c.loadedAt = true, v.Now
		}
		under.add(m.From, m.To)
		epoch := s.shards[m.Shard].Epoch
		c.begun = append(c.begun, begun{m.Shard, epoch, m.To, v.Now})
		entry := NewMoveBegin(m.Shard, epoch, to.ID)
		entry.GetMoveBegin().Why = uint32(m.Why)
		actions = append(actions, Propose{entry,
			fmt.Sprintf("move shard %d of epoch %d from %d to %d: %s", m.Shard, epoch, m.From, m.To, m.Why)})
	}
	return actions
}

// planFor returns the moves that are worth making. Commands count once numbers and sizes are even.
func (s *State) planMoves(shards []placement.Shard) []placement.Move {
	least := int64(directory.DefaultRebalanceOps)
	if text, ok := s.Setting("rebalance-min-ops"); ok {
		least, _ = strconv.ParseInt(text, 10, 64) // CONFIG SET has checked it
	}
	members := s.placeable()
	if plan := placement.Plan(shards, members, leastSlope); len(plan) > 0 || least <= 0 {
		return plan
	}
	return placement.Relief(shards, members, leastSlope, least)
}

// levels tells whether a move is one for load: for data or for commands.
func levels(m placement.Move) bool { return m.Why == placement.Load || m.Why == placement.Busy }

// slope updates since when the load has been uneven.
func (c *Controller) slope(plan []placement.Move, now int64) {
	is := slices.ContainsFunc(plan, levels)
	if is && !c.sloped {
		c.slopedAt = now
	}
	c.sloped = is
}

// due tells whether moves for this reason may begin.
func (c *Controller) due(why placement.Reason, s *State, v View, quiet bool) bool {
	switch settled := !s.paused && v.Now-c.changedAt >= settleTime; why {
	case placement.Evacuate:
		return true
	case placement.Even:
		return settled
	case placement.Load, placement.Busy:
		lasting := v.Now-c.slopedAt >= busyTime || why == placement.Load && v.Now-c.slopedAt >= slopeTime
		// Moves for load come in pairs, and do not mix with others. Those of one round begin at the same time.
		return settled && quiet && lasting && (!c.loaded || c.loadedAt == v.Now || v.Now-c.loadedAt >= loadTime)
	}
	return false // in the catalog every shard has an owner
}

// assigned returns the shards for placement.Plan, and the moves under way. A shard that is moving counts as its
// target's, unless the move is to be aborted.
func (c *Controller) assigned(s *State, v View) ([]placement.Shard, *traffic) {
	shards, under := make([]placement.Shard, len(s.shards)), &traffic{pairs: map[[2]directory.MemberNumber]bool{}}
	for i := range s.shards {
		p := &s.shards[i]
		shards[i] = placement.Shard{Primary: p.Primary, Load: v.Loads.Load(i), Work: v.Loads.work(i)}
		if p.PreferredPrimary != 0 { // it goes back without a move
			shards[i].Primary, shards[i].Pinned = p.PreferredPrimary, true
		}
		if p.MoveTarget == 0 {
			continue
		}
		under.add(p.Primary, p.MoveTarget)
		shards[i].Pinned = true
		if s.ByNumber(p.MoveTarget).State == directory.Up && s.ByNumber(p.Primary).State != directory.Down {
			shards[i].Primary = p.MoveTarget
		}
	}
	for _, b := range c.begun {
		under.add(s.shards[b.shard].Primary, b.to)
		shards[b.shard].Pinned = true
		if s.ByNumber(b.to) != nil {
			shards[b.shard].Primary = b.to
		}
	}
	return shards, under
}

// Plan returns the moves that a rebalance would make beyond those under way. loads may be nil.
func (s *State) Plan(loads *Loads) []placement.Move {
	shards, _ := new(Controller).assigned(s, View{Loads: loads})
	return s.planMoves(shards)
}
