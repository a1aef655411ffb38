package clustercmd

import (
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/cmd/troupe/internal/cli"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// maxListedNodes is the largest cluster for which the status lists every node by default. A longer table would push the
// findings off the screen.
const maxListedNodes = 32

// selectNodes divides the nodes into those that get a line of their own and those that are only summarized.
func (v *statusView) selectNodes(
	st *control.ClusterStatus, reports []stats.NodeReport,
) (listed, omitted []*control.NodeStatus) {
	for _, n := range sortedNodes(st.Nodes) {
		typical := (n.Shards > 0) == (st.Placement.Hub == 0) // In a dense cluster, only the hub has shards.
		ordinary := n.State == topology.Up.String() && n.Stall == "" && !n.BadDisk && !n.Restarting && typical &&
			n.Slow == nil && !n.Quarantined &&
			len(n.Syncing) == 0 && !lacksReport(n, reports) && !st.Ephemeral(n) &&
			!slices.ContainsFunc(shardsOf(st, n), func(s *control.ShardStatus) bool { return s.UnderReplicated })
		if ordinary && n.Number != st.Self && len(st.Nodes) > maxListedNodes && !v.allNodes {
			omitted = append(omitted, n)
		} else {
			listed = append(listed, n)
		}
	}
	return listed, omitted
}

// formatUsage compares the size of a node's shards and replicas with its capacity.
func formatUsage(n *control.NodeStatus) string {
	if n.Capacity == 0 || n.State == topology.Down.String() {
		return "-"
	}
	text := fmt.Sprintf("%d%% of %s", percentFull(n), cli.FormatBytes(float64(n.Capacity)))
	if percent := 100 * n.Incoming / n.Capacity; percent > 0 {
		text += fmt.Sprintf(" (+%d%% planned)", percent)
	}
	return text
}

// percentFull returns how much of its capacity a node uses, or control.Unknown.
func percentFull(n *control.NodeStatus) int64 {
	if n.Capacity == 0 {
		return control.Unknown
	}
	return int64(math.Round(100 * float64(n.Bytes) / float64(n.Capacity)))
}

// lacksReport reports whether n should be among the nodes that have reported, but is not.
func lacksReport(n *control.NodeStatus, reports []stats.NodeReport) bool {
	return n.State == topology.Up.String() && !n.Witness && len(reports) > 0 &&
		!slices.ContainsFunc(reports, func(r stats.NodeReport) bool { return r.Number == int(n.Number) })
}

// summarizeNodes writes one line for the nodes that the table omits.
func summarizeNodes(w io.Writer, nodes []*control.NodeStatus) {
	if len(nodes) == 0 {
		return
	}
	var shards, keys, full []int64
	for _, n := range nodes {
		shards, keys = append(shards, int64(n.Shards)), append(keys, n.Keys)
		full = append(full, percentFull(n))
	}
	usage := ""
	if !slices.Contains(full, control.Unknown) {
		usage = ", " + formatSpread(full) + "% full"
	}
	fmt.Fprintf(w, "Also up: %s with %s shards and %s keys each%s. Add --nodes to list them.\n",
		cli.Plural(len(nodes), "node"), formatSpread(shards), formatSpread(keys), usage)
}

// formatSpread formats the lowest and the highest of some counts, which may be control.Unknown.
func formatSpread(counts []int64) string {
	switch low, high := slices.Min(counts), slices.Max(counts); low {
	case control.Unknown:
		return "an unknown number of"
	case high:
		return cli.FormatCount(low)
	default:
		return cli.FormatCount(low) + " to " + cli.FormatCount(high)
	}
}
