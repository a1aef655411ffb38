package catalog

import (
	"cmp"
	"maps"

	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// The default and the least value of the auto-split-size setting, in bytes. A shard of the default size moves within
// seconds.
const (
	DefaultSplitSize = 2 << 30
	MinSplitSize     = 1 << 20
)

// minHotOpsPerSec is the least rate of commands at which a shard is split for its load. ShardLoad.Hot measures how long
// the shard's lock is held, which on an overloaded machine can be most of the time although the shard is nearly idle.
const minHotOpsPerSec = 100

// Delays before automatic splits, in milliseconds. They are longer than those of moves, because splits are permanent.
const (
	// splitSettleTime is how long membership must be stable before any split.
	splitSettleTime = 10_000
	// shrunkSettleTime applies instead to splits for balance, if the cluster has had more data nodes before. A node
	// without a disk leaves the cluster when it restarts, so the missing nodes may be about to return.
	shrunkSettleTime = 600_000
	// A shard's next split waits for minSplitBackoff after an abort. Each further abort doubles the delay.
	minSplitBackoff = 5000
	maxSplitBackoff = 300_000
)

// splitDelays holds how long a split must have been planned without interruption, by reason.
var splitDelays = map[placement.Reason]int64{
	placement.Load: sizeImbalanceTime, placement.Oversized: sizeImbalanceTime, placement.Hot: opsImbalanceTime,
}

// splitTimers decides when planned splits are due.
type splitTimers struct {
	stableSince int64                // when membership last changed
	dueAt       map[splitCause]int64 // for each planned split
	attempts    map[int]splitAttempt // by shard
	skipDelays  bool                 // the splits of the next plan are due at once
}

// splitCause identifies a planned split, whose boundary and target may vary with the measurements.
type splitCause struct {
	shard  int
	epoch  uint64
	reason placement.Reason
}

// splitAttempt is the latest split that was proposed for a shard. It has failed if it ends without a new epoch.
type splitAttempt struct {
	epoch               uint64
	lastActive, backoff int64
}

// observe updates the attempts from the current state.
func (t *splitTimers) observe(s *State, now int64) {
	maps.DeleteFunc(t.attempts, func(i int, a splitAttempt) bool { return a.epoch != s.shards[i].Epoch })
	if a, ok := t.attempts[s.splitting()]; ok {
		a.lastActive = now
		t.attempts[s.splitting()] = a
	}
}

// observePlan starts the delays of the splits that are new in the plan, and forgets the splits that it lacks.
func (t *splitTimers) observePlan(s *State, plan []placement.Move, now int64) {
	dueAt := map[splitCause]int64{}
	for _, m := range plan {
		cause := splitCause{m.Shard, s.shards[m.Shard].Epoch, m.Reason}
		dueAt[cause] = cmp.Or(t.dueAt[cause], now+splitDelays[m.Reason])
		if t.skipDelays {
			dueAt[cause] = now
		}
	}
	t.dueAt, t.skipDelays = dueAt, false
}

// expire ends all current delays, and those of the next plan.
func (t *splitTimers) expire(now int64) {
	t.stableSince, t.skipDelays = now-shrunkSettleTime, true
	clear(t.attempts)
}

// due reports whether a split of the last observed plan has waited long enough.
func (t *splitTimers) due(s *State, m placement.Move, now int64) bool {
	settle, last := int64(splitSettleTime), t.attempts[m.Shard]
	if (m.Reason == placement.Even || m.Reason == placement.Load) && s.dataNodes() < s.peakDataNodes {
		settle = shrunkSettleTime
	}
	return now >= max(t.stableSince+settle, last.lastActive+last.backoff,
		t.dueAt[splitCause{m.Shard, s.shards[m.Shard].Epoch, m.Reason}])
}

// recordAttempt records that a split of the shard is being proposed.
func (t *splitTimers) recordAttempt(shard int, epoch uint64, now int64) {
	backoff := min(max(2*t.attempts[shard].backoff, minSplitBackoff), maxSplitBackoff)
	t.attempts[shard] = splitAttempt{epoch, now, backoff}
}

// dataNodes returns the number of members that are not witnesses.
func (s *State) dataNodes() (count uint32) {
	for i := range s.members {
		if !s.members[i].Witness {
			count++
		}
	}
	return count
}

// beginSplit proposes the most urgent split that is due, provided that the cluster is steady, nothing is moving, and
// all shards have been reported since they last changed.
func (c *Controller) beginSplit(s *State, v View, p *Plan) []Action {
	c.splits.observePlan(s, p.splits, v.Now)
	if len(p.splits) == 0 || s.paused || c.isMoving(s) || !p.input.reported || !s.steady(v) ||
		c.snapshots.applies(s, v.Now) {
		return nil
	}
	for _, m := range p.splits {
		if c.splits.due(s, m, v.Now) && s.checkSplit(m.Shard, m.SplitAt) == Accepted {
			c.splits.recordAttempt(m.Shard, s.shards[m.Shard].Epoch, v.Now)
			return []Action{c.proposeMove(s, m, v.Now)}
		}
	}
	return nil
}

// steady reports whether all data nodes respond.
func (s *State) steady(v View) bool {
	return s.find(func(m *Member) bool { return !m.Witness && !(v.alive(m) && v.responsive(m)) }) == nil
}
