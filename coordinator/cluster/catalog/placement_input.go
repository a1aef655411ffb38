package catalog

import (
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/coordinator/cluster/placement"
)

// placementCluster describes the cluster to package placement. A member's limit is its maxmemory. loads may be nil.
func (s *State) placementCluster(loads *Loads) placement.Cluster {
	c := placement.Cluster{
		Factor: s.ReplicationFactor(), Spread: int(s.intSetting("replica-spread", 0)), Dense: s.isDense(),
	}
	for i := range s.members {
		m, r := &s.members[i], loads.resourcesOf(s.members[i].Number)
		if m.Witness {
			continue
		}
		member := placement.Member{
			Number: m.Number, Zone: m.Zone, State: m.State, Restarting: m.Restarting, Persistent: m.DiskID != 0,
			Forced:   m.forced || m.DiskID == 0, // A member with a disk can keep a shard even if it shuts down.
			Capacity: r.Capacity(), Limit: r.MaxMemory, Evicts: r.Evicts, DiskFull: r.DiskFull,
			Avoid: loads.unusableBy(m.Number),
		}
		// The repair after a failover does not wait for the failed member, whose copies are out of date.
		if isDown(m) && m.Incarnation != 0 && !m.Leaving && loads.isLoading(m) {
			member.Restarting = true
		}
		if s.isQuarantined(m) && !m.Leaving {
			member.State, member.Restarting, member.Forced = max(m.State, topology.Leaving), false, false
		}
		c.Members = append(c.Members, member)
	}
	c.Shards = make([]placement.Shard, len(s.shards))
	for i := range s.shards {
		c.Shards[i] = s.placementShard(i, loads)
	}
	s.estimateLoads(c.Shards)
	return c
}

// placementShard describes shard i as it will be once its move has committed, or its preferred primary is back.
func (s *State) placementShard(i int, loads *Loads) placement.Shard {
	sh := &s.shards[i]
	first, count := s.slots.Range(i)
	p := placement.Shard{
		Primary: sh.Primary, Replicas: sh.Wanted, Holders: sh.InSync, Stale: sh.Stale,
		FirstSlot: first, Slots: int64(count), Load: loads.Load(i), OpsPerSec: loads.opsPerSec(i),
	}
	switch {
	case sh.PreferredPrimary != 0:
		p.Primary, p.Replicas = sh.PreferredPrimary, sh.Wanted.Without(sh.PreferredPrimary).With(sh.Primary)
		p.Pinned = true
	case sh.MoveTarget == 0:
		// A quarantined primary switches such shards over by itself, and all at once.
		p.Pinned = s.quarantine.Quarantine == topology.Quarantine{Member: sh.Primary} && sh.InSync.Len() > 1
	case sh.SplitAt != 0 || s.mustAbortMove(sh):
		p.Source, p.Pinned = sh.Primary, true
	default:
		p.Source, p.Primary, p.Replicas = sh.Primary, sh.MoveTarget, sh.MoveReplicas
	}
	return p
}

// planInput returns the input of a plan for the changes other than those that are running or have been proposed. A
// draining member avoids the targets of its failed moves.
func (s *State) planInput(loads *Loads, proposed []proposedMove, history *moveHistory) *PlanInput {
	autoSplit, _ := s.Setting("auto-split")
	in := &PlanInput{
		cluster: s.placementCluster(loads), autoSplit: autoSplit != "no", reported: true,
		minOps: s.intSetting("rebalance-min-ops", topology.DefaultRebalanceOps),
	}
	in.restoring = s.isRestoring() && hasLimits(in.cluster)
	for i := range in.cluster.Members {
		m := &in.cluster.Members[i]
		if m.State == topology.Leaving && !m.Restarting {
			m.Avoid = slices.Concat(m.Avoid, history.failedTargets(m.Number))
		}
	}
	for _, m := range proposed {
		switch sh := &in.cluster.Shards[m.Shard]; {
		case m.KeepsPrimary():
			sh.Replicas = m.Replicas
		case m.SplitAt != 0 || s.ByNumber(m.To) == nil:
			sh.Source, sh.Pinned = m.From, true
		default:
			sh.Source, sh.Primary, sh.Replicas = m.From, m.To, m.Replicas
		}
	}
	maxSize := s.intSetting("auto-split-size", DefaultSplitSize)
	for i := range in.cluster.Shards {
		load, ok := loads.current(s, i)
		in.reported = in.reported && ok
		if sh := &in.cluster.Shards[i]; ok && in.autoSplit {
			sh.Oversized, sh.Hot = load.Load >= maxSize, load.Hot && load.OpsPerSec >= minHotOpsPerSec
			sh.DataMedian, sh.OpsMedian = load.DataMedian, load.OpsMedian
		}
	}
	return in
}

// PlanInput returns the input of a plan for the next changes, other than those in progress. loads may be nil.
func (s *State) PlanInput(loads *Loads) *PlanInput { return s.planInput(loads, nil, &moveHistory{}) }

// intSetting returns the value of a numeric setting, or its default if the cluster has none.
func (s *State) intSetting(name string, value int64) int64 {
	if text, ok := s.Setting(name); ok {
		value, _ = strconv.ParseInt(text, 10, 64) // validated by CONFIG SET
	}
	return value
}
