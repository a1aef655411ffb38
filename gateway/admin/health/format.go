package health

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
)

// Called returns what people call a node.
func DisplayName(n *session.NodeStatus) string {
	if n.Name != "" {
		return n.Name
	}
	return fmt.Sprint("node ", n.Number)
}

func countIs(n int, what string) string {
	if n == 1 {
		return "1 " + what + " is"
	}
	return fmt.Sprintf("%d %ss are", n, what)
}

// Count is a number of things.
func Plural(n, what string) string {
	if n == "1" {
		return "1 " + what
	}
	return n + " " + what + "s"
}

func joinNames(nodes []*session.NodeStatus) string {
	var all []string
	for _, n := range nodes {
		all = append(all, DisplayName(n))
	}
	return strings.Join(all, ", ")
}

func unresponsiveNodes(st *session.ClusterStatus) (nodes []*session.NodeStatus) {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.State == topology.Down.String() || n.State == session.Unreachable {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// keepers returns how many nodes keep keys.
func dataNodeCount(st *session.ClusterStatus) (nodes int) {
	for i := range st.Nodes {
		if !st.Nodes[i].Witness {
			nodes++
		}
	}
	return nodes
}

// up returns the nodes that keep keys and are up.
func upDataNodes(st *session.ClusterStatus) (nodes []*session.NodeStatus) {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.State == topology.Up.String() && !n.Witness {
			nodes = append(nodes, n)
		}
	}
	return nodes
}

// heirs names the nodes that have a copy of what n has, and answer.
func promotionCandidates(st *session.ClusterStatus, n *session.NodeStatus) string {
	var all []*session.NodeStatus
	for _, number := range n.InSync {
		if c := st.Node(number); c != nil && c.State != session.Unreachable {
			all = append(all, c)
		}
	}
	return joinNames(all)
}

// silence returns for how many seconds a node has been silent, below 0 if nobody knows.
func unresponsiveSeconds(c *Cluster, n *session.NodeStatus) int64 {
	if at := cmp.Or(n.LastHeartbeat, n.Since); at > 0 {
		return max(c.Now-at, 0) / 1000
	}
	return -1
}

func agoSuffix(c *Cluster, n *session.NodeStatus) string {
	if s := unresponsiveSeconds(c, n); s >= 0 {
		return " " + FormatSeconds(s) + " ago"
	}
	return ""
}

func forSuffix(c *Cluster, n *session.NodeStatus) string {
	if s := unresponsiveSeconds(c, n); s >= 0 {
		return " for " + FormatSeconds(s)
	}
	return ""
}

// Span is a number of seconds in one unit.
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

// NameOf returns what people call the node with a number.
func NameOf(st *session.ClusterStatus, number topology.MemberNumber) string {
	return DisplayName(cmp.Or(st.Node(number), &session.NodeStatus{Number: number}))
}

// Exact is a number that is not negative, with commas between thousands.
func FormatCount(n int64) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", FormatCount(n/1000), n%1000)
}

// reasons are those of moves, by their names in session.MoveStatus.
var moveReasons = map[string]string{
	"evacuate": "a node leaves",
	"rest":     "a node restarts",
	"even":     "each node gets its share of the shards",
	"load":     "one node had much more data than the other",
	"busy":     "one node ran many more commands than the other",
}

// Reason says why a shard moves, as a part of a sentence. why is as in session.MoveStatus.
func MoveReason(why string) string { return cmp.Or(moveReasons[why], "somebody has asked for it") }
