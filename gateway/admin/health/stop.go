package health

import (
	"fmt"
	"slices"
	"strconv"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/node/control"
	"github.com/troupedb/troupe/gateway/node/stats"
)

// Verdict says whether the cluster can spare a node. It can if any one node may stop, gracefully or not, and the others
// keep their quorum and serve all keys with every acknowledged write.
type Verdict int

// The verdicts.
const (
	SafeToStop Verdict = iota
	NotYetSafe         // the cluster is recovering, or waits for a node to return
	NeverSafe          // waiting does not help, because the cluster needs more nodes or other settings
)

// joinSettleMillis is how long after a node has come up more nodes are still expected. A new cluster has a single
// member for a moment, even if all of its nodes are running.
const joinSettleMillis = 3000

// StopCheck is the result of CheckStop.
type StopCheck struct {
	Verdict Verdict
	Advice  string // a sentence
	Reason  string // sentences without the final period; empty if the verdict is SafeToStop
}

// String returns the advice, followed by the reason.
func (s StopCheck) String() string {
	if s.Reason == "" {
		return s.Advice
	}
	return s.Advice + " " + s.Reason + "."
}

// CheckStop decides whether any one node can be stopped now. It needs a current report from every node, because the
// catalog learns of a failure only after a delay.
func CheckStop(c *Cluster) StopCheck {
	const wait = "Do not stop any node."
	if !c.Status.Quorum {
		return StopCheck{NotYetSafe, wait, "This node has no quorum"}
	}
	if check, found := lastingObstacle(c); found {
		return check
	}
	if reason := nodeObstacle(c); reason != "" {
		return StopCheck{NotYetSafe, wait, reason}
	}
	if reason := shardObstacle(c); reason != "" {
		return StopCheck{NotYetSafe, wait, reason}
	}
	return StopCheck{Verdict: SafeToStop, Advice: "Any one node can be stopped now."}
}

// StopAdvice is like CheckStop, but speaks of the drained nodes if there are any, because those are about to be
// stopped.
func StopAdvice(c *Cluster) (summary, reason string) {
	if message := drainMessage(c); message != "" {
		return message, "The other nodes serve all keys"
	}
	check := CheckStop(c)
	return check.Advice, check.Reason
}

// lastingObstacle reports whether the cluster could not spare a node even if all of its members were up and in sync.
func lastingObstacle(c *Cluster) (check StopCheck, found bool) {
	const graceful = "Stop a node only gracefully, so that it hands off its keys first."
	st := c.Status
	leaving := len(leavingNodes(st))
	dataNodes, minReplicas := dataNodeCount(st)-leaving, 0
	for i := range c.Nodes {
		minReplicas = max(minReplicas, c.Nodes[i].Vitals.MinReplicas)
	}
	tooFewNodes := NeverSafe
	if slices.ContainsFunc(upDataNodes(st), func(n *control.NodeStatus) bool {
		return max(c.Now-n.Since, n.Since-c.Now) < joinSettleMillis
	}) {
		tooFewNodes = NotYetSafe
	}
	switch {
	case dataNodes < 2:
		return StopCheck{tooFewNodes, "Single node: there is no replication.", "Add two nodes"}, true
	case st.ReplicationFactor < 2:
		return StopCheck{NeverSafe, graceful,
			"Replication is off, so no other node has its keys. Raise replication-factor"}, true
	case len(st.Nodes)-leaving < 3:
		return StopCheck{tooFewNodes, graceful, "Two nodes can lose quorum if one fails. Add a node or a witness"}, true
	case minReplicas >= min(st.ReplicationFactor, dataNodes)-1:
		return StopCheck{NeverSafe, "Stopping a node interrupts writes.", fmt.Sprintf("Some shards would have fewer "+
			"replicas than min-replicas-to-write (%d). Lower it, or raise replication-factor", minReplicas)}, true
	}
	return StopCheck{}, false
}

// nodeObstacle returns the reason why the other nodes might not make up for one that stops, or "" if there is none.
func nodeObstacle(c *Cluster) string {
	st := c.Status
	for i := range st.Nodes {
		n := &st.Nodes[i]
		switch name, report := DisplayName(n), c.report(n.Number); {
		case n.State == topology.Leaving.String() && !n.Restarting && st.Drained(n):
		case n.State != topology.Up.String():
			return name + " is " + n.DisplayState()
		case n.Stall != "":
			return name + " is stalled"
		case report == nil:
			return name + " does not respond"
		case report.Vitals.DiskFull:
			return name + " cannot write to its disk"
		}
	}
	if rejected := c.nodesReporting(func(v *stats.Vitals) bool { return len(v.Rejections) > 0 }); len(rejected) > 0 {
		return "A handshake from " + DisplayName(rejected[0]) + " fails, so a node that restarts may be unable to " +
			"rejoin. Give every node the current certificates and cluster secret"
	}
	if names := c.namesReporting(func(v *stats.Vitals) bool { return len(v.Problems) > 0 }); names != "" {
		return "The credentials of " + names + " may not work after a restart. Resolve the credentials alert first"
	}
	if cutOff := c.nodesReporting(func(v *stats.Vitals) bool { return len(v.Unreachable) > 0 }); len(cutOff) > 0 {
		return DisplayName(cutOff[0]) + " cannot reach all other nodes"
	}
	if slices.ContainsFunc(c.Nodes, func(report stats.NodeReport) bool { return report.Epoch > st.Epoch }) {
		return "The cluster has just changed"
	}
	if voter := quorumCriticalNode(st); voter != nil {
		return "Losing " + DisplayName(voter) + " would lose quorum until more nodes have become voters"
	}
	return ""
}

// shardObstacle returns the reason why some shards might not survive the loss of a node, or "" if there is none.
func shardObstacle(c *Cluster) string {
	st := c.Status
	lacking := underReplicated(st)
	switch {
	case slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return !s.Up }):
		return "Some shards are unavailable"
	case withoutRoom(lacking) > 0:
		return "No node has room for the missing replicas. Delete keys, raise maxmemory or add a node"
	case len(c.crowdedReplicas(lacking)) > 0:
		return "A replica may not fit within maxmemory, so re-replication is waiting. Delete keys, raise maxmemory " +
			"or add a node"
	case len(lacking) > 0:
		return fmt.Sprintf("Re-replication is in progress for %s of %s",
			Plural(strconv.Itoa(len(lacking)), "shard"), namesOrCount(primariesOf(st, lacking)))
	case slices.ContainsFunc(st.Shards, func(s control.ShardStatus) bool { return s.ReturnsTo != 0 }):
		return "Shards are returning to a node that has restarted"
	case len(st.Moves) > 0:
		return "Shards are moving"
	}
	return ""
}
