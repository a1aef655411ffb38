package health

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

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
