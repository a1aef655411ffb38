package health

import (
	"slices"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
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

// comparableSettings returns the names of the settings that are not at their defaults and should be the same in the
// flags or files of all nodes. It omits those that have an override, because the flags and files then do not matter.
func (c *Cluster) comparableSettings() (names []string) {
	ignored := slices.Clone(config.MachineLimits)
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Vitals.Settings {
			if names = append(names, s.Name); s.Overridden {
				ignored = append(ignored, s.Name)
			}
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return slices.Contains(ignored, name) })
}

// checkSettings reports cluster-wide settings on which the flags or files of the data nodes disagree with each other,
// or with the value in force.
func checkSettings(c *Cluster) *Finding {
	var differing, details []string
	for _, name := range c.comparableSettings() {
		if detail := c.describeDisagreement(name); detail != "" {
			differing, details = append(differing, name), append(details, detail)
		}
	}
	if len(differing) == 0 {
		return nil
	}
	return warning("settings_differ", "The nodes disagree about "+joinWords(differing)+".",
		strings.Join(details, " ")+" That is expected during a rolling restart that changes a flag. Otherwise give "+
			"all nodes the same flags and files, or set one value for all of them with CONFIG SET.")
}

// describeDisagreement returns a sentence about a setting, or "" if the nodes agree on it.
func (c *Cluster) describeDisagreement(name string) string {
	inForce := c.groupNodes(func(r *stats.NodeReport) string { return FormatSetting(settingOf(r, name).Value) })
	if len(inForce) > 1 {
		return name + " is " + describeGroups(inForce) + "."
	}
	unnamed := false
	dissenting := slices.DeleteFunc(c.groupNodes(func(r *stats.NodeReport) string {
		s := settingOf(r, name)
		unnamed = unnamed || s.Unnamed
		switch {
		case !s.Differs:
			return ""
		case s.Own == stats.HiddenValue:
			return "another value"
		}
		return FormatSetting(s.Own)
	}), func(g nodeGroup) bool { return g.value == "" })
	prefix := "All nodes use " + name + " " + describeGroups(inForce) + ", but "
	switch {
	case len(dissenting) > 0:
		return prefix + "it is configured as " + listGroups(dissenting) + "."
	case unnamed:
		return prefix + "the nodes that were configured with it have left."
	}
	return ""
}
