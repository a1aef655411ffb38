package health

import (
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/gateway/node/config"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// FormatSetting formats the value of a setting. It adds quotes if the value is empty or has several words.
func FormatSetting(value string) string {
	if value == "" || strings.Contains(value, " ") {
		return strconv.Quote(value)
	}
	return value
}

// OwnValues describes the values of a setting in the flags or files of the data nodes that have reported, such as
// "300 on a and b; 0 on c".
func (c *Cluster) OwnValues(name string) string {
	return describeGroups(c.groupNodes(func(report *stats.NodeReport) string {
		return FormatSetting(settingOf(report, name).Own)
	}))
}

// settingOf returns a node's value of a setting. A report omits the settings that have their default.
func settingOf(report *stats.NodeReport, name string) stats.Setting {
	for _, s := range report.Vitals.Settings {
		if s.Name == name {
			return s
		}
	}
	standard := config.Defaults([]string{name})
	if len(standard) == 0 { // Only a node of a later version knows the setting.
		return stats.Setting{Name: name}
	}
	return stats.Setting{Name: name, Value: standard[1], Own: standard[1]}
}

// nodeGroup holds the nodes that have the same value of some property.
type nodeGroup struct {
	value string
	nodes []*control.NodeStatus
}

// groupNodes groups the data nodes by a property, skipping those that are down or have not reported. The smallest group
// comes first, because it is the likeliest to be wrong.
func (c *Cluster) groupNodes(property func(*stats.NodeReport) string) (groups []nodeGroup) {
	for _, n := range upDataNodes(c.Status) {
		report := c.report(n.Number)
		if report == nil {
			continue
		}
		value := property(report)
		i := slices.IndexFunc(groups, func(g nodeGroup) bool { return g.value == value })
		if i < 0 {
			i, groups = len(groups), append(groups, nodeGroup{value: value})
		}
		groups[i].nodes = append(groups[i].nodes, n)
	}
	slices.SortStableFunc(groups, func(a, b nodeGroup) int { return len(a.nodes) - len(b.nodes) })
	return groups
}

// describeGroups says which nodes have which value. It omits the nodes if there is only one group.
func describeGroups(groups []nodeGroup) string {
	if len(groups) == 1 {
		return groups[0].value
	}
	return listGroups(groups)
}

func listGroups(groups []nodeGroup) string {
	var parts []string
	for _, g := range groups[:min(len(groups), maxDetailedNodes)] {
		parts = append(parts, g.value+" on "+namesOrCount(g.nodes))
	}
	if len(groups) > maxDetailedNodes {
		parts = append(parts, "other values on the remaining nodes")
	}
	return strings.Join(parts, "; ")
}

// namesOrCount names the nodes, or only counts them if there are more than maxDetailedNodes.
func namesOrCount(nodes []*control.NodeStatus) string {
	if len(nodes) > maxDetailedNodes {
		return strconv.Itoa(len(nodes)) + " nodes"
	}
	return joinNames(nodes)
}
