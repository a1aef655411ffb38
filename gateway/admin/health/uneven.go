package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/stats"
)

// evenMemoryRatio is the lowest ratio of two memory limits that counts as even. Machines of one type differ a little.
const evenMemoryRatio = 0.9

// checkMemoryLimits reports data nodes whose memory limits differ. Every node receives an equal share of the data, so
// the memory beyond the smallest limit is never used.
func checkMemoryLimits(c *Cluster) *Finding {
	var limits []int64
	groups := c.groupNodes(func(report *stats.NodeReport) string {
		limit := cmp.Or(report.MemoryLimit, report.MachineMemory)
		limits = append(limits, limit)
		return formatMemory(limit)
	})
	if len(groups) < 2 || slices.Min(limits) == 0 ||
		float64(slices.Min(limits)) >= evenMemoryRatio*float64(slices.Max(limits)) {
		return nil
	}
	nodes := int64(len(upDataNodes(c.Status)))
	capacity := slices.Min(limits) * nodes / min(nodes, int64(max(1, c.Status.ReplicationFactor)))
	return warning("uneven_memory",
		"The nodes' memory limits differ, so the cluster can hold only about "+formatMemory(capacity)+" of data.",
		"The limits are "+describeGroups(groups)+". Every node receives an equal share of the keys and replicas, so "+
			"the smallest one is full while the others still have room. Give all nodes the same maxmemory and the "+
			"same amount of memory, or drain the smallest.")
}

// formatMemory formats a number of bytes in the units of maxmemory, which are powers of 1,024.
func formatMemory(bytes int64) string {
	if bytes >= 1000<<20 {
		return fmt.Sprintf("%.1f GiB", float64(bytes)/(1<<30))
	}
	return fmt.Sprintf("%.3g MiB", float64(bytes)/(1<<20))
}

// checkZones reports a cluster in which only some nodes have a zone. Witnesses count, because voters are spread over
// the zones too.
func checkZones(c *Cluster) *Finding {
	st := c.Status
	without := selectNodes(st, func(n *control.NodeStatus) bool { return n.Zone == "" })
	if len(without) == 0 || len(without) == len(st.Nodes) {
		return nil
	}
	return warning("missing_zone", "Only some nodes have a zone: there is none on "+namesOrCount(without)+".",
		"The cluster cannot tell which nodes fail together, so a shard and its replica, or most voters, may be in "+
			"the same zone. Restart each node that lacks a zone with --zone.")
}

// machineSettings lists the cluster-wide settings whose values follow from each machine's resources by default.
var machineSettings = []string{"maxmemory", "maxclients"}

// checkSettings reports cluster-wide settings that differ between the flags or files of the data nodes. It ignores a
// setting that has an override, which applies to all nodes alike.
func checkSettings(c *Cluster) *Finding {
	var names, differing, details []string
	ignored := slices.Clone(machineSettings)
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Vitals.Settings {
			if names = append(names, s.Name); s.Overridden {
				ignored = append(ignored, s.Name)
			}
		}
	}
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		groups := c.groupNodes(func(r *stats.NodeReport) string { return FormatSetting(settingOf(r, name).Value) })
		if len(groups) > 1 && !slices.Contains(ignored, name) {
			differing, details = append(differing, name), append(details, name+" is "+describeGroups(groups)+".")
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return warning("settings_differ", "The nodes disagree about "+joinWords(differing)+".",
		strings.Join(details, " ")+" The cluster's behavior therefore depends on which node has a key or a client. "+
			"Give all nodes the same flags and files, or set one value for all of them with CONFIG SET.")
}
