package health

// checkStalledNodes reports the nodes on which an event loop or a shard is blocked.
func checkStalledNodes(c *Cluster) (found *Finding) {
	for i := range c.Status.Nodes {
		if n := &c.Status.Nodes[i]; n.Stall != "" {
			found = found.merge(&Finding{
				Name: "node_stalled", Level: Critical, Summary: DisplayName(n) + " is stalled: " + n.Stall + ".",
				Detail: "Commands that need it are blocked. After stall-timeout seconds the node gives up its lease " +
					"and its replicas take over, unless it is the only voter. If it does not recover, restart it, " +
					"but only if it has --dir or an in-sync replica, because its keys would otherwise be lost.",
				Nodes: []string{DisplayName(n)},
			})
		}
	}
	return found
}
