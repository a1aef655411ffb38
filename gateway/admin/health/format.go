package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// DisplayName returns a node's name, or its number if it has no name.
func DisplayName(n *control.NodeStatus) string {
	if n.Name != "" {
		return n.Name
	}
	return fmt.Sprint("node ", n.Number)
}

func countIs(n int, noun string) string {
	if n == 1 {
		return "1 " + noun + " is"
	}
	return fmt.Sprintf("%d %ss are", n, noun)
}

// Plural joins n, an already formatted number, with the singular or plural form of noun.
func Plural(n, noun string) string {
	if n == "1" {
		return "1 " + noun
	}
	return n + " " + noun + "s"
}

// joinWords joins words into an English list, such as "a, b and c".
func joinWords(words []string) string {
	if last := len(words) - 1; last > 0 {
		return strings.Join(words[:last], ", ") + " and " + words[last]
	}
	return strings.Join(words, "")
}

func joinNames(nodes []*control.NodeStatus) string {
	var names []string
	for _, n := range nodes {
		names = append(names, DisplayName(n))
	}
	return joinWords(names)
}

// maxDetailedNodes is the number of nodes that one finding describes individually.
const maxDetailedNodes = 4

// alsoAffected returns a sentence, with a leading space, that counts the affected nodes beyond maxDetailedNodes. It
// returns "" if there are none.
func alsoAffected(nodes int) string {
	if nodes <= maxDetailedNodes {
		return ""
	}
	return " " + countIs(nodes-maxDetailedNodes, "more node") + " affected."
}

// namesAre returns the names of the nodes, followed by "is" or "are".
func namesAre(nodes []*control.NodeStatus) string {
	if len(nodes) == 1 {
		return joinNames(nodes) + " is"
	}
	return joinNames(nodes) + " are"
}

func selectNodes(st *control.ClusterStatus, match func(*control.NodeStatus) bool) (nodes []*control.NodeStatus) {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; match(n) {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

func unresponsiveNodes(st *control.ClusterStatus) []*control.NodeStatus {
	return selectNodes(st, func(n *control.NodeStatus) bool {
		return n.State == topology.Down.String() || n.State == control.Unreachable
	})
}

// dataNodeCount returns the number of nodes that are not witnesses.
func dataNodeCount(st *control.ClusterStatus) int {
	return len(selectNodes(st, func(n *control.NodeStatus) bool { return !n.Witness }))
}

// upDataNodes returns the nodes that are up and are not witnesses.
func upDataNodes(st *control.ClusterStatus) []*control.NodeStatus {
	return selectNodes(st, func(n *control.NodeStatus) bool { return n.State == topology.Up.String() && !n.Witness })
}

// leavingNodes returns the data nodes that are draining or drained, as opposed to restarting.
func leavingNodes(st *control.ClusterStatus) []*control.NodeStatus {
	return selectNodes(st, func(n *control.NodeStatus) bool {
		return n.State == topology.Leaving.String() && !n.Restarting && !n.Witness
	})
}

// unresponsiveTime says how long a node has been unresponsive, or returns "" if that is unknown or under a second. If
// its last heartbeat is unknown, the time at which it was marked down gives only a lower bound.
func unresponsiveTime(c *Cluster, n *control.NodeStatus) string {
	at, qualifier := n.LastHeartbeat, ""
	for _, f := range c.Status.Failovers {
		if at == 0 && f.From == n.Number && n.Since > 0 && f.At >= n.Since && f.UnresponsiveMillis > 0 {
			at = f.At - f.UnresponsiveMillis
		}
	}
	if at == 0 {
		at, qualifier = n.Since, "more than "
	}
	if at == 0 || c.Now-at < 1000 {
		return ""
	}
	return qualifier + FormatSeconds((c.Now-at)/1000)
}

func agoSuffix(c *Cluster, n *control.NodeStatus) string {
	if text := unresponsiveTime(c, n); text != "" {
		return " " + text + " ago"
	}
	return ""
}

// FormatSeconds formats a number of seconds in a single unit.
func FormatSeconds(seconds int64) string {
	switch {
	case seconds < 120:
		return fmt.Sprintf("%d s", seconds)
	case seconds < 2*3600:
		return fmt.Sprintf("%d min", seconds/60)
	case seconds < 2*24*3600:
		return fmt.Sprintf("%d h", seconds/3600)
	}
	return fmt.Sprintf("%d days", seconds/(24*3600))
}

// NameOf returns the display name of the node with the given number.
func NameOf(st *control.ClusterStatus, number topology.MemberNumber) string {
	if n := st.Node(number); n != nil {
		return DisplayName(n)
	}
	return topology.RemovedMemberName
}

// FormatCount formats a non-negative number with thousands separators.
func FormatCount(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", FormatCount(n/1000), n%1000)
}

// moveReasons maps the reason codes of control.MoveStatus to descriptions.
var moveReasons = map[string]string{
	"evacuate":     "a node is leaving",
	"restart":      "a node is restarting",
	"switchback":   "moving back after a restart",
	"slot_count":   "giving each node its share of the slots",
	"data_size":    "evening out data size",
	"command_load": "evening out command load",
	"repair":       "restoring the replication factor",
	"layout":       "spreading the copies over zones, disks and replica-spread nodes",
	"gather":       "gathering the shards on one node",
	"shard_size":   "the shard is too large",
	"shard_load":   "the shard is too busy",
}

// MoveReason describes why a shard moves, as a sentence fragment. code is a reason code from control.MoveStatus.
func MoveReason(code string) string { return cmp.Or(moveReasons[code], "requested by an operator") }

// FormatBytes formats a size with three digits, in powers of 1,000.
func FormatBytes(n float64) string {
	units := []string{"B", "KB", "MB", "GB", "TB"}
	i := 0
	for ; n >= 999.5 && i < len(units)-1; i++ {
		n /= 1000
	}
	return fmt.Sprintf("%.3g %s", n, units[i])
}
