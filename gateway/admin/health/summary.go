package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// healthyFinding returns the finding for a cluster that raises no alert. The finding describes which failures the
// cluster tolerates. Its summary says that no action is needed only if the detail contains no caveat or suggestion.
func healthyFinding(c *Cluster) Finding {
	const available = "All data is available."
	st := c.Status
	shards, nodes := countIs(len(st.Shards), "shard"), len(nodesWithData(st))
	replicated := fmt.Sprintf("%s available, with a replication factor of %d.", shards, st.ReplicationFactor)
	if empty := dataNodeCount(st) - nodes; empty > 0 && st.Placement.Hub == 0 {
		replicated += " " + countIs(empty, "node") + " still empty."
	}
	f := Finding{Name: "healthy", Level: OK, Summary: "The cluster is healthy. No action is needed."}
	switch voter, zone, crowded := quorumCriticalNode(st), quorumCriticalZone(st), zoneLimitingVoters(st); {
	case drainMessage(c) != "":
		f.Summary, f.Detail = available, drainMessage(c)+" "+shards+" served by the other nodes."
	case dataNodeCount(st) < 2 && c.totalKeys() == 0 && len(c.Nodes) > 0:
		return Finding{Name: "empty", Level: Unused, Summary: "The cluster is ready and empty.",
			Detail: "Connect with any Redis client. A single node has no redundancy; start a second node to enable " +
				"replication."}
	case dataNodeCount(st) < 2:
		f.Summary = "The cluster is healthy."
		f.Detail = shards + " served by a single node. Start a second node to enable replication."
	case st.ReplicationFactor < 2:
		f.Summary = "The cluster is healthy, but replication is off."
		f.Detail = shards + " available. If a node fails, its keys become unavailable or are lost."
		f.withAction("Enable replication", "CONFIG SET replication-factor 2")
	case slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return len(s.Syncing) > 0 }):
		f.Summary, f.Detail = available, replicated+" New replicas are still syncing."
	case voter != nil && len(st.Nodes) > 2:
		f.Summary = available
		f.Detail = fmt.Sprintf("%s Losing %s would lose quorum until more nodes become voters, which happens "+
			"automatically.", replicated, DisplayName(voter))
	case voter != nil:
		f.Summary = "The cluster is healthy, but losing " + DisplayName(voter) + " would lose quorum."
		f.Detail = fmt.Sprintf("%s Add a third node, or a witness with `%s --witness`.", replicated, st.JoinCommand)
	case zone != "":
		f.Summary = "The cluster is healthy, but losing zone " + zone + " would lose quorum."
		f.Detail = replicated + faultTolerance(st) + " To tolerate the loss of a zone, spread " +
			"the nodes evenly over at least three zones."
	case crowded != "":
		f.Summary = "The cluster is healthy, but losing two of its three voters would lose quorum."
		f.Detail = fmt.Sprintf("%s%s Only three nodes vote, because zone %s would otherwise have a majority. To get "+
			"five voters, add a node or a witness outside zone %[3]s.", replicated, faultTolerance(st), crowded)
	default:
		f.Detail = replicated + faultTolerance(st)
	}
	if unreported := c.unreportedNodes(); len(unreported) > 0 {
		f.Summary = "No problems were found, but some checks are incomplete."
		f.Detail += " There is no recent report on memory, disk and clients from " + joinNames(unreported) + "."
	}
	return f
}

// faultTolerance says how many nodes of a healthy, replicated cluster can fail at once. Both the replicas and the
// voters limit that number. It is at most two, because there are at most five voters.
func faultTolerance(st *control.ClusterStatus) string {
	const one = " Any one node can fail without data loss."
	hasOneReplica := func(s control.ShardStatus) bool { return len(s.InSync) < 2 }
	switch spareVoters := (len(st.Voters) - 1) / 2; {
	case st.ReplicationFactor < 3 || slices.ContainsFunc(st.Shards, hasOneReplica):
		return one
	case spareVoters < 2:
		return fmt.Sprintf("%s Two failures would leave a copy of every key, but could lose quorum, because the "+
			"cluster has %d voters and would need five.", one, len(st.Voters))
	}
	return " Any two nodes can fail without data loss."
}

// nodesWithData returns the nodes that are up and hold a shard, either as its primary or as an in-sync replica.
func nodesWithData(st *control.ClusterStatus) []*control.NodeStatus {
	return slices.DeleteFunc(upDataNodes(st), func(n *control.NodeStatus) bool {
		return n.Shards == 0 && !slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool {
			return slices.Contains(s.InSync, n.Number)
		})
	})
}

// drainMessage says which drained nodes are safe to stop and which are not yet. It returns "" if no node is drained.
func drainMessage(c *Cluster) string {
	st := c.Status
	var safe, needed, importing []*control.NodeStatus
	for _, n := range leavingNodes(st) {
		switch {
		case n.Shards == 0 && len(st.AwaitingReplicas(n)) > 0:
			needed = append(needed, n)
		case st.Drained(n) && c.RunsImport(n):
			importing = append(importing, n)
		case st.Drained(n):
			safe = append(safe, n)
		}
	}
	var sentences []string
	if len(safe) > 0 {
		sentences = append(sentences, namesAre(safe)+" drained and safe to stop. A restart undoes the drain.")
	}
	if len(needed) > 0 {
		sentences = append(sentences,
			"Do not stop "+joinNames(needed)+" yet: some shards are not fully replicated on the other nodes.")
	}
	if len(importing) > 0 {
		sentences = append(sentences, "Do not stop "+joinNames(importing)+" yet: it runs the import.")
	}
	return strings.Join(sentences, " ")
}

func (c *Cluster) totalKeys() (keys int64) {
	for i := range c.Nodes {
		for _, s := range c.Nodes[i].Shards {
			keys += s.Keys
		}
	}
	return keys
}

// quorumCriticalNode returns a voter whose loss would leave the catalog without quorum, or nil if there is none.
func quorumCriticalNode(st *control.ClusterStatus) *control.NodeStatus {
	var voters []*control.NodeStatus
	for _, n := range st.Voters {
		if v := st.Node(n); v != nil && v.State == topology.Up.String() {
			voters = append(voters, v)
		}
	}
	if len(voters) == 0 || len(voters)-1 > len(st.Voters)/2 {
		return nil
	}
	return voters[0]
}

// quorumCriticalZone returns a zone whose loss would leave the catalog without quorum. It returns "" if there is none,
// or if all nodes are in one zone, because such a cluster is not meant to survive the loss of a zone.
func quorumCriticalZone(st *control.ClusterStatus) string {
	voters := map[string]int{}
	for _, number := range st.Voters {
		n := st.Node(number)
		if n == nil || n.Zone == "" {
			continue
		}
		elsewhere := func(other control.NodeStatus) bool { return other.Zone != n.Zone }
		if voters[n.Zone]++; 2*voters[n.Zone] >= len(st.Voters) && slices.ContainsFunc(st.Nodes, elsewhere) {
			return n.Zone
		}
	}
	return ""
}

// zoneLimitingVoters returns the zone because of which a cluster of five or more nodes has only three voters, or "".
// That zone has all nodes but two, so it would have three of five voters.
func zoneLimitingVoters(st *control.ClusterStatus) string {
	nodes := map[string]int{}
	for i := range st.Nodes {
		nodes[st.Nodes[i].Zone]++
	}
	if len(st.Voters) != 3 || len(nodes) != 3 {
		return ""
	}
	for zone, count := range nodes {
		if count >= 3 && count == len(st.Nodes)-2 {
			return zone
		}
	}
	return ""
}
