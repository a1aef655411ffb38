package health

import (
	"fmt"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/stats"
)

const (
	// hotPart is which part of all time one key may take, and hotBusy how many processors it must keep busy for anybody to care.
	hotKeyFraction = 0.2
	hotKeyMinCPU   = 0.1
	// hotTimes is how many times the mean of all shards one may run.
	hotShardFactor = 2
)

// Hot adds up what the nodes' clients ask for most.
func HotKeys(nodes []stats.Node) []stats.HotKey {
	var keys []stats.HotKey
	busy := 0.0
	for i := range nodes {
		keys, busy = append(keys, nodes[i].HotKeys...), busy+nodes[i].Vitals.KeyTime
	}
	return stats.SumKeys(keys, busy)
}

func checkHotKey(c *Cluster) *Finding {
	hot, cpu := HotKeys(c.Nodes), 0.0 // a key's time includes the way to its node, so the busiest node must show it too
	for i := range c.Nodes {
		if last := c.Nodes[i].History.Last(); last != nil {
			cpu = max(cpu, float64(last.Values[stats.CPU]))
		}
	}
	if len(hot) == 0 || hot[0].Fraction < hotKeyFraction || min(hot[0].Busy, hot[0].Fraction*cpu) < hotKeyMinCPU {
		return nil
	}
	k := &hot[0]
	f := warning("hot_key", fmt.Sprintf("One key takes %.0f %% of all time.", 100*k.Fraction),
		fmt.Sprintf("%q is asked for %s times a second. One shard has it, so more nodes do not help: let clients keep it (CLIENT TRACKING), or spread it over several keys.",
			k.Name, FormatCount(int64(k.Calls))))
	f.Key = k.Name
	return f
}

func checkHotShard(c *Cluster) *Finding {
	var busiest stats.Shard
	all := int64(0)
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Shards {
			if all += s.Rate; s.Rate > busiest.Rate {
				busiest = s
			}
		}
	}
	mean := float64(all) / float64(max(len(c.Status.Shards), 1))
	if busiest.Rate < topology.DefaultRebalanceOps || float64(busiest.Rate) <= hotShardFactor*mean || len(c.Nodes) < len(upDataNodes(c.Status)) || checkHotKey(c) != nil {
		return nil
	}
	return warning("hot_shard", fmt.Sprintf("Shard %d runs %.1f times its share of the commands.", busiest.Shard, float64(busiest.Rate)/mean),
		"A shard uses one processor at most. Other busy shards move away from its node by themselves. If many keys have the same {tag}, give them different ones.")
}

func checkStalledTasks(c *Cluster) *Finding {
	if c.Stalled == "" {
		return nil
	}
	return warning("stalled", "Some work has made no progress for a minute.",
		c.Stalled+". It goes on by itself when it can. The log says what it waits for: often a node has no room left.")
}

func checkVersions(c *Cluster) *Finding {
	for i := range c.Nodes {
		if c.Nodes[i].Version != c.Nodes[0].Version {
			return warning("versions", "The nodes are of different versions.",
				"That works while you upgrade them one after the other. New commands are there once all have them.")
		}
	}
	return nil
}
