package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/control"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Level is the severity of a finding.
type Level string

// The levels. See severityRank for their order.
const (
	OK       Level = "ok"
	Unused   Level = "unused"   // healthy, and still empty
	Silenced Level = "silenced" // a warning that an operator has silenced
	Warn     Level = "warn"     // all clients are served, but redundancy is reduced or action is needed
	Critical Level = "critical" // some clients are not being served, or data was lost
)

var severityRank = map[Level]int{Silenced: -1, OK: 0, Unused: 0, Warn: 1, Critical: 2}

// Finding is the result of a health check.
type Finding struct {
	Name        string `json:"name"` // a stable identifier, independent of the wording
	Level       Level  `json:"level"`
	Summary     string `json:"summary"`                // one sentence
	Detail      string `json:"detail"`                 // the impact, and what happens next
	Action      string `json:"action"`                 // a Redis command that helps, or "" if none is needed
	ActionLabel string `json:"action_label,omitempty"` // the button label for Action
	// Command is Action as a shell command, with the options to connect to the cluster. Evaluate sets it.
	Command string `json:"command,omitempty"`
	// The key that Detail or Action mentions, recorded so that the console can redact it.
	Key string `json:"key,omitempty"`
}

// Cluster is the input to the health checks.
type Cluster struct {
	Status  *control.ClusterStatus
	Nodes   []stats.Node // the nodes that have reported recently
	Stalled string       // the name of a task that has made no progress for a minute, if any
	Now     int64        // Unix milliseconds
	// Target is the node that suggested commands connect to.
	Target suggest.Target
}

// Evaluate runs all checks and returns the findings, most severe first. The result is never empty, and its first
// finding serves as the summary of the cluster's state.
func Evaluate(c *Cluster) []Finding {
	var findings []Finding
	for _, check := range checks {
		if f := check(c); f != nil {
			if f.Level == Warn && c.silenced(f.Name) {
				f.Level = Silenced
			}
			findings = append(findings, *f)
		}
	}
	if !slices.ContainsFunc(findings, func(f Finding) bool { return f.Level != Silenced }) {
		first := healthyFinding(c)
		if len(findings) > 0 {
			first = Finding{Name: "healthy", Level: OK, Summary: "All data is available. There are no new alerts.",
				Detail: countIs(len(findings), "alert") + " silenced."}
		}
		findings = append(findings, first)
	}
	for i := range findings {
		f := &findings[i]
		if f.Detail = c.Target.Complete(f.Detail); f.Action != "" {
			f.Command = c.Target.Shell(f.Action)
		}
	}
	slices.SortStableFunc(findings, func(a, b Finding) int {
		return cmp.Compare(severityRank[b.Level], severityRank[a.Level])
	})
	return findings
}

// merge combines two findings that the same check produced for different nodes, and returns the result. Either may be
// nil. A check must yield at most one finding, because alerts and silences are identified by the finding's name.
func (f *Finding) merge(other *Finding) *Finding {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	if !strings.Contains(f.Summary, other.Summary) {
		f.Summary += " " + other.Summary
	}
	// Drop a detail that names another key. The console redacts by Finding.Key, which can hold only one key.
	if other.Key == "" && !strings.Contains(f.Detail, other.Detail) {
		f.Detail += " " + other.Detail
	}
	if severityRank[other.Level] > severityRank[f.Level] {
		f.Level = other.Level
	}
	return f
}

// suggestRemoval suggests removing n if it is down; a node that is merely unreachable cannot be removed. The first
// suggestion becomes the finding's action. Each later suggestion is returned as a sentence to append to the detail.
func (f *Finding) suggestRemoval(label string, n *control.NodeStatus) (sentence string) {
	switch {
	case n.State != topology.Down.String():
	case f.Action == "":
		f.withAction(label, "TROUPE REMOVE "+DisplayName(n))
	default:
		return fmt.Sprintf(" %s: `troupe cluster remove %s`.", label, DisplayName(n))
	}
	return ""
}

// checks lists the health checks. Findings of equal severity are shown in this order.
var checks = []func(*Cluster) *Finding{
	checkQuorum, checkStalledNodes, checkUnavailableShards, checkPartitions, checkDataLoss, perNode(checkDiskFull),
	perNode(checkMinReplicas), perNode(checkShardCapacity), checkDownNodes, checkRestartingNodes, checkUnderReplicated,
	perNode(checkLastSave), perNode(checkUnloadedSnapshot), perNode(checkMemory), checkHotKey, checkHotShard,
	perNode(checkLatency), perNode(checkClients),
	perNode(checkOutputBuffers), perNode(checkDiskUsage), perNode(checkSyncTime), perNode(checkCertificate),
	perNode(checkLargeKey), checkStalledTasks, perNode(checkPanics), checkShardCount, checkVersions, checkImport,
}

// silenced reports whether the alert-silence setting has an unexpired entry for the named finding.
func (c *Cluster) silenced(name string) bool {
	if len(c.Nodes) == 0 {
		return false
	}
	return slices.ContainsFunc(strings.Fields(c.Nodes[0].Vitals.AlertSilence), func(entry string) bool {
		expiryText, matches := strings.CutPrefix(entry, name+":")
		until, err := strconv.ParseInt(expiryText, 10, 64)
		return matches && err == nil && c.Now/1000 < until
	})
}

func checkQuorum(c *Cluster) *Finding {
	st := c.Status
	if self := st.Node(st.Self); st.Quorum || self != nil && self.Stall != "" && len(unresponsiveNodes(st)) == 0 {
		return nil // A stalled node gives up its lease deliberately, and checkStalledNodes reports that.
	}
	missing := joinNames(unresponsiveNodes(st))
	if missing == "" && st.Missing != nil {
		missing = strings.Join(st.Missing.Nodes, ", ")
	}
	const summary = "This node has lost quorum."
	if missing == "" {
		return &Finding{Name: "no_quorum", Level: Critical, Summary: summary,
			Detail: "It is not serving any keys. No node is known to be down, so a leader election is in progress or " +
				"the machines are overloaded."}
	}
	return &Finding{
		Name: "no_quorum", Level: Critical, Summary: summary,
		Detail: "It will not serve any keys until enough of these nodes return: " + missing +
			". If they are permanently lost, the remaining nodes can recover without them.",
		Action: "TROUPE RECOVER", ActionLabel: "Recover without them",
	}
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
	for _, n := range unresponsiveNodes(st) {
		if n.Shards == 0 || c.partitionedFrom(n.Number) {
			continue
		}
		detail := DisplayName(n) + " stopped responding" + agoSuffix(c, n) + "."
		switch {
		case promotionCandidates(st, n) != "":
			detail += " " + promotionCandidates(st, n) + " has an in-sync replica and will take over shortly. No " +
				"action is needed: commands wait, and no data is lost."
		case len(n.InSync) > 0:
			detail += " Its replicas are not responding either."
		case st.Node(n.StoredAt) != nil:
			detail += " Restart it. If it is permanently lost, " + DisplayName(st.Node(n.StoredAt)) +
				" has a replica of its data on disk."
			detail += f.suggestRemoval("Remove it and use the on-disk replica", n)
		case n.OnDisk:
			detail += " Restart it: its data is on its disk and will be recovered."
			detail += f.suggestRemoval("Remove it and abandon its data", n)
		case st.Node(n.StaleAt) != nil:
			detail += " " + DisplayName(st.Node(n.StaleAt)) + " has a stale replica, which lacks the latest writes. " +
				"That replica is promoted when " + DisplayName(n) + " is restarted or removed."
			detail += f.suggestRemoval("Remove it and use the stale replica", n)
		default:
			detail += " Its data has no replica."
			detail += f.suggestRemoval("Remove it and abandon its data", n)
		}
		details = append(details, detail)
	}
	f.Detail = strings.Join(details, " ")
	return f
}

// checkDownNodes reports unresponsive nodes that no longer have any shards.
func checkDownNodes(c *Cluster) *Finding {
	f := &Finding{Name: "node_down", Level: Warn}
	var summary, details []string
	for _, n := range unresponsiveNodes(c.Status) {
		if n.Shards == 0 && !n.Restarting && c.Status.Quorum && !c.partitionedFrom(n.Number) {
			summary = append(summary, DisplayName(n)+" is down.")
			details = append(details, DisplayName(n)+" has not responded"+forSuffix(c, n)+
				". Restart it when you can, or remove it from the cluster."+
				f.suggestRemoval("Remove "+DisplayName(n), n))
		}
	}
	if summary == nil {
		return nil
	}
	if checkUnavailableShards(c) == nil {
		summary = append(summary, "All data is available.")
	}
	if quorumCriticalNode(c.Status) != nil {
		details = append(details, "Until then, one more failure could lose quorum.")
	}
	f.Summary, f.Detail = strings.Join(summary, " "), strings.Join(details, " ")
	return f
}

// checkRestartingNodes reports nodes that shut down gracefully and are expected back. Other nodes serve their shards in
// the meantime.
func checkRestartingNodes(c *Cluster) *Finding {
	st := c.Status
	var f *Finding
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Restarting && n.Shards == 0 && st.Quorum {
			f = f.merge(warning("node_restarting", DisplayName(n)+" was stopped and is expected to restart.",
				"Other nodes are serving its keys. Restart it. Re-replication starts only after replace-after "+
					"seconds."))
		}
	}
	if f == nil {
		return nil
	}
	if checkUnavailableShards(c) == nil {
		f.Summary += " All data is available."
	}
	if count := countUnderReplicated(st, func(*control.NodeStatus) bool { return true }); count > 0 &&
		st.ReplicationFactor > 1 {
		f.Detail += fmt.Sprintf(" Until then, %s under-replicated, so do not stop another node.",
			countIs(count, "shard"))
	}
	return f
}

// restartingNode returns a node that is restarting gracefully, or nil if there is none.
func restartingNode(st *control.ClusterStatus) *control.NodeStatus {
	if i := slices.IndexFunc(st.Nodes, func(n control.NodeStatus) bool { return n.Restarting }); i >= 0 {
		return &st.Nodes[i]
	}
	return nil
}

// countUnderReplicated counts the available shards that have no in-sync replica. It considers a shard only if include
// returns true for the shard's primary.
func countUnderReplicated(st *control.ClusterStatus, include func(primary *control.NodeStatus) bool) (shards int) {
	for i := range st.Shards {
		if n := st.Node(st.Shards[i].Primary); n != nil && include(n) && st.Shards[i].Up &&
			(len(n.InSync) == 0 || st.Shards[i].UnderReplicated) {
			shards++
		}
	}
	return shards
}

// checkUnderReplicated reports shards without an in-sync replica, except those that are waiting for a restarting node.
func checkUnderReplicated(c *Cluster) *Finding {
	st := c.Status
	if st.ReplicationFactor < 2 || len(upDataNodes(st)) < 2 {
		return nil
	}
	restartPending := restartingNode(st) != nil
	count := countUnderReplicated(st, func(primary *control.NodeStatus) bool {
		return !restartPending || len(primary.Syncing) > 0
	})
	if count == 0 {
		return nil
	}
	f := &Finding{
		Name: "under_replicated", Level: Warn, Summary: fmt.Sprintf("%s under-replicated.", countIs(count, "shard")),
		Detail: "If their primary failed now, its latest writes would be lost. Re-replication is automatic; do not " +
			"stop any node until it finishes. A replica is created only on a node where it fits within maxmemory, so " +
			"if this persists, raise maxmemory or add a node.",
	}
	if len(c.partitions()) > 0 {
		f.Detail = "If their primary failed now, its latest writes would be lost. A primary cannot sync a replica " +
			"that it cannot reach; do not stop any node until the partition is resolved."
	}
	return f
}

// checkShardCount reports a cluster with more data nodes than shards.
func checkShardCount(c *Cluster) *Finding {
	shards, nodes := len(c.Status.Shards), dataNodeCount(c.Status)
	if shards == 0 || nodes <= shards {
		return nil
	}
	return &Finding{
		Name: "too_few_shards", Level: Warn,
		Summary: fmt.Sprintf("There are more nodes than shards: %d of %d nodes cannot be the primary of any shard.",
			nodes-shards, nodes),
		Detail: "The number of shards cannot be changed. Create a new cluster with a higher --shards, run `troupe " +
			"backup DIR`, and load the backup into the new cluster with `troupe restore DIR --host HOST --port PORT`.",
	}
}

// healthyFinding returns the finding for a cluster without problems. The detail describes the cluster's redundancy.
func healthyFinding(c *Cluster) Finding {
	st := c.Status
	shards, nodes := countIs(len(st.Shards), "shard"), dataNodeCount(st)
	f := Finding{Name: "healthy", Level: OK, Summary: "The cluster is healthy. No action is needed."}
	switch {
	case drainedNodeMessage(st) != "":
		f.Detail = drainedNodeMessage(st) + " " + shards + " served by the other nodes."
	case nodes < 2 && c.totalKeys() == 0 && len(c.Nodes) > 0:
		return Finding{Name: "empty", Level: Unused, Summary: "The cluster is ready and empty.",
			Detail: "Connect with any Redis client. A single node has no redundancy; start a second node to enable " +
				"replication."}
	case nodes < 2:
		f.Detail = shards + " served by a single node. Start a second node to enable replication."
	case st.ReplicationFactor < 2:
		f.Detail = fmt.Sprintf("%s available on %d of %d nodes. Replication is off: if a node fails, its keys become "+
			"unavailable or are lost.", shards, nodes, nodes)
		f.Action, f.ActionLabel = "CONFIG SET replication-factor 2", "Enable replication"
	case slices.ContainsFunc(st.Nodes, func(n control.NodeStatus) bool { return len(n.Syncing) > 0 }):
		f.Summary = "All data is available. No action is needed."
		f.Detail = fmt.Sprintf("%s available and replicated on %d of %d nodes. More replicas are still syncing. "+
			"Until they finish, the cluster tolerates fewer failures than the replication factor implies.", shards,
			nodes, nodes)
	case quorumCriticalNode(st) != nil && len(st.Nodes) > 2:
		f.Detail = fmt.Sprintf("%s available and replicated on %d of %d nodes. Losing %s would lose quorum until "+
			"more nodes become voters, which happens automatically.",
			shards, nodes, nodes, DisplayName(quorumCriticalNode(st)))
	case quorumCriticalNode(st) != nil:
		f.Detail = fmt.Sprintf("%s available and replicated on %d of %d nodes. Losing %s would lose quorum. Add a "+
			"third node, or a witness with `%s`.",
			shards, nodes, nodes, DisplayName(quorumCriticalNode(st)), st.JoinCommand+" --witness")
	default:
		f.Detail = fmt.Sprintf("%s available and replicated on %d of %d nodes. Any one node can fail without "+
			"data loss.", shards, nodes, nodes)
	}
	return f
}

// drainedNodeMessage returns a sentence about a fully drained node, or "" if there is none.
func drainedNodeMessage(st *control.ClusterStatus) string {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.State == topology.Leaving.String() && st.Drained(n) {
			return DisplayName(n) + " is drained and safe to stop."
		}
	}
	return ""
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

// StopAdvice says whether it is safe to stop a node now, and why.
func StopAdvice(c *Cluster) (summary, reason string) {
	st := c.Status
	alive, unreplicated := upDataNodes(st), 0
	for _, n := range alive {
		if n.Shards > 0 && len(n.InSync) == 0 {
			unreplicated++
		}
	}
	switch {
	case drainedNodeMessage(st) != "":
		return drainedNodeMessage(st), "The other nodes serve all keys"
	case dataNodeCount(st) < 2:
		return "Single node: there is no replication.", "Start a second node"
	case len(c.partitions()) > 0:
		return "Do not stop any node.", "Some nodes cannot reach each other"
	case len(alive) < dataNodeCount(st) || len(unresponsiveNodes(st)) > 0:
		return "Do not stop another node.", "A node is already down or leaving"
	case st.ReplicationFactor < 2:
		return "Any node can be stopped gracefully; it hands off its keys first.",
			"Replication is off, so a crash can lose a node's keys"
	case unreplicated > 0:
		return "Do not stop any node.",
			fmt.Sprintf("Re-replication is in progress: %s no in-sync replica", nodesHave(unreplicated))
	case quorumCriticalNode(st) != nil:
		return "Do not power off " + DisplayName(quorumCriticalNode(st)) +
			".", "The cluster would lose quorum. A graceful shutdown is safe"
	}
	return "Any one node can be stopped now.", ""
}

func nodesHave(nodes int) string {
	if nodes == 1 {
		return "one node has"
	}
	return fmt.Sprintf("%d nodes have", nodes)
}
