package health

import (
	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/control"
	"slices"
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
		"The keys of a node without --dir, or with --appendonly no, can be lost when the whole cluster stops, even "+
			"cleanly. While all nodes are up, stop such a node with SIGTERM, which hands off its keys, and start it "+
			"again with a --dir and --appendonly yes. Do that for one node at a time.")
}

func hasNoLog(n *control.NodeStatus) bool { return !n.OnDisk && !n.Witness }

// startAdvice tells the operator to start the nodes that a quorum lacks. A node that is not persistent comes last,
// because its restart empties its shards even if another node has a replica of them on disk.
func startAdvice(st *control.ClusterStatus) string {
	var ephemeral []*control.NodeStatus
	for _, n := range unresponsiveNodes(st) {
		if st.Ephemeral(n) && n.Shards > 0 {
			ephemeral = append(ephemeral, n)
		}
	}
	if len(ephemeral) == 0 && slices.ContainsFunc(unresponsiveNodes(st), hasNoLog) {
		return "Start them, or repair the network. A node without --dir cannot vote after a restart, so it counts " +
			"as permanently lost once it has stopped."
	}
	if len(ephemeral) == 0 {
		return "Start them, or repair the network."
	}
	return "Repair the network, or start those that have their data on disk. " + namesAre(ephemeral) + " not " +
		"persistent, and restarting such a node can lose keys that removing it would keep, so wait for the quorum " +
		"and check the status again first."
}
