package health

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/stats"
)

const (
	// A key is hot if it accounts for at least hotKeyFraction of all command time and keeps at least hotKeyMinCPU cores
	// busy.
	hotKeyFraction = 0.2
	hotKeyMinCPU   = 0.1
	// hotShardFactor is the multiple of the mean command rate above which a shard is hot.
	hotShardFactor = 2
)

// HotKeys merges the hot keys of all nodes and returns them with the most time-consuming first.
func HotKeys(nodes []stats.NodeReport) []stats.HotKey {
	var keys []stats.HotKey
	busy := 0.0
	for i := range nodes {
		keys, busy = append(keys, nodes[i].HotKeys...), busy+nodes[i].Vitals.KeyTime
	}
	return stats.SumKeys(keys, busy)
}

func checkHotKey(c *Cluster) *Finding {
	// A key's measured time includes time spent waiting for forwarded commands, so it can overstate CPU usage. Cap it
	// by the key's share of the busiest node's CPU.
	hot, cpu := HotKeys(c.Nodes), 0.0
	for i := range c.Nodes {
		if last := c.Nodes[i].History.Last(); last != nil {
			cpu = max(cpu, float64(last.Values[stats.CPU]))
		}
	}
	if len(hot) == 0 || hot[0].Fraction < hotKeyFraction || min(hot[0].Busy, hot[0].Fraction*cpu) < hotKeyMinCPU {
		return nil
	}
	k := &hot[0]
	f := warning("hot_key", fmt.Sprintf("One key accounts for %.0f%% of all command time.", 100*k.Fraction),
		fmt.Sprintf("%q is accessed %s times per second. It lives on one shard, so adding nodes will not help. Use "+
			"client-side caching (CLIENT TRACKING), or split it into several keys.",
			k.Name, FormatCount(int64(k.Calls))))
	f.Key = k.Name
	return f
}

// checkHotShard reports a shard that runs far more commands than the average. It reports nothing if a hot key already
// explains the load, or if some nodes have not reported, because the average would then be too low.
func checkHotShard(c *Cluster) *Finding {
	var busiest stats.Shard
	total := int64(0)
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Shards {
			if total += s.Rate; s.Rate > busiest.Rate {
				busiest = s
			}
		}
	}
	mean := float64(total) / float64(max(len(c.Status.Shards), 1))
	if busiest.Rate < topology.DefaultRebalanceOps || float64(busiest.Rate) <= hotShardFactor*mean ||
		len(c.Nodes) < len(upDataNodes(c.Status)) || checkHotKey(c) != nil || busiest.HotSlot != nil {
		return nil
	}
	return warning("hot_shard", fmt.Sprintf("Shard %d runs %.1f times the average number of commands.",
		busiest.Shard, float64(busiest.Rate)/mean),
		"A shard can use at most one CPU core. If auto-split is on, it splits once it uses half a core. If many keys "+
			"share one {tag}, spread them across several tags.")
}

// checkHotSlot reports a hot shard that a split would not relieve, unless a hot key already explains the load.
func checkHotSlot(c *Cluster) *Finding {
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Shards {
			if s.HotSlot != nil && checkHotKey(c) == nil {
				return heavySlotFinding("hot_slot", "commands of busy", s.Shard, s.HotSlot)
			}
		}
	}
	return nil
}

// checkLargeSlot reports an oversized shard that a split would not halve.
func checkLargeSlot(n *nodeStats) *Finding {
	for _, s := range n.Shards {
		if s.LargeSlot != nil {
			return heavySlotFinding("large_slot", "data of oversized", s.Shard, s.LargeSlot)
		}
	}
	return nil
}

func heavySlotFinding(name, what string, shard int, s *stats.HeavySlot) *Finding {
	f := warning(name, fmt.Sprintf("Slot %d has %.0f%% of the %s shard %d.", s.Slot, 100*s.Share, what, shard),
		fmt.Sprintf("A slot cannot be split, so adding nodes will not help. It holds %q. If that key has a hash tag "+
			"in braces, spread the keys with that tag across several tags. Otherwise, divide the key.", s.Key))
	f.Key = s.Key
	return f
}

func checkStalledTasks(c *Cluster) *Finding {
	if c.Stalled == "" {
		return nil
	}
	return warning("task_stalled", "A background task has made no progress for a minute.",
		c.Stalled+". It resumes automatically when it can. The log shows what it is waiting for; a common cause is a "+
			"node that is out of memory.")
}

func checkVersions(c *Cluster) *Finding {
	for i := range c.Nodes {
		if c.Nodes[i].Version != c.Nodes[0].Version {
			return warning("mixed_versions", "The nodes are running different versions.",
				"This is expected during a rolling upgrade. Finish the upgrade so that all nodes run the same version.")
		}
	}
	return nil
}
