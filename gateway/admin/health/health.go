package health

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/troupedb/troupe/actors/topology"
	"github.com/troupedb/troupe/gateway/session"
	"github.com/troupedb/troupe/gateway/stats"
	"github.com/troupedb/troupe/gateway/suggest"
)

// Level is how bad something is.
type Level string

// The levels, the worst last.
const (
	OK       Level = "ok"
	Unused   Level = "open"     // all is well, and nobody has used it yet
	Silenced Level = "silenced" // it would be Warn, but somebody knows of it
	Warn     Level = "warn"     // all are answered, but something needs a person, or is less safe
	Critical Level = "bad"      // some clients are not answered right now, or data was lost
)

var severityRank = map[Level]int{Silenced: -1, OK: 0, Unused: 0, Warn: 1, Critical: 2}

// Finding is something that a person should know.
type Finding struct {
	Name        string `json:"name"` // for programs: it stays, whatever the sentences say
	Level       Level  `json:"level"`
	Summary     string `json:"say"`            // one sentence
	Detail      string `json:"why"`            // what it costs whom, and what happens next
	Action      string `json:"cure"`           // a command that helps, as a client says it; "": none is needed
	ActionLabel string `json:"does,omitempty"` // what that does, as a button says it
	// Command is Cure as a shell command, with the options that reach the cluster. Judge sets it.
	Command string `json:"command,omitempty"`
	Key     string `json:"key,omitempty"` // that Why or Cure names, for users who may not see it
}

// Cluster is what is judged.
type Cluster struct {
	Status  *session.ClusterStatus
	Nodes   []stats.Node // those that have answered lately
	Stalled string       // long work that has made no progress for a minute, "": there is none
	Now     int64        // Unix milliseconds
	// Target is the node that suggested commands connect to.
	Target suggest.Target
}

// Judge returns what there is to say, the worst first. The first says how the cluster is as a whole.
func Evaluate(c *Cluster) []Finding {
	var all []Finding
	for _, check := range checks {
		if f := check(c); f != nil {
			if f.Level == Warn && c.silenced(f.Name) {
				f.Level = Silenced
			}
			all = append(all, *f)
		}
	}
	if !slices.ContainsFunc(all, func(f Finding) bool { return f.Level != Silenced }) {
		first := healthyFinding(c)
		if len(all) > 0 {
			first = Finding{Name: "well", Level: OK, Summary: "All data is served. Nothing new needs you.", Detail: countIs(len(all), "alert") + " silenced."}
		}
		all = append(all, first)
	}
	for i := range all {
		f := &all[i]
		if f.Detail = c.Target.Complete(f.Detail); f.Action != "" {
			f.Command = c.Target.Shell(f.Action)
		}
	}
	slices.SortStableFunc(all, func(a, b Finding) int { return cmp.Compare(severityRank[b.Level], severityRank[a.Level]) })
	return all
}

// merge adds to f what the same check has found on another node, and returns the result. Either may be nil. A check
// yields one finding at most, because alerts and silences are identified by the finding's name.
func (f *Finding) merge(other *Finding) *Finding {
	if f == nil || other == nil {
		return cmp.Or(f, other)
	}
	if !strings.Contains(f.Summary, other.Summary) {
		f.Summary += " " + other.Summary
	}
	// A finding names one key at most, because the console must hide that key from users who may not read it.
	if other.Key == "" && !strings.Contains(f.Detail, other.Detail) {
		f.Detail += " " + other.Detail
	}
	if severityRank[other.Level] > severityRank[f.Level] {
		f.Level = other.Level
	}
	return f
}

// suggestForget suggests the removal of a node, if the cluster would accept that: a node that is only unreachable
// cannot be removed yet. The first suggestion becomes the finding's cure. Later ones are returned as a sentence.
func (f *Finding) suggestRemoval(label string, n *session.NodeStatus) (sentence string) {
	switch {
	case n.State != topology.Down.String():
	case f.Action == "":
		f.withAction(label, "TROUPE REMOVE "+DisplayName(n))
	default:
		return fmt.Sprintf(" %s: `troupe cluster remove %s`.", label, DisplayName(n))
	}
	return ""
}

// checks are in the order in which findings of one level are shown.
var checks = []func(*Cluster) *Finding{
	checkQuorum, checkStalledNodes, checkUnavailableShards, checkPartitions, checkDataLoss, perNode(checkDiskFull), perNode(checkMinReplicas), perNode(checkShardCapacity), checkDownNodes, checkRestartingNodes, checkUnderReplicated, perNode(checkLastSave), perNode(checkUnloadedSnapshot), perNode(checkMemory), checkHotKey, checkHotShard, perNode(checkLatency), perNode(checkClients),
	perNode(checkOutputBuffers), perNode(checkDiskUsage), perNode(checkSyncTime), perNode(checkCertificate), perNode(checkLargeKey), checkStalledTasks, perNode(checkPanics), checkShardCount, checkVersions, checkImport,
}

// silenced tells whether the setting alert-silence names a finding, with a time that has not come.
func (c *Cluster) silenced(name string) bool {
	if len(c.Nodes) == 0 {
		return false
	}
	return slices.ContainsFunc(strings.Fields(c.Nodes[0].Vitals.AlertSilence), func(word string) bool {
		at, named := strings.CutPrefix(word, name+":")
		until, err := strconv.ParseInt(at, 10, 64)
		return named && err == nil && c.Now/1000 < until
	})
}

func checkQuorum(c *Cluster) *Finding {
	st := c.Status
	if self := st.Node(st.Self); st.Quorum || self != nil && self.Stall != "" && len(unresponsiveNodes(st)) == 0 {
		return nil // A stalled node gives up its lease by itself, and nodeStalled reports that.
	}
	missing := joinNames(unresponsiveNodes(st))
	if missing == "" && st.Missing != nil {
		missing = strings.Join(st.Missing.Nodes, ", ")
	}
	const summary = "This node has lost touch with most of the cluster."
	if missing == "" {
		return &Finding{Name: "no_quorum", Level: Critical, Summary: summary,
			Detail: "It answers for no keys just now. No node is known to be gone: they elect a leader, or their machines have too much to do."}
	}
	return &Finding{
		Name: "no_quorum", Level: Critical, Summary: summary,
		Detail: "It answers for no keys until enough of the others are back: " + missing + ". If they are gone for good, the rest can go on without them.",
		Action: "TROUPE RECOVER", ActionLabel: "Go on without them",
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
	f := &Finding{Name: "shards_unserved", Level: Critical, Summary: fmt.Sprintf("%d of %d shards do not answer.", down, len(st.Shards))}
	var why []string
	for _, n := range unresponsiveNodes(st) {
		if n.Shards == 0 || c.partitionedFrom(n.Number) {
			continue
		}
		detail := DisplayName(n) + " stopped answering" + agoSuffix(c, n) + "."
		switch {
		case promotionCandidates(st, n) != "":
			detail += " " + promotionCandidates(st, n) + " takes over from its copy in a moment: there is nothing for you to do. Commands wait, and nothing is lost."
		case len(n.InSync) > 0:
			detail += " No node that has a copy of its keys answers either."
		case st.Node(n.StoredAt) != nil:
			detail += " Start it again. If it is lost, " + DisplayName(st.Node(n.StoredAt)) + " has a copy of its keys on its disk."
			detail += f.suggestRemoval("Go on with the copy", n)
		case n.OnDisk:
			detail += " Start it again: its keys are on its disk, and come back with it."
			detail += f.suggestRemoval("Give its keys up", n)
		case st.Node(n.StaleAt) != nil:
			detail += " " + DisplayName(st.Node(n.StaleAt)) + " has a stale replica, which lacks the latest writes. " +
				"It takes over when " + DisplayName(n) + " is restarted or forgotten."
			detail += f.suggestRemoval("Go on with the stale replica", n)
		default:
			detail += " Its keys were only there."
			detail += f.suggestRemoval("Go on without them", n)
		}
		why = append(why, detail)
	}
	f.Detail = strings.Join(why, " ")
	return f
}

// gone reports the nodes that do not answer and have no shards any more.
func checkDownNodes(c *Cluster) *Finding {
	f := &Finding{Name: "node_gone", Level: Warn}
	var summary, why []string
	for _, n := range unresponsiveNodes(c.Status) {
		if n.Shards == 0 && !n.Restarting && c.Status.Quorum && !c.partitionedFrom(n.Number) {
			summary = append(summary, DisplayName(n)+" is gone.")
			why = append(why, DisplayName(n)+" has not answered"+forSuffix(c, n)+
				". Start it again when you can, or let the others forget it."+f.suggestRemoval("Forget "+DisplayName(n), n))
		}
	}
	if summary == nil {
		return nil
	}
	if checkUnavailableShards(c) == nil {
		summary = append(summary, "All data is served.")
	}
	if quorumCriticalNode(c.Status) != nil {
		why = append(why, "Until then one more failure may stop the cluster.")
	}
	f.Summary, f.Detail = strings.Join(summary, " "), strings.Join(why, " ")
	return f
}

// rests is a node that was told to end, and has lent its shards until it is back.
func checkRestartingNodes(c *Cluster) *Finding {
	st := c.Status
	var f *Finding
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.Restarting && n.Shards == 0 && st.Quorum {
			f = f.merge(warning("node_rests", DisplayName(n)+" was stopped, and keeps its place.",
				"Others serve its keys. Start it again: nobody gets copies in its place before replace-after seconds are over."))
		}
	}
	if f == nil {
		return nil
	}
	if checkUnavailableShards(c) == nil {
		f.Summary += " All data is served."
	}
	if short := underReplicated(st, func(*session.NodeStatus) bool { return true }); short > 0 && st.ReplicationFactor > 1 {
		f.Detail += fmt.Sprintf(" Until then %s held only once: stop no other node.", countIs(short, "shard"))
	}
	return f
}

// resting returns a node that rests, nil if none does.
func restartingNode(st *session.ClusterStatus) *session.NodeStatus {
	if i := slices.IndexFunc(st.Nodes, func(n session.NodeStatus) bool { return n.Restarting }); i >= 0 {
		return &st.Nodes[i]
	}
	return nil
}

// uncopied counts the shards that no copy could take over, of the owners that count.
func underReplicated(st *session.ClusterStatus, include func(primary *session.NodeStatus) bool) (shards int) {
	for i := range st.Shards {
		if n := st.Node(st.Shards[i].Primary); n != nil && include(n) && st.Shards[i].Up && (len(n.InSync) == 0 || st.Shards[i].UnderReplicated) {
			shards++
		}
	}
	return shards
}

// heldOnce are shards that lack copies which the cluster is to have, unless they wait for a node that rests.
func checkUnderReplicated(c *Cluster) *Finding {
	st := c.Status
	if st.ReplicationFactor < 2 || len(upDataNodes(st)) < 2 {
		return nil
	}
	waits := restartingNode(st) != nil
	short := underReplicated(st, func(primary *session.NodeStatus) bool { return !waits || len(primary.Syncing) > 0 })
	if short == 0 {
		return nil
	}
	f := &Finding{
		Name: "held_once", Level: Warn, Summary: fmt.Sprintf("%s held only once.", countIs(short, "shard")),
		Detail: "If their node failed now, its latest changes would be lost. They are being copied, by themselves: stop no node before that is done. " +
			"A copy is made only where it fits into maxmemory: if this lasts, raise that, or add a node.",
	}
	if len(c.partitions()) > 0 {
		f.Detail = "If their node failed now, its latest changes would be lost. A node that does not reach its partner cannot copy them: stop no node before the way is back."
	}
	return f
}

// fewShards are nodes that can get no shard.
func checkShardCount(c *Cluster) *Finding {
	shards, nodes := len(c.Status.Shards), dataNodeCount(c.Status)
	if shards == 0 || nodes <= shards {
		return nil
	}
	return &Finding{
		Name: "few_shards", Level: Warn, Summary: fmt.Sprintf("There are more nodes than shards: %d of %d can serve no keys of their own.", nodes-shards, nodes),
		Detail: "The number of shards never changes. Create a new cluster with a higher --shards, run `troupe backup DIR`, " +
			"and load the backup into the new cluster with `troupe restore DIR --host HOST --port PORT`.",
	}
}

// well says that nothing needs anybody.
func healthyFinding(c *Cluster) Finding {
	st := c.Status
	shards, nodes := countIs(len(st.Shards), "shard"), dataNodeCount(st)
	f := Finding{Name: "well", Level: OK, Summary: "All is well. Nothing needs you."}
	switch {
	case drainedNodeMessage(st) != "":
		f.Detail = drainedNodeMessage(st) + " " + shards + " served by the others."
	case nodes < 2 && c.totalKeys() == 0 && len(c.Nodes) > 0:
		return Finding{Name: "fresh", Level: Unused, Summary: "Ready, and still empty.",
			Detail: "Connect any Redis client. One node alone holds everything once: start a second, and there are copies."}
	case nodes < 2:
		f.Detail = shards + " served by one node. Start a second, and there are copies."
	case st.ReplicationFactor < 2:
		f.Detail = fmt.Sprintf("%s served, on %d of %d nodes. Each key is held once: with copies any node may stop without loss.", shards, nodes, nodes)
		f.Action, f.ActionLabel = "CONFIG SET replication-factor 2", "Keep copies"
	case slices.ContainsFunc(st.Nodes, func(n session.NodeStatus) bool { return len(n.Syncing) > 0 }):
		f.Summary = "All data is served. Nothing needs you."
		f.Detail = fmt.Sprintf("%s served and copied, on %d of %d nodes. Further copies are still being filled: until then fewer nodes may fail than copies allows.", shards, nodes, nodes)
	case quorumCriticalNode(st) != nil && len(st.Nodes) > 2:
		f.Detail = fmt.Sprintf("%s served and copied, on %d of %d nodes. If %s stops, the rest waits for it, until more nodes have a vote: they get it by themselves.",
			shards, nodes, nodes, DisplayName(quorumCriticalNode(st)))
	case quorumCriticalNode(st) != nil:
		f.Detail = fmt.Sprintf("%s served and copied, on %d of %d nodes. If %s stops, the rest waits for it: start a third node, or a witness with `%s`, and any may stop.",
			shards, nodes, nodes, DisplayName(quorumCriticalNode(st)), st.JoinCommand+" --witness")
	default:
		f.Detail = fmt.Sprintf("%s served and copied, on %d of %d nodes. Any one node may stop without loss.", shards, nodes, nodes)
	}
	return f
}

// emptied says which node has been drained, "" if none has.
func drainedNodeMessage(st *session.ClusterStatus) string {
	for i := range st.Nodes {
		if n := &st.Nodes[i]; n.State == topology.Leaving.String() && st.Drained(n) {
			return DisplayName(n) + " is empty: safe to switch off."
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

// needed returns a node without which no majority of the catalog's voters is left, nil if there is none.
func quorumCriticalNode(st *session.ClusterStatus) *session.NodeStatus {
	var voters []*session.NodeStatus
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

// MayStop says whether a node may be switched off now, and why.
func StopAdvice(c *Cluster) (summary, why string) {
	st := c.Status
	alive, unreplicated := upDataNodes(st), 0
	for _, n := range alive {
		if n.Shards > 0 && len(n.InSync) == 0 {
			unreplicated++
		}
	}
	switch {
	case drainedNodeMessage(st) != "":
		return drainedNodeMessage(st), "The others serve all keys"
	case dataNodeCount(st) < 2:
		return "One node: nothing is copied.", "Start a second one"
	case len(c.partitions()) > 0:
		return "Stop no node now.", "Some do not reach each other"
	case len(alive) < dataNodeCount(st) || len(unresponsiveNodes(st)) > 0:
		return "Stop no other node now.", "One is missing, or leaves"
	case st.ReplicationFactor < 2:
		return "Any node may be told to stop: it hands its keys over first.", "What a node had that crashes is lost without copies"
	case unreplicated > 0:
		return "Stop no node now.", fmt.Sprintf("What %s lacks a copy, which is being made", nodesHave(unreplicated))
	case quorumCriticalNode(st) != nil:
		return "Do not switch off " + DisplayName(quorumCriticalNode(st)) + ".", "The rest would wait for it. Told to stop, it hands over first"
	}
	return "Any node may be stopped now.", ""
}

func nodesHave(nodes int) string {
	if nodes == 1 {
		return "one node has"
	}
	return fmt.Sprintf("%d nodes have", nodes)
}
