package health

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
)

func checkQuorum(c *Cluster) *Finding {
	st := c.Status
	if self := st.Node(st.Self); st.Quorum || self != nil && self.Stall != "" && len(unresponsiveNodes(st)) == 0 {
		return nil // A stalled node gives up its lease deliberately, and checkStalledNodes reports that.
	}
	if st.Missing == nil && len(st.Waiting) > 0 {
		return nil // The node has not joined yet, and checkWaitingNodes says why.
	}
	m := cmp.Or(st.Missing, &control.MissingStatus{})
	missing := cmp.Or(joinNames(unresponsiveNodes(st)), strings.Join(m.Nodes, ", "))
	f := &Finding{Name: "no_quorum", Level: Critical, Summary: "This node has lost quorum."}
	f.about(unresponsiveNodes(st)...)
	lostCatalog := ""
	if len(m.WithoutCatalog) > 0 {
		lostCatalog = "The directory catalog/ is missing from the --dir of " + strings.Join(m.WithoutCatalog, ", ") +
			", and a node cannot vote without it. "
	}
	label := "Recover without them"
	switch {
	case m.Rejection != "":
		f.Detail = "It is not serving any keys: " + m.Rejection + "."
		return f
	case st.LacksCatalog() && m.Newest != nil:
		f.Detail = lostCatalog + "Start all nodes that still have their data. If that does not restore quorum, run `" +
			m.Newest.RecoverCommand() + "`, because " + m.Newest.Name + " has the catalog. That keeps the data of " +
			"every running node."
		return f
	case m.Electing:
		f.Detail = "It is not serving any keys. Enough nodes are reachable, so a leader election is in progress, " +
			"the machines or their disks are overloaded, or this node has not joined yet. Its log says more."
		return f
	case missing != "":
		f.Detail = lostCatalog + "It will not serve any keys until enough of these nodes return: " + missing + ". " +
			startAdvice(st)
		if m.Refusal != "" {
			f.Detail += " A recovery without them is not possible: " + m.Refusal + "."
			return f
		}
		f.Detail += " Recover without them only if they are permanently lost, because that can lose data."
	case lostCatalog != "":
		f.Detail = lostCatalog + "All nodes are running, so a recovery keeps their data and gives them a new catalog."
		label = "Recover"
	default:
		f.Detail = "It is not serving any keys. No node is known to be down, so a leader election is in progress or " +
			"the machines are overloaded."
		return f
	}
	if m.Newest != nil {
		f.Detail += " Recover on " + m.Newest.Name + ", which has the newest catalog: `" + m.Newest.RecoverCommand() +
			"`."
		return f
	}
	return f.withAction(label, "TROUPE RECOVER")
}

func checkUnavailableShards(c *Cluster) *Finding {
	st, down := c.Status, 0
	for i := range st.Shards {
		if !st.Shards[i].Up && !c.partitionedFrom(st.Shards[i].Primary) {
			down++
		}
	}
	if down == 0 || !st.Quorum {
		return nil
	}
	f := &Finding{Name: "shards_unavailable", Level: Critical,
		Summary: fmt.Sprintf("%d of %d shards are unavailable.", down, len(st.Shards))}
	var details []string
	primaries := slices.DeleteFunc(unresponsiveNodes(st), func(n *control.NodeStatus) bool {
		return n.Shards == 0 || c.partitionedFrom(n.Number)
	})
	for _, n := range primaries[:min(len(primaries), maxDetailedNodes)] {
		if st.WaitOf(n.Name) != nil { // checkWaitingNodes has the advice.
			details = append(details, DisplayName(n)+" has restarted, but has not joined the cluster yet.")
			f.Reasons = append(f.Reasons, "node_waiting")
			continue
		}
		wait := waitFor(c, n)
		details = append(details, DisplayName(n)+" stopped responding"+agoSuffix(c, n)+". "+wait.advice)
		f.Reasons = append(f.Reasons, wait.reason)
		if wait.removal != "" {
			f.suggestRemoval(st, wait.removal, n)
		}
	}
	f.Detail = strings.Join(details, " ") + alsoAffected(len(primaries))
	return f.about(primaries...)
}

// suggestRemoval suggests removing a node if the cluster would allow it. A node that is unreachable but not yet down
// cannot be removed. The label is replaced if the removal could lose another node's data.
func (f *Finding) suggestRemoval(st *control.ClusterStatus, label string, n *control.NodeStatus) {
	if names := st.DependentsOf(n); len(names) > 0 {
		label = "Only if the disk of " + DisplayName(n) + " is lost, remove it with its data and its replica of " +
			joinWords(names)
	}
	if n.State == topology.Down.String() {
		f.withAction(label, "TROUPE REMOVE "+DisplayName(n))
	}
}

// checkDownNodes reports unresponsive nodes that no longer have any shards.
func checkDownNodes(c *Cluster) *Finding {
	st := c.Status
	down := slices.DeleteFunc(unresponsiveNodes(st), func(n *control.NodeStatus) bool {
		return n.Shards > 0 || n.Restarting || n.BadDisk || c.partitionedFrom(n.Number) || st.WaitOf(n.Name) != nil
	})
	if len(down) == 0 || !st.Quorum {
		return nil
	}
	f := &Finding{Name: "node_down", Level: Warn, Summary: namesAre(down) + " down."}
	for _, zone := range downZones(st, down) {
		f.Summary += " No node in zone " + zone + " is up."
	}
	f.Summary += dataSummary(c)
	// The catalog ends a node's graceful restart early if it blocks the handoff of a second node, and the first node
	// then looks as if it had failed. Removal is therefore not suggested while any node is restarting.
	restarting := selectNodes(st, func(n *control.NodeStatus) bool { return n.Restarting })
	for _, n := range down[:min(len(down), maxDetailedNodes)] {
		f.Detail += DisplayName(n) + " stopped responding" + agoSuffix(c, n) + ". "
		if len(restarting) == 0 {
			f.suggestRemoval(st, "Remove "+DisplayName(n), n)
		}
	}
	switch {
	case len(restarting) > 0:
		f.Detail += "Restart " + joinNames(down) + ". A node that was stopped gracefully also counts as down if the " +
			"cluster stopped waiting for it so that " + joinNames(restarting) + " could shut down."
	case len(down) == 1:
		f.Detail += "Restart it, or remove it if it will not return."
	default:
		f.Detail += "Restart them, or remove those that will not return."
	}
	if quorumCriticalNode(st) != nil {
		f.Detail += " Until then, one more failure could lose quorum."
	}
	f.Detail += " A node that is running but cannot rejoin logs the reason. If it has lost its data directory, it " +
		"rejoins empty by itself, provided that all shards are available."
	return f.about(down...)
}

// stoppedForDisk reports whether n, which may be nil, has given up all of its shards because of its disk.
func stoppedForDisk(n *control.NodeStatus) bool { return n != nil && n.BadDisk && n.Shards == 0 }

// checkDisks reports the nodes that cannot write to their disks. Those that have given up their shards send no stats,
// so only the catalog knows about them.
func checkDisks(c *Cluster) *Finding {
	found := perNode(checkDiskFull)(c)
	for _, n := range selectNodes(c.Status, stoppedForDisk) {
		name := DisplayName(n)
		f := &Finding{Name: "disk_full", Level: Critical,
			Summary: name + " has given up its shards, because its disk is full, failing or hung.",
			Detail: "Free up space on the disk of " + name + " or repair it. The node then rejoins by itself, if its " +
				"process is still running. Remove it only if the disk must be replaced."}
		if c.Status.Quorum {
			f.Summary += dataSummary(c)
			f.suggestRemoval(c.Status, "Remove "+name, n)
			if quorumCriticalNode(c.Status) != nil {
				f.Detail += " Until it returns, one more failure could lose quorum."
			}
		}
		found = found.merge(f.about(n))
	}
	return found
}

// dataSummary returns the sentences that tell the operator how the absence of a node affects the data. They mention
// under-replication because a summary is often read without the findings that follow it.
func dataSummary(c *Cluster) (text string) {
	if checkUnavailableShards(c) == nil {
		text = " All data is available."
	}
	if count := len(underReplicated(c.Status)); count > 0 {
		text += " " + countIs(count, "shard") + " under-replicated."
	}
	return text
}

// downZones returns those zones of the given nodes in which no node is responding.
func downZones(st *control.ClusterStatus, nodes []*control.NodeStatus) (zones []string) {
	unresponsive := unresponsiveNodes(st)
	for _, n := range nodes {
		responding := selectNodes(st, func(other *control.NodeStatus) bool {
			return other.Zone == n.Zone && !slices.Contains(unresponsive, other)
		})
		if n.Zone != "" && len(responding) == 0 && !slices.Contains(zones, n.Zone) {
			zones = append(zones, n.Zone)
		}
	}
	return zones
}

// checkRestartingNodes reports nodes that shut down gracefully and whose shards other nodes serve until they return.
func checkRestartingNodes(c *Cluster) *Finding {
	st := c.Status
	stopped := selectNodes(st, func(n *control.NodeStatus) bool { return n.Restarting && !n.BadDisk && n.Shards == 0 })
	if len(stopped) == 0 || !st.Quorum {
		return nil
	}
	if !slices.ContainsFunc(stopped, func(n *control.NodeStatus) bool { return st.WaitOf(n.Name) == nil }) {
		return warning("node_restarting", namesAre(stopped)+" restarting."+dataSummary(c),
			"Do not stop another node until the restart is complete.").about(stopped...)
	}
	f := warning("node_restarting", namesAre(stopped)+" stopped and expected to restart.",
		"Restart "+joinNames(stopped)+". Other nodes are serving the keys.").about(stopped...)
	f.Summary += dataSummary(c)
	if len(c.Nodes) > 0 {
		f.Detail += fmt.Sprintf(" Re-replication starts once a node has been down for %d s (replace-after).",
			c.Nodes[0].Vitals.ReplaceAfter)
	}
	if count := len(underReplicated(st)); count > 0 {
		f.Detail += fmt.Sprintf(" Until then, %s under-replicated, so do not stop another node.",
			countIs(count, "shard"))
	}
	return f
}
