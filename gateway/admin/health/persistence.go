package health

import (
	"slices"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

// checkEphemeralNodes reports the data nodes that keep nothing on disk, if other data nodes do. It leaves out a node
// that has no shards and is not about to get any.
func checkEphemeralNodes(c *Cluster) *Finding {
	nodes := selectNodes(c.Status, func(n *control.NodeStatus) bool {
		return c.Status.Ephemeral(n) && (n.Shards > 0 || n.State == topology.Up.String())
	})
	if len(nodes) == 0 {
		return nil
	}
	return warning("ephemeral_nodes", namesAre(nodes)+" not persistent, unlike the other data nodes.",
		"The keys of a node without --dir, or whose log is off, can be lost when the whole cluster stops, even "+
			"cleanly. While all nodes are up, stop such a node with SIGTERM, which hands off its keys, and start it "+
			"again with a --dir and --appendonly yes. Do that for one node at a time.")
}

func hasNoLog(n *control.NodeStatus) bool { return !n.OnDisk && !n.Witness }

// startAdvice tells the operator to start the nodes that a quorum lacks.
func startAdvice(st *control.ClusterStatus) string {
	if slices.ContainsFunc(unresponsiveNodes(st), hasNoLog) {
		return "Start them, or repair the network. A node without --dir cannot vote after a restart, so it counts " +
			"as permanently lost once it has stopped."
	}
	return "Start them, or repair the network. A node that runs with an empty --dir counts as missing, so check " +
		"that their volumes are mounted."
}
