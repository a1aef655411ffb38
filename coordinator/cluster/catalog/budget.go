package catalog

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// Timings for memory, in milliseconds.
const (
	// evictionDelay is how long the members must be unchanged before a repair may evict keys. A node without a disk
	// leaves the cluster when it restarts.
	evictionDelay = 60_000
	// evictionDelayWithNodeDown replaces evictionDelay while a member is down or restarting.
	evictionDelayWithNodeDown = 600_000
	// maxMeasurementWait is how long steps wait for unmeasured members, before they use only the others.
	maxMeasurementWait = 3000
)

// budgeting is what a Controller knows about the members' memory.
type budgeting struct {
	steps      []placement.Step // of the latest plan, even if that is out of date
	budgets    map[topology.MemberNumber]*placement.Budget
	measuredAt int64 // when isMeasured was last true, or else when the term began
}

// Budget returns the budget of m, which may be nil, as of the last call to Decide. The caller must not modify it.
func (c *Controller) Budget(m *Member) placement.Budget {
	if m == nil || c.memory.budgets[m.Number] == nil {
		return placement.Budget{}
	}
	return *c.memory.budgets[m.Number]
}

// updateBudgets decides whether the next plan may evict keys, and computes the members' budgets.
func (c *Controller) updateBudgets(s *State, v View, in *PlanInput) {
	delay := int64(evictionDelay)
	if s.find(func(m *Member) bool { return !m.Witness && (m.State == topology.Down || m.Restarting) }) != nil {
		delay = evictionDelayWithNodeDown
	}
	in.cluster.MayEvict = v.Now-c.membersChangedAt >= delay && lacksCopies(in.cluster) &&
		slices.ContainsFunc(in.cluster.Members, func(m placement.Member) bool { return m.Evicts })
	if v.LacksOwnReport || hasLimits(in.cluster) {
		markUnmeasured(in.cluster, v.Loads)
	}
	c.memory.budgets = in.cluster.Budgets(c.memory.steps)
	if isMeasured(in.cluster) {
		c.memory.measuredAt = v.Now
	}
	if i := s.splitting(); i >= 0 { // A member that holds the parent already counts the child's keys.
		sh := &s.shards[i]
		for _, n := range sh.MoveReplicas.With(sh.MoveTarget).Members() {
			if b := c.memory.budgets[n]; b != nil && !sh.InSync.Contains(n) {
				b.Reserve(sh.SplitAt, s.upperShare(i, sh.SplitAt, v.Loads.Load(i)))
			}
		}
	}
}

// lacksCopies reports whether c may need a repair.
func lacksCopies(c placement.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m placement.Member) bool { return m.State != topology.Up }) ||
		slices.ContainsFunc(c.Shards, func(s placement.Shard) bool { return s.Holders.Len() < c.Factor })
}

func hasLimits(c placement.Cluster) bool {
	return slices.ContainsFunc(c.Members, func(m placement.Member) bool { return m.Limit > 0 })
}

// markUnmeasured marks the members that would appear to have more room than they do, because they have not reported
// their limit since they started, or hold a shard whose primary is still loading it.
func markUnmeasured(c placement.Cluster, loads *Loads) {
	holdsUnknown := map[topology.MemberNumber]bool{}
	for i := range c.Shards {
		if s := &c.Shards[i]; s.Load == 0 {
			for _, n := range s.Holders.With(s.Replicas.Members()...).Members() {
				holdsUnknown[n] = true
			}
		}
	}
	for i := range c.Members {
		m := &c.Members[i]
		m.Unmeasured = m.State == topology.Up &&
			(loads.resourcesOf(m.Number) == Resources{} || m.Limit > 0 && holdsUnknown[m.Number])
	}
}

func isMeasured(c placement.Cluster) bool {
	return !slices.ContainsFunc(c.Members, func(m placement.Member) bool { return m.Unmeasured })
}

// trusts reports whether c may be planned.
func (b *budgeting) trusts(c placement.Cluster, now int64) bool {
	return isMeasured(c) || now-b.measuredAt >= maxMeasurementWait
}

// estimateLoads gives the mean load per slot to the shards that this leader has had no report of, and whose primary is
// down. Their replicas would otherwise appear to use no memory.
func (s *State) estimateLoads(shards []placement.Shard) {
	var load, slots float64
	for i := range shards {
		if sh := &shards[i]; sh.Load > 0 {
			load, slots = load+float64(sh.Load), slots+float64(sh.Slots)
		}
	}
	for i := range shards {
		if sh := &shards[i]; sh.Load == 0 && slots > 0 && !s.isNotDown(s.shards[i].Primary) {
			sh.Load = int64(load / slots * float64(sh.Slots))
		}
	}
}
