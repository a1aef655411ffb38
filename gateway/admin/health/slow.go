package health

import (
	"fmt"

	"github.com/troupedb/troupe/coordinator/cluster/catalog"
	"github.com/troupedb/troupe/gateway/node/control"
)

const keepsData = "Commands that need it are delayed. It keeps its shards and replicas, because "

// obstacleDetails explains why a slow node is not relieved.
var obstacleDetails = map[string]string{
	catalog.NoObstacle.String():         "The cluster is about to move its shards and replicas to other nodes.",
	catalog.ObstacleOverloaded.String(): keepsData + "its load would slow another node down too.",
	catalog.ObstacleOtherNode.String():  keepsData + "another node is quarantined, down or stopping.",
	catalog.ObstacleFewNodes.String():   keepsData + "the data would be left with one copy. Add a node.",
	catalog.ObstacleNoRoom.String():     keepsData + "the other nodes have no room for them. Add a node.",
	catalog.ObstaclePaused.String():     keepsData + "rebalancing is paused.",
}

// checkSlowNodes reports the nodes that are much slower than the others, or are quarantined because they were.
func checkSlowNodes(c *Cluster) (found *Finding) {
	for i := range c.Status.Nodes {
		if n := &c.Status.Nodes[i]; n.Slow != nil || n.Quarantined {
			found = found.merge(describeSlowNode(n).about(n))
		}
	}
	return found
}

func describeSlowNode(n *control.NodeStatus) *Finding {
	if n.Slow == nil {
		f := warning("slow_node", DisplayName(n)+" is quarantined, because it was much slower than the other nodes.",
			"It gets shards and replicas again once it has stayed fast for 30 seconds, or for up to an hour if this "+
				"has happened repeatedly.")
		return f.withAction("If the cause is fixed, end the wait", "TROUPE REBALANCE")
	}
	symptom, advice := "its responses are delayed by", " Check its machine's processors, CPU limit, swap and network."
	if n.Slow.Disk {
		symptom, advice = "its disk delays writes by", " Check its disk."
	}
	detail := obstacleDetails[n.Slow.Obstacle]
	if n.Quarantined {
		detail = "It is quarantined, so other nodes take over its shards and replicas until it has recovered. " +
			"Clients that are connected to it remain slow."
	}
	return warning("slow_node", fmt.Sprintf("%s is slow: %s %d ms, against %d ms on other nodes.",
		DisplayName(n), symptom, n.Slow.Millis, n.Slow.UsualMillis), detail+advice)
}
