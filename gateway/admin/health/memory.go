package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
	"github.com/troupedb/troupe/shard/data"
)

// checkOutOfMemory reports the nodes that are refusing writes because they have reached maxmemory.
func checkOutOfMemory(c *Cluster) *Finding {
	full := c.nodesReporting(func(v *stats.Vitals) bool { return v.Memory.Exhausted })
	if len(full) == 0 {
		return nil
	}
	f := &Finding{Name: "out_of_memory", Level: Critical,
		Summary: namesAre(full) + " out of memory and refusing writes.",
		Detail: "Writes that need memory there fail with an OOM error, because maxmemory is reached and no key can " +
			"be evicted. Reads and deletions still work. Raise maxmemory, delete keys, or add a node."}
	return f.about(full...)
}

// ReplicaMayNotFit reports whether a replica that lacks shards of the primary appears to be waiting for memory. Nodes
// do not report that directly, so this is an estimate: the primary is not running a full sync, and the missing shards
// would take the replica's node over maxmemory.
func (c *Cluster) ReplicaMayNotFit(primary, replica topology.MemberNumber) bool {
	source, target := c.report(primary), c.report(replica)
	if source == nil || target == nil || target.Vitals.Memory.MaxMemory == 0 ||
		slices.ContainsFunc(source.Jobs, func(j stats.Job) bool { return j.Name == "Full sync" }) {
		return false
	}
	missing := int64(0)
	for _, s := range source.Shards {
		if s.Shard < len(c.Status.Shards) && slices.Contains(c.Status.Shards[s.Shard].Syncing, replica) {
			missing += s.Bytes
		}
	}
	last := target.History.Last()
	return missing > 0 && last != nil &&
		int64(last.Values[stats.Memory])+missing > target.Vitals.Memory.MaxMemory
}

// crowdedReplicas returns the nodes that should receive any of the given shards, but appear to be waiting for memory.
func (c *Cluster) crowdedReplicas(shards []*control.ShardStatus) []*control.NodeStatus {
	return selectNodes(c.Status, func(n *control.NodeStatus) bool {
		return slices.ContainsFunc(shards, func(s *control.ShardStatus) bool {
			return slices.Contains(s.Syncing, n.Number) && c.ReplicaMayNotFit(s.Primary, n.Number)
		})
	})
}

// SyncWaitsForMemory reports whether some shard appears to lack a new replica because no memory is free for it. Nobody
// can say then when the full syncs will end.
func (c *Cluster) SyncWaitsForMemory() bool {
	return slices.ContainsFunc(c.Status.Shards, func(s control.ShardStatus) bool {
		return s.NoRoom || slices.ContainsFunc(s.Syncing, func(replica topology.MemberNumber) bool {
			return c.ReplicaMayNotFit(s.Primary, replica)
		})
	})
}

// checkMemoryPressure reports nodes that are running out of memory, or that lack the memory for a replacement replica.
func checkMemoryPressure(c *Cluster) *Finding {
	found := perNode(checkMemory)(c)
	var replacing []*control.ShardStatus // If replicas are missing, checkUnderReplicated reports the cause.
	for i := range c.Status.Shards {
		if s := &c.Status.Shards[i]; len(s.Syncing) > 0 && !s.UnderReplicated {
			replacing = append(replacing, s)
		}
	}
	for _, n := range c.crowdedReplicas(replacing) {
		if !c.report(n.Number).Vitals.Evicts { // A cache eventually evicts keys to accept the replica.
			found = found.merge(warning("memory", "A replacement replica may not fit on "+DisplayName(n)+".",
				"The previous replica is kept until its replacement is in sync. Raise maxmemory, or delete keys.",
			).about(n))
		}
	}
	return found
}

// checkMemory warns about a node that is running out of memory, and says what will happen when it does.
func checkMemory(n *nodeStats) *Finding {
	m := &n.Vitals.Memory
	if m.Exhausted {
		return nil // checkOutOfMemory reports it.
	}
	used, limit, detail := float64(n.last[stats.Memory]), float64(n.MemoryLimit), maxMemoryDetail(m.Policy)
	// maxmemory protects the node only if it is below the physical limit: the container's limit or the machine's
	// memory.
	switch physical := cmp.Or(m.Container, n.MachineMemory); {
	case n.MemoryLimit == 0 || physical > 0 && n.MemoryLimit >= physical:
		used, limit, detail = max(used, float64(m.Resident)), float64(physical), noMaxMemoryDetail(m)
	case n.Vitals.Evicts: // Being full is the normal state of a cache.
		return nil
	}
	switch {
	case limit == 0:
	case used >= usageThreshold*limit:
		return warning("memory", fmt.Sprintf("%s has used %.0f%% of its memory.", n.name, 100*used/limit), detail)
	case used+n.Vitals.Growth*memoryForecast.Seconds() > limit:
		return warning("memory", fmt.Sprintf("At the current growth rate, %s will run out of memory in %s.",
			n.name, FormatSeconds(int64((limit-used)/n.Vitals.Growth))), detail)
	}
	return nil
}

func maxMemoryDetail(policy string) string {
	const advice = " Raise maxmemory, or add a node to take over some of its keys."
	if strings.HasPrefix(policy, "volatile") {
		return "At maxmemory it evicts keys that have a TTL, and refuses writes when none are left." + advice
	}
	return "At maxmemory it refuses writes with an OOM error." + advice
}

func noMaxMemoryDetail(m *stats.MemoryVitals) string {
	place, cause := "machine", "maxmemory is 0"
	if m.Container > 0 {
		place = "container"
	}
	if m.MaxMemory > 0 {
		cause = "maxmemory is not below the memory of its " + place
	}
	return "Because " + cause +
		", it will neither evict keys nor refuse writes. The operating system will kill it when the " +
		place + " runs out of memory. Set maxmemory to about 70% of that memory, or add a node."
}

// shardWarnUtilization is the fraction of a shard's capacity at which checkShardCapacity starts to warn.
const shardWarnUtilization = 0.75

// checkShardCapacity reports a shard that is near its maximum size. That limit applies however much memory is free.
func checkShardCapacity(n *nodeStats) *Finding {
	m := &n.Vitals.Memory
	detail := fmt.Sprintf("A shard holds at most %d GiB of keys and small values. A full shard refuses writes with an "+
		"OOM error, and still serves reads and deletions. Delete keys, or split the shard with TROUPE SPLIT %d.",
		data.Capacity>>30, m.FullestShard)
	switch {
	case m.ShardUtilization >= 1:
		return &Finding{Name: "shard_full", Level: Critical,
			Summary: fmt.Sprintf("Shard %d on %s is full.", m.FullestShard, n.name), Detail: detail}
	case m.ShardUtilization >= shardWarnUtilization:
		return warning("shard_full",
			fmt.Sprintf("Shard %d on %s is %.0f%% full.", m.FullestShard, n.name, 100*m.ShardUtilization), detail)
	}
	return nil
}
