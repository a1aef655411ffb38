package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// partitionMillis is how long a node must be unreachable, while still considered up, before that counts as a partition.
// A failed node would have been marked down by then.
const partitionMillis = 5000

// partition is a loss of connectivity from one node to another while both are up.
type partition struct {
	from, to *control.NodeStatus
	millis   int64
}

// partitions returns the partitions that the nodes report. Without quorum it returns nil, because the status cannot
// tell which nodes are up.
func (c *Cluster) partitions() (found []partition) {
	st := c.Status
	for i := range c.Nodes {
		from := st.Node(topology.MemberNumber(c.Nodes[i].Number))
		if from == nil || from.State == topology.Down.String() || !st.Quorum {
			continue
		}
		for j := range st.Nodes {
			to := &st.Nodes[j]
			if millis := c.Nodes[i].Vitals.Unreachable[int(to.Number)]; millis >= partitionMillis &&
				to.State != topology.Down.String() {
				found = append(found, partition{from, to, millis})
			}
		}
	}
	return found
}

// partitionedFrom reports whether node n is up but unreachable from the node that produced the status.
func (c *Cluster) partitionedFrom(n topology.MemberNumber) bool {
	return slices.ContainsFunc(c.partitions(), func(p partition) bool {
		return p.from.Number == c.Status.Self && p.to.Number == n
	})
}

// checkPartitions reports nodes that are up but cannot reach each other.
func checkPartitions(c *Cluster) *Finding {
	partitions := c.partitions()
	if len(partitions) == 0 {
		return nil
	}
	var pairs []string
	for i, p := range partitions {
		switch reverse := slices.IndexFunc(partitions, func(o partition) bool {
			return o.from == p.to && o.to == p.from
		}); {
		case reverse < 0:
			pairs = append(pairs, fmt.Sprintf("%s has been unable to reach %s for %s",
				DisplayName(p.from), DisplayName(p.to), FormatSeconds(p.millis/1000)))
		case reverse > i:
			pairs = append(pairs, fmt.Sprintf("%s and %s have been unable to reach each other for %s",
				DisplayName(p.from), DisplayName(p.to), FormatSeconds(p.millis/1000)))
		}
	}
	summary := pairs[0] + ", although both are up."
	if len(pairs) > 1 {
		summary = "Network partition between nodes that are up: " + strings.Join(pairs, "; ") + "."
	}
	advice := "Check the routes and firewalls. The cluster recovers automatically once the network does."
	var nodes []string
	for _, p := range partitions {
		nodes = append(nodes, DisplayName(p.from), DisplayName(p.to))
		if reason := c.report(p.from.Number).Vitals.Rejections[int(p.to.Number)]; reason != "" {
			advice = "Correct the credentials of the nodes, because their handshake fails: " + reason + "."
		}
	}
	return &Finding{
		Name: "network_partition", Level: Critical, Summary: summary, Nodes: nodes,
		Detail: "Clients of one node get CLUSTERDOWN for keys on the other, and all clients get it for keys in a " +
			"transaction that was in progress between them. Their replicas of each other are rebuilt on other nodes, " +
			"and there is no failover. " + advice,
	}
}

// checkSecondCluster reports a second cluster with the same name, which clients may reach through the same addresses.
func checkSecondCluster(n *nodeStats) *Finding {
	if n.Vitals.SecondCluster == "" {
		return nil
	}
	return &Finding{Name: "second_cluster", Level: Critical,
		Summary: "Another cluster has the same name, so clients may be writing to either of them.",
		Detail: n.name + " is in contact with its node " + n.Vitals.SecondCluster + ". Clusters cannot be " +
			"merged. Keep clients away from the wrong one, save its keys if you need them, and stop it."}
}
